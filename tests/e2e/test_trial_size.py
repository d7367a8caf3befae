"""Trials on a control plane node with 11 GiB of memory, a slow disk, and 800 MiB of Secrets.

The tests share one cluster. A trial that has passed is not repeated, so the tests that end one come first.
"""

from contextlib import contextmanager

import pytest

from tests.e2e.support.background_client import in_background
from tests.e2e.support.bystanders import unharmed
from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.figures import figure, show
from tests.e2e.support.operator import WAIVER, Operator
from tests.e2e.support.trial_processes import watching_trials
from tests.lab import etcd_data, faults, memory
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "During a trial with 800 MiB of Secrets, 11 GiB of memory and a slow disk, no request from a pod fails and "
        "nothing restarts, even if memory runs out."
    ),
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34",
    "alone": True,
}

SECRETS_MIB = 800
# Besides etcd's database. This is enough for the node, but not for a trial as well.
LEFT_MIB = 600
STEP_MIB = 40


@pytest.fixture(scope="module")
def lab():
    limits = {"memory_mib": 11 * 1024, "disk_gib": 30}
    with new_cluster("the size of a trial", 1, 1, may_skip=["memory"], **limits, **DOWNLOADED_HOP) as cluster:
        etcd_data.keep_cached(cluster)
        etcd_data.fill(cluster.api, SECRETS_MIB)
        cluster.wait_ready()
        cluster.wait_settled()
        size = database_mib(cluster)
        figure("etcd's database", size, "MiB", "reported")
        assert size >= SECRETS_MIB
        yield cluster


@pytest.fixture(scope="module")
def operator(lab, tmp_path_factory):
    return Operator(lab, tmp_path_factory.mktemp("operator") / "state")


@pytest.fixture(scope="module")
def plan(operator):
    return str(operator.plan(operator.state.with_name("p.yaml"), *WAIVER))


def etcd_metric(lab, prefix):
    metrics = lab.run("cp1", "curl --silent --fail http://127.0.0.1:2381/metrics").out
    return sum(int(float(line.split()[-1])) for line in metrics.splitlines() if line.startswith(prefix))


def database_mib(lab):
    return etcd_metric(lab, "etcd_mvcc_db_total_size_in_bytes ") // 2**20


def snapshots(lab):
    return etcd_metric(lab, 'grpc_server_started_total{grpc_method="Snapshot"')


@contextmanager
def observed(operator, case, *words):
    """Start a command that must run one trial, and harm nobody. Yields the client and the node's trials."""
    lab = operator.lab
    # If an earlier test has failed, its trial may have passed.
    lab.run("cp1", f"rm -f /var/lib/upgrade-cp/keep-*/tried-{max(lab.spec.versions)}")
    with unharmed(lab, case), watching_trials(lab, "cp1") as trials, in_background(operator, *words) as client:
        yield client, trials
        show(f"{case}: the trial used {trials.peak_mib} MiB, and {trials.least_available_mib} MiB stayed available")
    assert len(trials.units) == 1


@contextmanager
def out_of_memory(lab, trials):
    """Take up to 400 MiB a second until the trial ends, but never what the node needs without it."""
    needed = database_mib(lab) + LEFT_MIB
    with faults.memory_hog(lab, "cp1") as allocate:

        def grow():
            if memory.available_mib(lab.place, "cp1") + trials.anonymous_mib() - STEP_MIB >= needed:
                allocate(STEP_MIB)
            return trials.running()

        until("the end of the trial", 300, grow, every=0.1)
        yield


def test_sigterm_ends_a_trial_within_seconds(operator, plan):
    with observed(operator, "SIGTERM", "prepare", plan) as (client, trials):
        trials.await_process("etcd", client)
        client.process.terminate()
        seconds = trials.await_end()
        code = client.wait()
    figure("SIGTERM: time until the trial ended", seconds, "s", "10")
    assert code == 8, client.output
    assert seconds <= 10


def test_the_node_ends_a_trial_without_the_client_when_memory_runs_out(lab, operator, plan):
    with observed(operator, "no memory and no client", "prepare", plan) as (client, trials):
        trials.await_process("etcd", client)
        client.process.kill()
        with out_of_memory(lab, trials):
            code, output = trials.result()
    reasons = lines_with(output, "Not tried:", "memory")
    show(f"the action exited with {code}: {reasons}")
    assert (code, bool(reasons)) == (0, True), output


def test_prepare_skips_the_trial_with_a_warning_when_memory_runs_out(lab, operator, plan):
    with observed(operator, "no memory", "prepare", plan) as (client, trials):
        trials.await_process("etcd", client)
        with out_of_memory(lab, trials):
            code = client.wait()
    assert code == 0, client.output
    assert lines_with(client.output, "Not tried:", "memory")
    assert lines_with(client.output, "warning", "skipped a trial on cp1")


def test_the_trial_and_the_forecast_pass_with_one_snapshot(lab, operator, plan):
    before = snapshots(lab)
    with observed(operator, "a whole trial", "prepare", plan) as (client, trials):
        code = client.wait()
    taken = snapshots(lab) - before
    figure("a whole trial: anonymous memory", trials.peak_mib, "MiB", str(3 * database_mib(lab) + 512))
    figure("a whole trial: snapshots", taken, "", "1")
    assert code == 0, client.output
    assert lines_with(client.output, "Tried:", "API server")
    assert not lines_with(client.output, "warning: skipped", "forecast")
    assert not lines_with(client.output, "Not shown: ConfigMap")
    assert taken == 1


def test_a_rollback_stops_when_memory_runs_out_during_its_trial(lab, operator, plan, tmp_path):
    # With this much data, a control plane that has just restarted can use 11 GiB by itself.
    lab.resize_memory(16 * 1024)
    with in_background(operator, "apply", plan, "--yes", "--pause-after", "add-ons") as client:
        assert client.wait() == 8, client.output
    operator.run("abort")
    lab.wait_settled()
    rollback = tmp_path / "rollback.yaml"
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)

    with observed(operator, "no memory in a rollback", "apply", str(rollback), "--yes") as (client, trials):
        trials.await_process("etcd", client)
        with out_of_memory(lab, trials):
            code = client.wait()
    assert code == 5, client.output
    assert "memory" in client.output
    assert "--no-trial" in client.output
    assert lab.api.get("/version")["gitVersion"] == str(max(lab.spec.versions))
