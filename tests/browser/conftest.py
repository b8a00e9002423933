"""One JupyterLab and one browser for all tests of this folder; a kernel and a notebook for each.

To load JupyterLab is half of what a test would take, so its page is passed on from one to the next.
Where there is no browser the tests are skipped, and say what to install; under CI that is a failure.
"""

from __future__ import annotations

import os
import re
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page

    from tests.browser.lab import Address, Notebook

HERE = Path(__file__).parent
WIDTH, HEIGHT = 1200, 1000
WANTED = (
    "the browser tests need Chromium and the packages jupyterlab, notebook and playwright: `make test` "
    "installs them where it can, elsewhere install Chromium (Debian, Ubuntu: apt-get install chromium "
    "fonts-dejavu-core; macOS: brew install --cask chromium) and, in the environment, `pip install "
    "jupyterlab notebook playwright`"
)

Opener = Callable[..., "Notebook"]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark them, and run them last: Playwright's event loop stays in the main thread until the end."""
    for item in items:
        if HERE in item.path.parents:
            item.add_marker(pytest.mark.browser)
    items.sort(key=lambda item: HERE in item.path.parents)


def absent(what: str) -> Any:
    """There is no browser here."""
    message = f"{what}: {WANTED}"
    return pytest.fail(message, pytrace=False) if os.environ.get("CI") else pytest.skip(message)


@pytest.fixture(scope="session")
def browser() -> Iterator[Browser]:
    try:
        import jupyterlab  # noqa: F401
        import notebook  # noqa: F401
        from playwright.sync_api import expect, sync_playwright

        from tests.browser import lab
    except ImportError as error:
        absent(str(error))
    path = lab.chromium()
    if path is None:
        absent("no Chromium is found")
        return
    expect.set_options(timeout=lab.WAIT_SECONDS_MAX * 1000)  # a page's limit does not hold for it
    with sync_playwright() as play:
        launched = lab.launch(play, path)
        yield launched
        launched.close()


@pytest.fixture(scope="session")
def address(browser: Browser) -> Iterator[Address]:
    """The server; the runtimes of its kernels are in its folder, and gone at the end."""
    from tests.browser import lab

    folder = Path(tempfile.mkdtemp(prefix="cbb", dir="/tmp"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_RUNTIME_DIR", str(folder))
        with lab.server(folder) as found:
            yield found
    left = list(folder.glob("cloudburst-nb-*/*"))
    shutil.rmtree(folder)
    assert not left, f"runtimes are left: {left}"


class Pages:
    """The browser's pages, what they have asked for, and the JupyterLab that the test before has left."""

    def __init__(self, browser: Browser) -> None:
        self.browser = browser
        self.asked: list[str] = []
        self.vacant: Page | None = None

    def new(self) -> Page:
        """A page that shares nothing with the others."""
        from tests.browser import lab

        page = self.browser.new_page(viewport={"width": WIDTH, "height": HEIGHT}, reduced_motion="reduce")
        page.set_default_timeout(lab.WAIT_SECONDS_MAX * 1000)
        page.on("request", lambda request: self.asked.append(request.url))
        return page

    def take(self) -> Page | None:
        """The page that was left, if there is one."""
        page, self.vacant = self.vacant, None
        return page

    def close(self, made: Notebook, keep: bool) -> None:
        """End the notebook's kernel; and its page, unless that is kept for the next test."""
        made.page.evaluate("() => window.jupyterapp?.shell?.currentWidget?.sessionContext?.shutdown()")
        if keep:
            made.discard()
            self.vacant = made.page
        else:
            made.page.close()

    def check(self, address: Address) -> None:
        """Since the last time, no page has asked any machine but this one for anything."""
        asked, self.asked = self.asked, []
        elsewhere = [url for url in asked if not url.startswith((address.url, "data:", "blob:"))]
        assert not elsewhere, f"requests left this machine: {elsewhere[:5]}"


@pytest.fixture(scope="session")
def pages(browser: Browser, address: Address) -> Iterator[Pages]:
    made = Pages(browser)
    yield made
    if page := made.take():
        page.close()
    made.check(address)


@pytest.fixture
def notebook(pages: Pages, address: Address, request: pytest.FixtureRequest) -> Iterator[Opener]:
    """``notebook(cells)``: a new notebook, alone in its page, with its kernel ready.

    ``notebook(path=…)`` opens one that is there, ``theme=`` is the theme's name, ``classic=True`` is
    Notebook 7. A test's first notebook is in the JupyterLab of the test before, if that has passed;
    ``fresh=True`` is for who tampers with the page or measures it: it is loaded for this notebook alone. If
    the test fails, there is a picture of each page. No page may ask any machine but this one for anything.
    """
    from tests.browser import lab

    opened: list[Notebook] = []
    passed_on: list[Notebook] = []
    title = re.sub(r"\W+", "_", request.node.name).strip("_")

    def open_one(
        cells: Sequence[str] = (),
        path: str = "",
        theme: str = lab.LIGHT,
        classic: bool = False,
        fresh: bool = False,
    ) -> Notebook:
        name = path or f"{title}_{len(opened)}.ipynb"
        if not path:
            lab.write_notebook(address.folder / name, cells)
        shared = not (opened or path or classic or fresh)
        loaded = pages.take() if shared else None
        made = lab.Notebook(loaded or pages.new(), address, name)
        opened.append(made)
        if shared:
            passed_on.append(made)
        (made.open_next if loaded else made.open_classic if classic else made.open)()
        made.theme(theme)  # the server remembers that of the test before
        return made

    yield open_one
    failed = getattr(request.node, "failed_here", False)
    for index, made in enumerate(opened):
        if failed:
            made.picture(f"failed_{title}_{index}")
        pages.close(made, keep=made in passed_on and not failed)
    pages.check(address)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Any:
    """Let the fixture know whether its test failed."""
    report = yield
    if report.when == "call":
        item.failed_here = report.failed  # type: ignore[attr-defined]
    return report
