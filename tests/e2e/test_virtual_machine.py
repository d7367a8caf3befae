"""Upgrades a worker that is a virtual machine, with cgroup v2, a kernel of its own, and kube-proxy in IPVS mode.

kubeadm and the plugin see a cluster in IPVS mode, but only the worker runs it. The control plane node is a container,
whose kube-proxy stays in iptables mode; support/ipvs.py explains how.
"""

from pathlib import Path

import pytest
from ruamel.yaml import YAML

from tests.e2e.support import ipvs
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator, stage
from tests.lab.lab import Lab
from tests.lab.maintenance import offer_kernel

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "A worker in a virtual machine is upgraded while its IPVS serves a Service without a failed request, and then "
        "reboots into a new kernel. kube-proxy's ConfigMap sets IPVS mode, but the control plane node stays with "
        "iptables."
    ),
    "nodes": ["1+1"],
    "versions": "v1.36 to v1.37",
    "has": ["Debian 12", "cgroup v2 on a worker", "IPVS", "iptables"],
    "alone": True,
}

KUBELET = "grep -hE '^(cgroupDriver|failCgroupV1):' /var/lib/kubelet/config.yaml && systemctl is-active kubelet"


@pytest.fixture(scope="module")
def lab():
    with new_cluster("a virtual machine", 1, 0, virtual_machines=1) as cluster:
        ipvs.switch_to_ipvs(cluster)
        ipvs.create_backend(cluster)
        ipvs.create_service(cluster, "web")
        yield cluster


def _info(lab: Lab) -> dict[str, str]:
    info: dict[str, str] = lab.api.get("/api/v1/nodes/m1")["status"]["nodeInfo"]
    return info


def test_a_worker_with_cgroup_v2_and_ipvs_needs_no_waiver_and_keeps_serving(lab: Lab, tmp_path: Path) -> None:
    ipvs.await_served_by_ipvs(lab, "web")
    assert ipvs.running_kube_proxy(lab) == ("ipvs", FROM)
    operator = Operator(lab, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER, "--waive", "kube-proxy-mode=cp1 stays in iptables mode")
    document = YAML(typ="safe").load(plan.read_text())
    waived = [(entry["check"], entry.get("node")) for entry in document["preflight"] if entry["result"] == "waived"]
    assert waived == [("kube-proxy-mode", "cp1"), ("cgroup-v1", "cp1")]
    assert "ignorePreflightErrors" not in str(stage(document, "workers"))
    assert "warn" in [entry["result"] for entry in document["preflight"] if entry["check"] == "kube-proxy-mode"]

    with ipvs.requests_through_m1(lab, "web") as requests:
        assert f"is at {TO}" in operator.run("apply", str(plan), "--yes").stderr
    assert _info(lab)["kubeletVersion"] == TO
    assert [one for one in operator.skipped() if one["step"] != "try-pod"] == []
    # kubeadm has applied the machine's patch again
    assert lab.run("m1", KUBELET).out.split("\n") == ["cgroupDriver: systemd", "failCgroupV1: true", "active", ""]
    assert requests["web"].sent > 100
    assert requests["web"].failures == []


def test_the_new_kube_proxy_programs_ipvs(lab: Lab) -> None:
    assert ipvs.running_kube_proxy(lab) == ("ipvs", TO)
    ipvs.await_served_by_ipvs(lab, "web")
    # the kernel would keep the first Service's virtual servers even without a kube-proxy
    ipvs.create_service(lab, "later")
    ipvs.await_served_by_ipvs(lab, "later")


def test_it_gets_a_new_kernel(lab: Lab, tmp_path: Path) -> None:
    offer_kernel(lab, "m1")
    before = _info(lab)
    operator, plan = Operator(lab, tmp_path / "state"), tmp_path / "p.yaml"
    # cp1 is a container
    plan.write_text(operator.run("plan", "--os-updates", "--reboot", "needed", *WAIVER, *MOUNTED).stdout)
    operator.run("apply", str(plan), "--yes")
    after = _info(lab)
    assert after["bootID"] != before["bootID"]
    newest = lab.run("m1", "ls /boot/vmlinuz-* | sort --version-sort | tail -n 1").out.strip()
    assert newest == f"/boot/vmlinuz-{after['kernelVersion']}" != f"/boot/vmlinuz-{before['kernelVersion']}"
    ipvs.await_served_by_ipvs(lab, "web")
