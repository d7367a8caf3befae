"""Earlier releases, installed from this repository's history, start runs that today's code continues or ends."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.nodes import node_states
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator
from tests.e2e.support.restarts import not_serving
from tests.lab.namespaces import machine_network
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A stopped run of the last release resumes, an older one is aborted, and their backups are restored.",
    "nodes": ["1+1"],
    "versions": "v1.36 to v1.37",
}

LAST_RELEASE = "eb7128cc"
# the first release whose backups are enough for a rollback
OLDER_RELEASE = "56b25c7"
ROOT = Path(__file__).parents[2]


@pytest.fixture
def lab():
    with new_cluster("runs of earlier releases", 1, 1) as cluster:
        yield cluster


@machine_network()
def install(commit, directory):
    """Install a release into an environment of its own, and return its program."""
    archive, environment = directory / "source.tar.gz", directory / "venv"
    uv = Path(sys.executable).with_name("uv")
    subprocess.run(["git", "-C", ROOT, "archive", "--prefix=source/", "--output", archive, commit], check=True)
    subprocess.run([uv, "venv", "--quiet", "--python", sys.executable, environment], check=True)
    subprocess.run([uv, "pip", "install", "--quiet", "--python", environment, archive], check=True)
    return environment / "bin/kubectl-upgrade_cp"


def stop_after_the_control_plane(lab, commit, directory):
    """Returns the release's plan, the digest that it printed, and an operator with its state and today's code."""
    released = Operator(lab, directory / "state", program=install(commit, directory))
    plan = released.plan(directory / "p.yaml", *WAIVER)
    digest = re.search(r"sha256:[0-9a-f]{64}", released.run("show", str(plan)).stdout)[0]
    released.run("apply", str(plan), "--yes", "--pause-after", "first-control-plane", code=8)
    assert not_serving(lab, TO) == ""
    assert node_states(lab)["w1"] == (FROM, "True", False)
    return plan, digest, Operator(lab, directory / "state")


def assert_at(lab, version):
    assert not_serving(lab, version) == ""
    assert node_states(lab) == dict.fromkeys(("cp1", "w1"), (version, "True", False))


def roll_back(lab, operator, directory):
    """The only backup is the one that the release has taken."""
    (backup,) = lab.run("cp1", "ls /var/backups/upgrade-cp").out.split()
    assert lines_with(operator.run("backups").stdout, backup)
    plan = directory / "rollback.yaml"
    plan.write_text(operator.run("rollback", *WAIVER).stdout)
    assert backup in plan.read_text()
    operator.run("apply", str(plan), "--yes")
    assert_at(lab, FROM)


def test_a_run_of_the_last_release_resumes_and_is_rolled_back(lab, tmp_path):
    plan, digest, operator = stop_after_the_control_plane(lab, LAST_RELEASE, tmp_path)
    assert lines_with(operator.run("apply", str(plan), "--yes", "--digest", digest).stderr, "continuing run")
    assert_at(lab, TO)
    roll_back(lab, operator, tmp_path)


def test_an_older_run_is_aborted_and_rolled_back(lab, tmp_path):
    plan, _, operator = stop_after_the_control_plane(lab, OLDER_RELEASE, tmp_path)
    assert lines_with(operator.run("apply", str(plan), "--yes", code=3).stderr, "kubectl upgrade-cp abort")
    operator.run("abort", "--yes")
    roll_back(lab, operator, tmp_path)
