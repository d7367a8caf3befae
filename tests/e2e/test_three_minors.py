"""Upgrades over three minors with one plan: the control plane stops at each of them, and workers only at the last.

By default all versions are built from one source. So this shows the order of three hops, with their packages, images,
pauses and cleanups, but not what only the programs of the earlier minors do. With `LAB_SOURCE=`, the last hop has its
real changes, etcd's among them.
"""

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from tests.e2e.support.clusters import SOURCE as ONE_SOURCE
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_upgrade import REPLACE, holder, kill_in_restart
from tests.e2e.support.nodes import node_states
from tests.e2e.support.operator import FROM as LAST_BUT_ONE
from tests.e2e.support.operator import TO, WAIVER, Operator
from tests.lab import registry, services
from tests.lab.faults import service_stopped
from tests.lab.lab import Lab
from tests.lab.parts import everything
from tests.lab.versions import Version
from tests.support.output import lines_with
from tests.traces.trace import keep

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "One plan makes three hops with their cleanups, and a rollback needs no registry. All versions are built from"
        " one source."
    ),
    "nodes": ["1+1"],
    "versions": "v1.34 to v1.37",
}

# patches of which no rule says which images they need: those of the source are others than the real ones'
FROM = "v1.34.99"
VIA = ("v1.35.99", "v1.36.99" if ONE_SOURCE else LAST_BUT_ONE)
DNS = "v1.12.1"
DEPLOYMENT = "/apis/apps/v1/namespaces/kube-system/deployments/coredns"
STRATEGIC = "application/strategic-merge-patch+json"
# kubeadm 1.35 removes this flag from this file, and nobody else does
FLAG = "--pod-infra-container-image"
IMAGE = "registry.k8s.io/pause:3.10.1"
KUBEADM_FLAGS = "/var/lib/kubelet/kubeadm-flags.env"
RUNNING = "tr '\\0' ' ' </proc/$(pgrep -xo kubelet)/cmdline"
KUBEADM_RUNS = "ls /etc/kubernetes/tmp | grep -c kubelet-config"
SOURCE = "cat /etc/apt/sources.list.d/*"
TMP = "/etc/kubernetes/tmp"
MEASURED = {"images": "/var/lib/containerd", "kubeadm": TMP, "backups": "/var/backups/upgrade-cp"}
# a copy from an earlier upgrade, which this run must leave alone
EARLIER_COPY = "kubeadm-backup-etcd-2020-01-01-00-00-00"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    also = tuple(Version.parse(version) for version in (*VIA, TO))
    source = ONE_SOURCE or Version.parse(LAST_BUT_ONE).minor_name
    with new_cluster(
        "an upgrade over three minors", 1, 1, version=Version.parse(FROM), also=also, source=source
    ) as lab:
        _use_older_dns(lab)
        yield lab


def _use_older_dns(lab: Lab) -> None:
    """Run CoreDNS under an older number, as kubeadm 1.35 knows no later ones."""
    images = everything(lab.cache, (lab.spec.version,), lab.spec).images[lab.spec.version]
    (dns,) = (image for image in images if image.name.endswith("/coredns"))
    registry.push(dns._replace(tag=DNS))
    container = {"name": "coredns", "image": f"registry.k8s.io/{dns.name}:{DNS}"}
    patch = {"spec": {"template": {"spec": {"containers": [container]}}}}
    lab.api.must("PATCH", DEPLOYMENT, patch, STRATEGIC)
    lab.wait_settled()


def _tags(lab: Lab) -> set[str]:
    """Versions of kube-proxy and of all static pods except etcd."""
    pods = lab.api.get("/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane")["items"]
    found = {p["spec"]["containers"][0]["image"] for p in pods if p["metadata"]["labels"]["component"] != "etcd"}
    proxy = lab.api.get("/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy")
    found.add(proxy["spec"]["template"]["spec"]["containers"][0]["image"])
    return {image.rpartition(":")[2] for image in found}


def _versions_of_images(lab: Lab, node: str, name: str) -> set[str]:
    images = lab.run(node, "ctr --namespace k8s.io images ls -q").out.split()
    return {image.rpartition(":")[2] for image in images if f"/{name}:" in image}


class DiskUse:
    """What an upgrade occupies on cp1, in MiB, measured with du while the run is paused."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.rows: dict[str, list[int]] = {}

    def measure(self, when: str) -> int:
        # du fails for a directory that does not exist yet, and for a file that disappears
        sizes = (self.lab.run("cp1", f"du -sm {path}", check=False).out.split() for path in MEASURED.values())
        self.rows[when] = [int(words[0]) if words else 0 for words in sizes]
        return sum(self.rows[when])

    def __str__(self) -> str:
        rows = {"MiB on cp1": [*MEASURED, "total"]} | {when: [*row, sum(row)] for when, row in self.rows.items()}
        return "".join(f"{when:<32}{''.join(f'{cell:>9}' for cell in row)}\n" for when, row in rows.items())


def test_one_plan_upgrades_over_three_minors(cluster: Lab, tmp_path: Path) -> None:
    # the running kubelet is of a later source and would refuse the flag, so it is not restarted
    cluster.run("w1", f"""sed -i 's#^KUBELET_KUBEADM_ARGS="#&{FLAG}={IMAGE} #' {KUBEADM_FLAGS}""")
    assert FLAG in cluster.run("w1", f"cat {KUBEADM_FLAGS}").out
    cluster.run("cp1", f"mkdir -p {TMP}/{EARLIER_COPY}")
    operator = Operator(cluster, tmp_path / "state", traces=tmp_path / "traces.jsonl")
    disk, freed = DiskUse(cluster), []
    disk.measure("before the upgrade")

    chosen = operator.run("plan", "--to", TO, *WAIVER)
    for version in VIA:
        line = version.rpartition(".")[0]
        assert lines_with(chosen.stderr, "intermediate", version, line)
    named = [word for version in VIA for word in ("--via", version)]
    plan = operator.plan(tmp_path / "p.yaml", *named, *WAIVER, to=TO)
    # findings of the checks may have changed within a minute
    assert yaml.safe_load(plan.read_text())["hops"] == yaml.safe_load(chosen.stdout)["hops"] != []
    assert plan.read_text().count("do: clean-kubelet-flags") == 1

    before_clean_up = {
        hop["to"]: f"{hop['to']}/{hop['stages'][-2]['stage']}" for hop in yaml.safe_load(plan.read_text())["hops"]
    }

    def clean_up(who: Operator, version: str) -> str:
        """Continue a run that is paused before this hop's cleanup, and stop after that."""
        before = disk.measure(f"{version}, before its cleanup")
        pause = () if version == TO else ("--pause-after", f"{version}/clean-up")
        output = who.run("apply", str(plan), "--yes", *pause, code=8 if pause else 0).stderr
        freed.append(before - disk.measure(f"{version}, after its cleanup"))
        assert lines_with(output, "cp1", "freed", TMP)
        return output

    # the run is stopped after the first hop's kubelets, and the lab is kept
    operator.run("apply", str(plan), "--yes", "--pause-after", before_clean_up[VIA[0]], code=8)
    assert node_states(cluster) == {"cp1": (VIA[0], "True", False), "w1": (FROM, "True", False)}
    assert _tags(cluster) == {VIA[0]}
    assert FLAG in cluster.run("w1", f"cat {KUBEADM_FLAGS}").out
    clean_up(operator, VIA[0])

    # in the second hop the client is killed while cp1 is being replaced, and another operator goes on
    assert f"{REPLACE}.sh {VIA[1]}" in kill_in_restart(cluster, operator.start("apply", str(plan), "--yes"))
    successor = Operator(cluster, tmp_path / "successor", traces=tmp_path / "traces.jsonl")
    locked = successor.run("apply", str(plan), "--yes", code=7).stderr
    successor.run(
        "apply", str(plan), "--yes", "--take-over", holder(locked), "--pause-after", before_clean_up[VIA[1]], code=8
    )
    clean_up(successor, VIA[1])
    successor.run("apply", str(plan), "--yes", "--pause-after", before_clean_up[TO], code=8)
    finished = clean_up(successor, TO)
    sys.stdout.write(f"{disk}freed by the cleanups: {' + '.join(map(str, freed))} = {sum(freed)} MiB\n")
    assert f"is at {TO}" in finished

    assert node_states(cluster) == {node.name: (TO, "True", False) for node in cluster.nodes}
    assert _tags(cluster) == {TO}
    lines = [version.rpartition(".")[0] for version in (FROM, *VIA, TO)]
    for node in cluster.nodes:
        assert FLAG not in cluster.run(node.name, f"cat {KUBEADM_FLAGS}").out
        assert FLAG not in cluster.run(node.name, RUNNING).out
        source = cluster.run(node.name, SOURCE).out
        assert [line for line in lines if line in source] == [lines[-1]]
        # kubeadm runs once per hop on control planes; on workers it runs on a copy, and leaves nothing
        runs = "3" if node.name.startswith("cp") else "0"
        assert cluster.run(node.name, KUBEADM_RUNS, check=False).out.strip() == runs
    saved = cluster.run("cp1", "ls /var/backups/upgrade-cp").out.split()
    assert sorted(folder.partition("-")[2] for folder in saved) == [*VIA, TO]
    keep(tmp_path / "traces.jsonl", "three-minors")

    assert [name for name in cluster.run("cp1", f"ls {TMP}").out.split() if "-backup-" in name] == [EARLIER_COPY]
    for node, name in (("cp1", "kube-apiserver"), ("cp1", "kube-proxy"), ("w1", "kube-proxy")):
        assert _versions_of_images(cluster, node, name) == {VIA[1], TO}, node
    assert min(freed) > 0


def test_a_rollback_needs_no_registry_after_the_cleanup(cluster: Lab, tmp_path: Path) -> None:
    assert _tags(cluster) == {TO}
    operator, plan = Operator(cluster, tmp_path / "state"), tmp_path / "rollback.yaml"
    with service_stopped(cluster, services.REGISTRY):
        sys.stdout.write("The registry is stopped.\n")
        plan.write_text(operator.run("rollback", *WAIVER).stdout)
        operator.run("apply", str(plan), "--yes")
        assert node_states(cluster) == {node.name: (VIA[1], "True", False) for node in cluster.nodes}
        assert _tags(cluster) == {VIA[1]}
