"""Follows the production guide and its workflow. `pytest -s` prints how many pods the soak has exercised."""

import pytest
import yaml

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.deployments import await_available, create_deployment
from tests.e2e.support.figures import figure, show
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import TO, Operator
from tests.lab.api import MERGE
from tests.lab.lab import NODES
from tests.support.production_guide import POLICY, Reader

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "The production guide leads to a clean report, and its two canaries run applications during the soak.",
    "nodes": ["1+3"],
    "versions": "v1.36 to v1.37",
}

REPLICAS = {"shop": 6, "search": 3}


def adapted_policy():
    """The lab has cgroup v1 and no storage nodes, and waits neither for Saturday nor for ten minutes."""
    policy = yaml.safe_load(POLICY)
    web, storage = policy["pools"]
    web["soak"], storage["optional"] = "20s", True
    policy["window"] = "Mon-Sun 00:00-24:00 UTC"
    policy["waivers"] = [{"check": "cgroup-v1", "reason": "the lab's machine has cgroup v1", "until": "2999-12-31"}]
    return yaml.safe_dump(policy, sort_keys=False)


def add_context(lab, name):
    config = yaml.safe_load(lab.kubeconfig.read_text())
    config["contexts"].append({"name": name, "context": dict(config["contexts"][0]["context"])})
    lab.kubeconfig.write_text(yaml.safe_dump(config))


def test_two_canaries_give_the_soak_applications_to_test(tmp_path):
    with new_cluster("the production guide", 1, 3) as lab:
        add_context(lab, "prod")
        for name in ("w1", "w2", "w3"):
            lab.api.must("PATCH", f"{NODES}/{name}", {"metadata": {"labels": {"tier": "web"}}}, MERGE)
        for name, replicas in REPLICAS.items():
            create_deployment(lab, name, replicas)
            await_available(lab, name)
        reader = Reader(tmp_path, Operator(lab, tmp_path / "state").run, allow="--allow waiver/cgroup-v1")
        reader.before_the_window(adapted_policy())
        show(reader.printed["show"].partition("<details>")[0])
        reader.in_the_window()
        assert set(kubelet_versions(lab).values()) == {TO}
    figure("soaked-pods", reader.soaked_pods(), f"of {sum(REPLICAS.values())}", "reported")
    assert reader.soaked_pods() > 0
    reader.assert_clean_result()
