# What `make proof` runs besides the scenarios in e2e/. SEED stands for a number that is derived from the product's code.
packaging:
  proves: The standalone archive is reproducible, needs no Python, and can be installed with krew.
  command: python -m pytest -vv -m before_release tests/packaging
machine-deployments:
  proves: >-
    MachineDeployments are upgraded with Cluster API v1.14.2 and its webhooks, and with machine-controller v1.63.0 and its
    `fake` provider. Their Nodes have no kubelets.
  command: python -m pytest -vv -m before_release tests/machine_deployments
jump-host:
  proves: Fifty nodes are reached through a jump host that has sshd's default limits, and 25 threads start ssh 2,000 times.
  command: python -m pytest -vv -m before_release tests/world
slow-scripts:
  proves: The scripts for nodes pass the tests that are too slow for CI, which have rarer faults and further versions of etcd.
  command: python -m pytest -n auto --dist worksteal -m before_release tests/node

matrix-debian-13:
  proves: The scripts for nodes work on Debian 13. Most tests of held connections, and the test of ssh passwords, are skipped there.
  command: python -m tests.node.matrix debian-13
matrix-bash-gawk:
  proves: The scripts for nodes work with bash and gawk.
  command: python -m tests.node.matrix bash-gawk
matrix-uutils:
  proves: The scripts for nodes work with uutils and sudo-rs. Most tests of held connections, and the test of ssh passwords, are skipped there.
  command: python -m tests.node.matrix uutils
matrix-dnf5:
  proves: The scripts for rpm packages work with dnf 5.
  command: python -m tests.node.matrix dnf5

crash-matrix:
  proves: A simulated run resumes to the same result after a crash in any step.
  command: python -m tests.resilience.crash_matrix
journal:
  proves: A truncated or damaged journal is never misread.
  command: python -m tests.resilience.journal
repair-matrix:
  proves: A simulated repair can be resumed after an interruption.
  command: python -m tests.repair.matrix
stopped-lives:
  proves: A simulated upgrade and its rollback can stop after any step.
  command: python -m tests.resilience.stops
mutation:
  proves: The tests detect at least 90% of the mutations of the safety rules in the Python code.
  command: python -m tests.resilience.mutation
shell-mutation:
  proves: The tests detect at least 90% of 300 mutations of the safety rules in the scripts for nodes.
  command: python -m tests.shell_rules.mutation
gate-mutation:
  proves: A simulated busy cluster or a test detects each of 20 ways to weaken the health gate.
  command: python -m tests.resilience.busy.mutants

chaos:
  proves: Simulated runs finish or stop safely in 500 random sequences of faults.
  command: python -m tests.resilience.chaos --seeds 500 --first SEED
lives:
  proves: Simulated clusters survive 500 random sequences of upgrades, rollbacks and aborts.
  command: python -m tests.resilience.lives --seeds 500 --first SEED
results:
  proves: An observer confirms every line of the results of 200 random simulated clusters, with stops and takeovers.
  command: python -m tests.resilience.results --seeds 200 --first SEED
races:
  proves: Only one run holds the lock in 50 simulated races of each kind.
  command: python -m tests.resilience.races --seeds 50 --first SEED
busy:
  proves: The health gate tells harmless from harmful upgrades on 20 simulated busy clusters.
  command: python -m tests.resilience.busy --seeds 20 --first SEED
fuzz:
  proves: The parser of plans withstands 100,000 fuzzed inputs and 1,000 malicious edits.
  command: make fuzz ARGS="--runs 100000 --mutations 1000 --seed SEED"
waves:
  proves: A campaign on 20 simulated clusters finishes although it is killed at random.
  command: python -m tests.waves.kills --clusters 20 --parallel 4 --kills 3 --seed SEED
