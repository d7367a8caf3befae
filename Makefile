# Python lives in .venv; nothing else is installed but by the lab, which says what it needs.
PYTHON ?= python3
export PYTHON
# where this is set, as in many containers, each start of the program would compile it anew
unexport PYTHONDONTWRITEBYTECODE
BIN := .venv/bin
LAB := $(BIN)/python -m tests.lab
PYTEST := $(BIN)/pytest -n auto --dist worksteal

.PHONY: matrix matrix-quick product dev test-root test-slow lab-cache crash-matrix chaos lives races mutation fuzz help demo test packages e2e e2e-full lab bench bench-plan bench-upgrade lint schema examples docs recording
.DEFAULT_GOAL := help

help:  ## Show what can be made
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/:[^#]*## /\t/' | expand -t 12

product:
	@tools/venv.sh

dev:
	@tools/venv.sh dev

demo: product  ## Plan, review, live apply and summary of a whole upgrade on a simulated cluster
	@$(BIN)/kubectl-upgrade_cp rehearse
	@echo "To let kubectl find the plugin: pipx install .   (or add $(CURDIR)/$(BIN) to the PATH)"

test: dev  ## Every test that needs neither root nor a cluster: some minutes
	$(PYTEST) -m 'not slow and not root and not lab and not full'

test-slow: dev  ## Crashes, races and random faults by the hundred, simulated
	$(PYTEST) -m 'slow and not root'

test-root: dev  ## Real package managers, ssh, kubectl and API servers here (root; after make packages lab-cache)
	$(PYTEST) -m 'root and not lab and not full'

matrix: dev  ## The node tests on Debian 13, with bash and gawk, with uutils and sudo-rs, and with dnf 5 (root; long)
	$(BIN)/python -m tests.node.matrix $(ARGS)

matrix-quick: dev  ## The part of the matrix that CI runs: some node tests with bash and gawk (root)
	$(BIN)/python -m tests.node.matrix --quick

packages: dev  ## Install the Debian packages that tests need (root)
	$(LAB) packages

lint: dev  ## ruff, mypy, import-linter, shellcheck
	$(BIN)/ruff check
	$(BIN)/ruff format --check
	$(BIN)/mypy
	$(BIN)/lint-imports
	$(BIN)/python tools/lint_shell.py
	$(BIN)/shellcheck --shell=sh $$(git ls-files '*.sh' ':!kubectl_upgrade/node')
	$(BIN)/shellcheck .ci/run

lab-cache: dev  ## Build what the real clusters are made of (root, Go, micromamba; ten minutes from nothing)
	$(LAB) build --version v1.36.3 --also v1.37.3 --source v1.37
	$(LAB) build --version v1.33.4 --also v1.34.3

e2e: dev  ## A disturbed upgrade of a real 3 + 3 cluster, then v1.33 to v1.34 and back (root)
	$(BIN)/pytest -m lab tests/e2e --ignore tests/e2e/test_releases.py
	$(BIN)/pytest -m lab tests/e2e/test_releases.py  # the first cluster lives until its pytest exits

e2e-full: dev  ## The rest of the scenarios on real clusters (root, long)
	LAB_SOURCE= $(BIN)/pytest -m lab tests/e2e/test_upgrade.py  # each version from its own source
	$(BIN)/pytest -m full tests/e2e tests/machines tests/release tests/world

lab: dev  ## Bring up a real 3 + 3 cluster to try things on (root)
	$(LAB) up --control-planes 3 --workers 3
	@echo "export KUBECONFIG=$$($(LAB) kubeconfig)"

crash-matrix: dev  ## Every step cut off at every moment in every way, simulated; each must end as undisturbed
	$(BIN)/python -m tests.resilience.crash_matrix
	$(BIN)/python -m tests.resilience.journal

chaos: dev  ## 10,000 random schedules of faults and people, simulated
	$(BIN)/python -m tests.resilience.chaos

lives: dev  ## An upgrade and a rollback stopped after each step, then 10,000 random lives of clusters, simulated
	$(BIN)/python -m tests.resilience.stops
	$(BIN)/python -m tests.resilience.lives

mutation: dev  ## Change the rules one at a time: does a test notice? (a quarter of an hour)
	$(BIN)/python -m tests.resilience.mutation

fuzz: dev  ## A million inputs for the reader of plans, 10,000 hostile edits of real ones (minutes)
	@tools/venv.sh fuzz
	$(BIN)/python -m tests.hostile $(ARGS)

races: dev  ## Who wins: 8 racers, 3 takers, an old client that wakes; 1,000 of each, simulated
	$(BIN)/python -m tests.resilience.races

bench: dev  ## Figures, each a JSON line; two parts of five need root and Go (docs/benchmarks.md)
	$(BIN)/python -m bench

bench-plan: dev  ## What `plan` costs beside kubectl and kubeadm, on a real cluster (root, Debian 12, Go)
	$(BIN)/python -m bench.plan_cost $(ARGS)

bench-upgrade: dev  ## Real upgrades in three ways: documented, Ansible, ours (root, Debian 12, Go; over three hours)
	$(BIN)/python -m bench.upgrade $(ARGS)

schema: dev  ## Write schemas/ anew from the types
	$(BIN)/python -m kubectl_upgrade.planfile.schema

examples: dev  ## Write plans/ anew from the planner
	UPDATE_PLANS=1 $(BIN)/pytest -q tests/planner/test_examples.py

docs: dev  ## Write anew the pages of docs/ that are made from the code
	$(BIN)/python -m tools.checks_page
	$(BIN)/python -m tools.steps_page
	$(BIN)/python -m tools.plan_page
	$(BIN)/python -m tools.rules_page

.PHONY: site dist lock
site: dev  ## The documentation as a site, in site/; a broken link is an error
	@tools/venv.sh docs
	NO_MKDOCS_2_WARNING=1 $(BIN)/mkdocs build --strict

# the same commit and the same Python give the same bytes
dist: export SOURCE_DATE_EPOCH := $(shell git log -1 --format=%ct 2>/dev/null || echo 1767225600)
dist: export PYTHONHASHSEED := 0
dist:  ## Wheel, sdist, a program for machines without Python as a tar.gz, and krew's manifest (docs/internals.md)
	rm -rf dist build/program
	$(PYTHON) -m venv --clear build/venv
	build/venv/bin/pip install --quiet --require-hashes --requirement release/requirements.txt
	build/venv/bin/hatchling build --directory dist
	build/venv/bin/pip install --quiet --no-deps dist/*.whl
	build/venv/bin/pyinstaller --noconfirm --clean --log-level WARN --distpath build/program --workpath build/work release/program.spec
	build/venv/bin/python -m release.archive build/program/upgrade-cp $(GLIBC)
	build/venv/bin/python -m release.krew

lock: dev  ## Choose anew the versions that releases are built with
	PATH=$(BIN):$$PATH uv pip compile --quiet --universal --generate-hashes --no-header --upgrade pyproject.toml --group dist \
		--output-file release/requirements.txt

.PHONY: minor
minor: dev  ## Draft what a new Kubernetes minor needs: make minor MINOR=1.38 (Go; minutes)
	$(BIN)/python -m release.minor $(MINOR)

recording: dev  ## Record docs/demo.svg from the real demo
	$(BIN)/python -m tools.record_demo
