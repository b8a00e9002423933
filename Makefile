# Each target makes what it needs; nothing but python3 (3.11 or newer) with venv, git and make is assumed.
# A stamp in the environment is newer than pyproject.toml once what that asks for is installed.
PYTHON ?= python3
VENV   ?= .venv
BIN    := $(VENV)/bin
PIP    := $(BIN)/python -m pip --disable-pip-version-check --quiet

# Containers often set it. The tests start hundreds of processes, and each would compile this project again.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: help demo test test-python ready lint bench bench-report records lab screenshots clean

help:  ## this list
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):.*## /\1\t/' | expand -t 14

$(VENV)/.made:
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11) and "Python 3.11 or newer is needed, and $(PYTHON) is " + sys.version.split()[0] + ": name another with  make PYTHON=python3.x")'
	@$(PYTHON) -m venv $(VENV) || { echo "$(PYTHON) -m venv failed: Debian and Ubuntu have it in the package python3-venv" >&2; exit 1; }
	@$(PIP) install --upgrade pip || true  # that of an older Python takes a minute more to choose files
	@touch $@

$(VENV)/.base: pyproject.toml $(VENV)/.made
	@echo "Installing into $(VENV): once, under a minute …"
	@$(PIP) install --editable ".[demo]"
	@touch $@

# All at once: to install the project twice would take a quarter of a minute. What is imported is compiled then:
# to do that with all there is takes longer than the rest.
$(VENV)/.test: pyproject.toml $(VENV)/.made
	@echo "Installing into $(VENV) what the tests need: once, in about a minute …"
	@$(PIP) install --no-compile --editable ".[demo,test]"
	@touch $(VENV)/.base $@

$(VENV)/.lab: pyproject.toml $(VENV)/.base
	@echo "Installing JupyterLab …"
	@$(PIP) install jupyterlab
	@touch $@

$(VENV)/.browser: $(VENV)/.lab
	@$(PIP) install playwright pillow
	@touch $@

demo: $(VENV)/.base  ## run the quick-start notebook headless and print its results
	@$(BIN)/cloudburst-nb run notebooks/01_quickstart.ipynb -o out/01_quickstart.ipynb --results

lint: $(VENV)/.test  ## style, types and import rules
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy
	$(BIN)/lint-imports

# Chromium comes from the system's packages where we may install them; elsewhere the tests say what to install.
# Where they have it without its windows, that is lighter.
APT := DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends fonts-dejavu-core
$(VENV)/.chromium: $(VENV)/.browser
	@which chromium-headless-shell chromium chromium-browser google-chrome 2>/dev/null | grep -q . \
	  || test -n "$$CLOUDBURST_NB_CHROMIUM" \
	  || { command -v apt-get >/dev/null && test "$$(id -u)" = 0 \
	       && echo "Installing Chromium …" && apt-get update -qq \
	       && { $(APT) chromium-headless-shell || $(APT) chromium; } >/dev/null; } \
	  || echo "There is no Chromium, and it cannot be installed from here: the browser tests need it." >&2
	@touch $@

# Side by side, as a browser is mostly waited for while it is downloaded, and mypy computes.
ready: $(VENV)/.chromium lint

# Three files at a time, as half of the tests wait for processes and kernels; in the order of their names, for by their
# number of tests the slowest would be last, and one by one. A browser wants both processors, but not always: the
# simulator's mutants, which only compute, take what it leaves.
test: $(VENV)/.test $(VENV)/.browser  ## lint, and every test; the browser's need Chromium
	@$(MAKE) --no-print-directory --jobs 2 ready
	$(BIN)/python -m pytest -n 3 --dist loadfile --no-loadscope-reorder --ignore tests/browser --ignore tests/test_simulator.py
	@mkdir -p out; nice -n 19 $(BIN)/python -m pytest tests/test_simulator.py >out/simulator.txt 2>&1 & \
	  trap "kill $$! 2>/dev/null; exit 130" INT TERM; \
	  $(BIN)/python -m pytest tests/browser; browser=$$?; \
	  wait $$!; simulator=$$?; cat out/simulator.txt; exit $$((browser | simulator))

# Those that read bytecode, or rely on how classes, modules and forks are made: that changes with each Python.
OF_PYTHON := $(patsubst %,tests/test_%.py,annotated beside bytecode capturing defining definitions display_preview enums expressions \
  glossary hashing makeup methods models mutables series slices \
  packaging record_contents remote_tracebacks routine sameness sandbox start_up structs submodules values) \
  tests/processes/test_edits.py tests/processes/test_respite.py \
  tests/processes/test_failures.py::test_nobody_is_warned_of_the_threads_beside_a_fork \
  tests/processes/test_replays.py::test_processes_that_a_function_starts_take_what_the_notebook_defined_also_in_a_replay

test-python: $(VENV)/.test  ## the tests that depend most on the version: make test-python PYTHON=python3.15 VENV=.venv-3.15
	$(BIN)/python -m pytest -n 2 --dist loadfile $(OF_PYTHON)

$(VENV)/.bench: pyproject.toml $(VENV)/.base
	@echo "Installing the systems to compare with …"
	@$(PIP) install --editable ".[demo,bench]" \
	  || echo "They could not all be installed; the benchmarks run with those that are there." >&2
	@touch $@

bench: $(VENV)/.bench  ## this project, its peers and the machine's limit: about an hour; QUICK=1: three
	$(BIN)/python -m benchmarks $(if $(QUICK),--quick) $(if $(RESUME),--resume) --json out/bench.json

bench-report: $(VENV)/.base  ## docs/benchmarks.md, docs/latency.md and the README's table, from make bench or the published run
	$(BIN)/python -m benchmarks.report $(or $(wildcard out/bench.json),docs/figures.json.gz) --readme README.md

records: $(VENV)/.base  ## record the example notebooks again, after a change that is meant
	@for notebook in notebooks/*.ipynb; do record=notebooks/records/$$(basename $$notebook .ipynb); \
	  $(BIN)/cloudburst-nb record $$notebook -o $$record --seed 1 \
	    $$(test -f $$record.yaml && echo "-y $$record.yaml") || exit 1; done

lab: $(VENV)/.lab  ## JupyterLab on the notebooks; its options in LAB="…"
	$(BIN)/jupyter lab $(LAB) notebooks

screenshots: $(VENV)/.browser  ## make the README's picture again; needs Chromium
	$(BIN)/python -m docs.screenshot

clean:  ## remove the environment and everything that was made
	rm -rf $(VENV) out dist build .mypy_cache .pytest_cache .ruff_cache .hypothesis .import_linter_cache
