"""The confirmation of `apply` and `status` show the versions that nodes have and will get."""

import json
from dataclasses import replace

import pytest

from kubectl_upgrade.cli.applying.perform import confirmation
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.planfile.summary.node_versions import node_versions
from kubectl_upgrade.review.estimate import estimate
from kubectl_upgrade.simulation.sample import add_worker, sample
from tests.cli.operator_shell import FROM, TO, plan, run, simulated_cluster
from tests.support import golden
from tests.support.operator import Operator
from tests.support.sample_facts import sample_facts


def versions(*words):
    """Component, current version, planned version and nodes."""
    return [tuple(group.values()) for group in json.loads(run("status", *words, "-o", "json"))["versions"]]


@pytest.mark.slow
def test_status_follows_the_versions_through_a_run_and_its_abort(tmp_path, monkeypatch):
    with simulated_cluster(tmp_path, monkeypatch):
        plan()
        assert versions() == [("kube-apiserver", FROM, "", ["cp1"]), ("kubelet", FROM, "", ["cp1", "w1", "w2"])]
        run("apply", "p.yaml", "--yes", "--only", "w1", code=8)
        api_server, upgraded = ("kube-apiserver", TO, "", ["cp1"]), ("kubelet", TO, "", ["cp1", "w1"])
        assert versions() == [api_server, ("kubelet", FROM, TO, ["w2"]), upgraded]
        golden.check([line for line in run("status").splitlines() if " v1.3" in line and " on " in line], "w2")
        with monkeypatch.context() as colleague:
            colleague.setenv("XDG_STATE_HOME", str(tmp_path / "colleague"))
            assert ("kubelet", FROM, "", ["w2"]) in versions()
            assert ("kubelet", FROM, TO, ["w2"]) in versions("p.yaml")
        run("abort")
        assert versions() == versions("p.yaml") == [api_server, ("kubelet", FROM, "", ["w2"]), upgraded]


async def test_the_confirmation_shows_the_last_hop_and_a_worker_that_is_not_in_the_plan():
    operator = Operator(sample(1, 1))
    made = await operator.plan("v1.36.3")
    add_worker(operator.model, "w2", "10.0.0.99")
    ready = await preflight(operator.world(), made)
    shown = "\n".join(confirmation(ready, "prod", estimate(made), Limits())).strip()
    golden.check(shown, "v1.34.4 -> v1.36.3 on cp1, w1", "v1.34.4 on w2")


def test_thousands_of_nodes_take_one_line():
    worker = sample_facts().workers[0]
    nodes = [replace(worker, name=f"w{number}") for number in range(5000)]
    [group] = node_versions(nodes, (), {(node.name, "kubelet"): TO for node in nodes})
    assert len(group.nodes) == 5000
    assert len(str(group)) < 80
