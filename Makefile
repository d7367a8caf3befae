# Python dependencies are installed in .venv. Only the lab installs anything else, and it reports what it needs.
# PYTHON=/path/to/python3 chooses the interpreter, which tools/find-python.sh looks for otherwise.
export PYTHON
# Many containers set this variable, which would make Python recompile the plugin at every start.
unexport PYTHONDONTWRITEBYTECODE
BIN := .venv/bin
LAB := $(BIN)/python -m tests.lab
PYTEST := $(BIN)/pytest -n auto --dist worksteal

.DEFAULT_GOAL := help

##@ Daily work
.PHONY: help product dev demo test lint format test-slow test-cases test-faults

help:  ## List the targets
	@awk -F ':[^#]*## ' '/^##@ / { print gap substr($$0, 5) ":"; gap = "\n" } /^[a-z0-9-]+:.*## / { printf "  %-15s%s\n", $$1, $$2 }' $(MAKEFILE_LIST)

product:
	@tools/venv.sh

dev:  ## Create .venv, with the plugin, the test tools and the linters
	@tools/venv.sh dev

demo: product  ## Plan, review and apply an upgrade on a simulated cluster
	@echo "This needs no installation. To use the plugin with kubectl, run: pipx install ."
	@$(BIN)/kubectl-upgrade_cp rehearse >/dev/null

test: dev  ## Run the quick tests, which need neither root nor a cluster
	$(PYTEST) -m 'not slow and not root and not ci_cluster and not before_release'

lint: dev  ## Run ruff, mypy, import-linter and shellcheck
	$(BIN)/ruff check
	$(BIN)/ruff format --check
	$(BIN)/mypy
	$(BIN)/lint-imports
	$(BIN)/python tools/lint_shell.py
	$(BIN)/shellcheck --shell=sh $$(git ls-files '*.sh' ':!kubectl_upgrade/node')
	$(BIN)/shellcheck .ci/*

format: dev  ## Format the Python code and the scripts for nodes
	$(BIN)/ruff format
	$(BIN)/python -m tools.shell_format

test-slow: test-cases test-faults  ## Run the other tests that need neither root nor a cluster

test-cases: dev  ## The first part of test-slow: further cases of what make test covers
	$(PYTEST) -m 'slow and not root' --ignore tests/resilience

test-faults: dev  ## The second part of test-slow: hundreds of simulated crashes, races and random faults
	$(PYTEST) -m 'slow and not root' tests/resilience

##@ Generated files
.PHONY: generate schema docs examples golden site pictures

generate: schema docs examples  ## Regenerate the schemas, the reference pages and the example plans

schema: dev  ## Regenerate schemas/ from the types
	$(BIN)/python -m tools.schemas

docs: dev  ## Regenerate the reference pages in docs/ from the code
	$(BIN)/python -m tools.checks_page
	$(BIN)/python -m tools.commands_page
	$(BIN)/python -m tools.steps_page
	$(BIN)/python -m tools.plan_page
	$(BIN)/python -m tools.rules_page
	$(BIN)/python -m tools.library_index
	$(BIN)/python -m tools.package_tables
	$(BIN)/python -m tools.proof.page

examples: dev  ## Regenerate the example plans in plans/
	$(BIN)/pytest -q --update-golden tests/planner/test_examples.py tests/repair/test_commands.py

golden: dev  ## Update the golden files, as root also those of tests that need root; TESTS="FILE..." updates only some
	$(if $(TESTS),$(BIN)/pytest,$(PYTEST)) -q --update-golden --ignore tests/e2e -m "$$([ "$$(id -u)" = 0 ] || echo 'not root')" $(TESTS)

site: dev  ## Build the documentation site in site/; fails on a broken link
	@tools/venv.sh docs
	NO_MKDOCS_2_WARNING=1 $(BIN)/mkdocs build --strict

pictures: dev  ## Regenerate docs/images from the demo (chromium)
	$(BIN)/python -m tools.record_demo
	$(BIN)/python -m tools.screenshot_report

##@ Tests that need root
.PHONY: packages lab-cache test-root test-as-user matrix-quick e2e e2e-tutorial e2e-typical lab

packages: dev  ## Install the Debian packages that the tests need (root)
	$(LAB) packages

lab-cache: dev  ## Build the binaries, packages and images for real test clusters (root, Go, micromamba; 20 minutes or more)
	$(LAB) build --version v1.36.3 --also v1.37.3 --source v1.37 --layout typical
	$(LAB) build --version v1.33.4 --also v1.34.3
	$(LAB) build --version v1.29.4 --also v1.30.3 --also v1.31.4 --also v1.32.3
	$(LAB).containerd_releases
	$(BIN)/python -m tests.packaging.real_krew

test-root: dev  ## Test with real package managers, ssh, kubectl, krew and API servers (root; run make packages lab-cache first)
	$(PYTEST) -m 'root and not ci_cluster and not before_release'

test-as-user:  ## Run demo and test on Python 3.15, as an unprivileged user with another home directory, time zone and locale (root, Debian 12)
	.ci/as-user make --keep-going demo test

matrix-quick: dev  ## Run a subset of the node tests with bash and gawk (root)
	$(BIN)/python -m tests.node.matrix --quick

e2e: e2e-tutorial e2e-typical  ## Upgrade a cluster like a tutorial's, and a typical 3 + 3 cluster (root)

e2e-tutorial: dev  ## Upgrade, roll back and repair a cluster like a tutorial's, from its own control plane node (root)
	$(BIN)/pytest -m ci_cluster tests/e2e

e2e-typical: dev  ## Upgrade a typical 3 + 3 cluster with injected faults (root)
	$(BIN)/pytest tests/e2e/test_preflight.py tests/e2e/test_refusals.py tests/e2e/test_upgrade.py tests/e2e/test_world.py

lab: dev  ## Create a real 3 + 3 cluster for manual testing (root)
	$(LAB) up --control-planes 3 --workers 3
	@echo "export KUBECONFIG=$$($(LAB) kubeconfig)"

##@ Long suites
.PHONY: proof repairs matrix crash-matrix chaos busy lives results races waves mutation fuzz

proof: dev  ## Run all tests that CI leaves out, and print one verdict; ARGS=--help lists the options (root; many hours)
	$(BIN)/python -m tools.proof $(ARGS)

repairs: dev  ## Break real control planes in every way that plan --repair handles, and repair them (root)
	$(BIN)/pytest $(ARGS) tests/e2e/test_repair.py tests/e2e/test_repair_single.py tests/e2e/test_breakages.py

matrix: dev  ## Run the node tests on Debian 13, with bash and gawk, with uutils and sudo-rs, and with dnf 5 (root; slow)
	$(BIN)/python -m tests.node.matrix $(ARGS)

crash-matrix: dev  ## Interrupt every simulated step in every way, and check that the run resumes to the same result
	$(BIN)/python -m tests.resilience.crash_matrix
	$(BIN)/python -m tests.resilience.journal
	$(BIN)/python -m tests.repair.matrix

chaos: dev  ## Simulate 10,000 random sequences of faults and operator actions
	$(BIN)/python -m tests.resilience.chaos

busy: dev  ## Simulate 100 harmless and 100 harmful upgrades of messy, busy clusters, and judge each result
	$(BIN)/python -m tests.resilience.busy $(ARGS)

lives: dev  ## Simulate an upgrade and a rollback that stop after each step, then 10,000 random cluster life cycles
	$(BIN)/python -m tests.resilience.stops
	$(BIN)/python -m tests.resilience.lives

results: dev  ## Let an observer confirm every line of the results of 500 random simulated runs
	$(BIN)/python -m tests.resilience.results $(ARGS)

races: dev  ## Simulate races for the lock: 8 new runs, 3 takeovers, a suspended client that wakes up; 1,000 of each
	$(BIN)/python -m tests.resilience.races

waves: dev  ## Run a campaign on 200 simulated clusters, and kill it at random (several minutes)
	$(BIN)/python -m tests.waves.kills $(ARGS)

mutation: dev  ## Run mutation tests on the safety rules in Python and shell, and the health gate's excuses (root; about 30 minutes)
	$(BIN)/python -m tests.resilience.busy.mutants
	$(BIN)/python -m tests.resilience.mutation
	$(BIN)/python -m tests.shell_rules.mutation

fuzz: dev  ## Fuzz the plan parser with a million inputs and 10,000 malicious edits of real plans (several minutes)
	@tools/venv.sh fuzz
	$(BIN)/python -m tests.hostile $(ARGS)

##@ Benchmarks
.PHONY: bench bench-commands bench-outages bench-plan bench-prepare bench-trial bench-upgrade bench-upload bench-wave

bench: dev  ## Run the benchmarks that need no lab cluster (root and Go for three of the six; see docs/reference/benchmarks.md)
	$(BIN)/python -m bench

bench-commands: dev  ## Measure the commands that need no cluster, for 5, 500 and 5,000 workers (half an hour)
	$(BIN)/python -m bench.commands $(ARGS)

bench-outages: dev  ## Measure how long applications are down, by hand and with this tool (root, Debian 12, Go; half an hour)
	$(BIN)/python -m bench.outages $(ARGS)

bench-plan: dev  ## Compare `plan` with kubectl and kubeadm on a real cluster (root, Debian 12, Go)
	$(BIN)/python -m bench.plan_cost $(ARGS)

bench-prepare: dev  ## Measure `prepare` beside a saturated API server, with normal and low priority (root, Debian 12, Go)
	$(BIN)/python -m bench.prepare_priority $(ARGS)

bench-trial: dev  ## Compare the memory of a trial with its estimate (root, Debian 12, Go)
	$(BIN)/python -m bench.trial_memory $(ARGS)

bench-upgrade: dev  ## Compare real upgrades by hand, with Ansible and with this tool (root, Debian 12, Go; over three hours)
	$(BIN)/python -m bench.upgrade $(ARGS)

bench-upload: dev  ## Compare uploads with scp (root)
	$(BIN)/python -m bench.upload

bench-wave: dev  ## Measure the memory of `apply DIR` for 100 and 1,000 simulated clusters (Linux; minutes)
	$(BIN)/python -m bench.wave $(ARGS)

##@ Releases
.PHONY: dist krew-install lock minor

# Reproducible builds: the same commit and Python version produce identical files.
dist: export SOURCE_DATE_EPOCH := $(shell git log -1 --format=%ct 2>/dev/null || echo 1767225600)
dist: export PYTHONHASHSEED := 0
dist:  ## Build the wheel, the sdist, the standalone archive and the krew manifest (see CONTRIBUTING.md)
	python=$$(tools/find-python.sh) && "$$python" -m venv --clear build/venv
	rm -rf dist build/program
	build/venv/bin/pip install --quiet --require-hashes --requirement release/requirements.txt
	build/venv/bin/hatchling build --directory dist
	build/venv/bin/pip install --quiet --no-deps dist/*.whl
	build/venv/bin/pyinstaller --noconfirm --clean --log-level WARN --distpath build/program --workpath build/work release/program.spec
	build/venv/bin/python -m release.archive build/program/upgrade-cp $(GLIBC)
	build/venv/bin/python -m release.krew

krew-install:  ## Build the standalone archive, and install or update the plugin with your krew
	@kubectl krew version >/dev/null || { echo "error: this needs kubectl and krew (https://krew.sigs.k8s.io); without krew, run: pipx install ." >&2; exit 1; }
	@$(MAKE) --no-print-directory dist
	release/krew-install.sh krew/upgrade-cp.yaml dist/kubectl-upgrade_cp_*.tar.gz

lock: dev  ## Update the pinned dependencies in release/requirements.txt
	PATH=$(BIN):$$PATH uv pip compile --quiet --universal --generate-hashes --no-header --upgrade pyproject.toml --group dist \
		--output-file release/requirements.txt

minor: dev  ## Draft the rules for a new Kubernetes minor version: make minor MINOR=1.39 (Go; several minutes)
	$(BIN)/python -m release.minor $(MINOR)
