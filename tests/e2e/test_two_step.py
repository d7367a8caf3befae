"""Upgrades in two steps, of which the second one is applied or the first one rolled back."""

import json

import pytest
import yaml

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab.api import MERGE
from tests.support.output import lines_with
from tests.traces.trace import keep

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "The first step of a two-step upgrade can be completed or rolled back.",
    "nodes": ["3+0"],
    "versions": "v1.36 to v1.37",
}

CONTROL_PLANES = ("cp1", "cp2", "cp3")
KUBE_SYSTEM = "/api/v1/namespaces/kube-system"
CONFIGURATION = f"{KUBE_SYSTEM}/configmaps/kubeadm-config"
PAUSED = "paused"
# a user's own argument, which has to stay throughout
OWN = {"name": "audit-log-maxage", "value": "7"}


@pytest.fixture(scope="module")
def cluster():
    with new_cluster("an upgrade in two steps", 3, 0, source=OWN_SOURCES, audit=False) as lab:
        yield lab


def versions(lab):
    """The version of each API server, and the minor that it emulates."""
    found = {}
    for name in CONTROL_PLANES:
        said = json.loads(lab.run(name, "curl -sk --noproxy '*' https://127.0.0.1:6443/version").out)
        found[name] = (said["gitVersion"], said.get("emulationMinor", said["minor"]))
    return found


def others(lab):
    """Versions of kube-proxy and of all kubelets."""
    proxy = lab.api.get("/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy")
    image = proxy["spec"]["template"]["spec"]["containers"][0]["image"]
    return {image.rpartition(":")[2], *kubelet_versions(lab).values()}


def arguments(lab):
    """The values of emulated-version in kubeadm-config, and whether the user's own argument is there."""
    configuration = yaml.safe_load(lab.api.get(CONFIGURATION)["data"]["ClusterConfiguration"])
    sections = [configuration.get(name) or {} for name in ("apiServer", "controllerManager", "scheduler")]
    given = [argument for section in sections for argument in section.get("extraArgs") or ()]
    return [one["value"] for one in given if one["name"] == "emulated-version"], OWN in given


def emulating(lab):
    """Control plane processes that have the argument."""
    argument = f"--emulated-version=kube=1.{lab.spec.version.minor}"
    command = f"cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' '\\n' | grep -c '^{argument}$' || true"
    return {int(lab.run(name, command).out) for name in CONTROL_PLANES}


def add_own_argument(lab):
    """Add the user's argument to kubeadm-config and to the manifests."""
    found = yaml.safe_load(lab.api.get(CONFIGURATION)["data"]["ClusterConfiguration"])
    found["apiServer"] = {**(found.get("apiServer") or {}), "extraArgs": [OWN]}
    lab.api.must("PATCH", CONFIGURATION, {"data": {"ClusterConfiguration": yaml.safe_dump(found)}}, MERGE)
    regenerate = "kubeadm upgrade node phase control-plane --certificate-renewal=false --etcd-upgrade=false"
    for name in CONTROL_PLANES:
        lab.run(name, regenerate, limit=900)
    lab.wait_settled()


@pytest.fixture(scope="module")
def first_step(cluster, tmp_path_factory):
    """Plan the upgrade, and apply it until it pauses. A snapshot includes the journal."""
    directory = tmp_path_factory.mktemp("first-step")
    add_own_argument(cluster)
    operator = Operator(cluster, directory / "state", traces=directory / "traces.jsonl")
    plan = operator.plan(directory / "p.yaml", "--two-step", *WAIVER)
    stopped = operator.run("apply", str(plan), "--yes", code=8).stderr
    old, new = cluster.spec.versions
    assert lines_with(stopped, "behave as", new, old.minor_name), stopped
    assert versions(cluster) == dict.fromkeys(CONTROL_PLANES, (str(new), str(old.minor)))
    assert (others(cluster), emulating(cluster)) == ({str(old)}, {3})
    assert arguments(cluster) == ([f"kube=1.{old.minor}"] * 3, True)
    cluster.snapshot(PAUSED, [operator.state])
    cluster.wait_settled()
    return operator, plan


def test_the_second_step_completes_the_upgrade(cluster, first_step):
    old, new = cluster.spec.versions
    operator, plan = first_step
    first = json.loads(operator.run("status", "-o", "json").stdout)["first_step"]
    assert (first["runs"], first["behaves_as"]) == (str(new), old.minor_name)
    assert first["since"] < first["until"]

    operator.run("apply", str(plan), "--yes", "--pause-after", "final-control-planes", code=8)
    assert versions(cluster) == dict.fromkeys(CONTROL_PLANES, (str(new), str(new.minor)))
    # the restart that ends the emulation also replaces the kubelet; kube-proxy follows later
    assert kubelet_versions(cluster) == dict.fromkeys(CONTROL_PLANES, str(new))
    assert (others(cluster), emulating(cluster)) == ({str(old), str(new)}, {0})

    assert f"is at {new}" in operator.run("apply", str(plan), "--yes").stderr
    assert others(cluster) == {str(new)}
    assert arguments(cluster) == ([], True)
    metadata = cluster.api.get(CONFIGURATION)["metadata"]
    del metadata["managedFields"]  # upgrade-cp stays the field manager of the data, which it wrote last
    assert "upgrade-cp" not in str(metadata)
    assert json.loads(operator.run("status", "-o", "json").stdout)["first_step"] is None
    keep(operator.traces, "two-step")


def test_the_first_step_can_be_rolled_back(cluster, first_step, tmp_path):
    cluster.restore(PAUSED)
    cluster.wait_settled()
    operator, _ = first_step
    old, _ = cluster.spec.versions
    cluster.api.must("POST", f"{KUBE_SYSTEM}/configmaps", {"metadata": {"name": "written-in-the-pause"}})
    assert f"keep emulating {old.minor_name}" in operator.run("abort").stderr
    assert arguments(cluster) == ([], True)
    rollback = tmp_path / "rollback.yaml"
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)
    operator.run("apply", str(rollback), "--yes")
    assert versions(cluster) == dict.fromkeys(CONTROL_PLANES, (str(old), str(old.minor)))
    assert (others(cluster), emulating(cluster)) == ({str(old)}, {0})
    assert arguments(cluster) == ([], True)
    assert cluster.api.get(f"{KUBE_SYSTEM}/configmaps/written-in-the-pause")
