"""Runs that begin side by side leave each other's private folders alone."""

import fcntl
import tempfile
from pathlib import Path

import pytest

from cloudburst_nb.headless import private


def test_a_folder_that_is_swept_before_it_is_locked_is_made_anew(tmp_path, monkeypatch):
    flock = fcntl.flock

    def late(owner, how):
        if Path(owner.name).parent in made:
            monkeypatch.undo()
            private.sweep(made[0].parent)
        flock(owner, how)

    made, mkdtemp = [], tempfile.mkdtemp
    monkeypatch.setattr(
        tempfile, "mkdtemp", lambda prefix, dir: made.append(Path(mkdtemp("", prefix, tmp_path))) or made[0]
    )
    monkeypatch.setattr(fcntl, "flock", late)
    folder, owner = private.make()
    is_there = folder.is_dir()
    private.remove(folder, owner)
    assert is_there
    assert folder != made[0]


@pytest.mark.parametrize(
    "error", [FileNotFoundError(2, "it has just ended"), PermissionError(13, "another user's")]
)
def test_a_folder_that_cannot_be_looked_at_is_passed_over(tmp_path, monkeypatch, error):
    folder, stat = tmp_path / f"{private.PREFIX}other", Path.stat
    folder.mkdir()
    (folder / private.OWNER).touch()

    def refused(path, **options):
        if path == (folder if error.errno == 2 else folder / private.OWNER):
            raise error
        return stat(path, **options)

    with monkeypatch.context() as patch:
        patch.setattr(Path, "stat", refused)
        patch.setattr("os.getuid", lambda: -1)
        private.sweep(tmp_path)
    assert folder.is_dir()
