"""A rollback to a kubeadm that does not read where a later one keeps the container runtime's socket.

That is so from v1.34 to v1.33. Here v1.35 does as v1.33, because its feature gate is off, and containerd listens where
CRI-O does: a kubelet that is not told the socket finds no runtime.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab.api import MERGE
from tests.lab.lab import Lab
from tests.lab.versions import Version

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A rollback keeps a container runtime socket that is not the default one.",
    "nodes": ["1+1"],
    "versions": "v1.35 to v1.36",
}

FROM, TO = "v1.35.4", "v1.36.3"
SOCKET = "unix:///var/run/crio/crio.sock"
FLAG = f"--container-runtime-endpoint={SOCKET}"
FOLDER = "/var/lib/kubelet"
CONFIGURATION = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
# the trial reads images from CRI-O's own store, which is not there
NO_TRIAL = "--no-trial"
CHANGED = ("--waive", "changed-since-upgrade=the feature gate")


@pytest.fixture
def cluster() -> Iterator[Lab]:
    with new_cluster(
        "a rollback with a moved socket",
        1,
        1,
        version=Version.parse(FROM),
        also=(Version.parse(TO),),
        source=OWN_SOURCES,
        crio=True,
    ) as lab:
        yield lab


def _told(lab: Lab, node: str) -> tuple[bool, bool, bool]:
    """Is the socket in the kubelet's flags, in the file of a later kubeadm, and in the kubelet's settings?"""
    files = (f"{FOLDER}/kubeadm-flags.env", f"{FOLDER}/instance-config.yaml", f"{FOLDER}/config.yaml")
    flags, own, settings = (SOCKET in lab.run(node, f"cat {file}", check=False).out for file in files)
    # the kubelet that runs was started with these flags
    assert (FLAG in lab.run(node, "tr '\\0' ' ' </proc/$(pgrep -xo kubelet)/cmdline").out) == flags
    return flags, own, settings


def _turn_gate_on(lab: Lab) -> None:
    """From here on kubeadm moves the socket, as v1.34 does."""
    configuration = yaml.safe_load(lab.api.get(CONFIGURATION)["data"]["ClusterConfiguration"])
    assert configuration.pop("featureGates") == {"NodeLocalCRISocket": False}
    changed = {"data": {"ClusterConfiguration": yaml.safe_dump(configuration)}}
    lab.api.must("PATCH", CONFIGURATION, changed, MERGE)


def test_kubelets_find_their_runtime_after_a_rollback(cluster: Lab, tmp_path: Path) -> None:
    names = [node.name for node in cluster.nodes]
    assert {_told(cluster, name) for name in names} == {(True, False, False)}
    operator = Operator(cluster, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", NO_TRIAL, *WAIVER)
    operator.run("apply", str(plan), "--yes", "--pause-after", "backup", code=8)
    _turn_gate_on(cluster)
    operator.run("apply", str(plan), "--yes")
    assert {_told(cluster, name) for name in names} == {(False, True, True)}

    rollback = tmp_path / "rollback.yaml"
    rollback.write_text(operator.run("rollback", NO_TRIAL, *CHANGED, *WAIVER).stdout)
    operator.run("apply", str(rollback), "--yes")
    assert {_told(cluster, name) for name in names} == {(True, True, False)}
    kubelets = list(kubelet_versions(cluster).values())
    assert kubelets == [FROM, FROM]
    cluster.wait_ready()
    cluster.wait_settled()
