"""New settings and certificates on a real cluster of 3 control planes and a worker, without an upgrade."""

import json
import re
import sys
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.support.actions import edit_config_map
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.operator import TO, WAIVER, Operator
from tests.lab.lab import Lab
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "New settings and certificates are applied without an upgrade.",
    "nodes": ["3+1"],
    "versions": "v1.37",
}

CONTROL_PLANES = ("cp1", "cp2", "cp3")
STARTED = "ps --no-headers -o comm,lstart -C etcd,kube-apiserver,kube-controller-manager,kube-scheduler,kubelet | sort"
NAMES = "openssl x509 -noout -ext subjectAltName -in /etc/kubernetes/pki/apiserver.crt"
ENDS = r"""
for file in /etc/kubernetes/pki/*.crt /etc/kubernetes/pki/etcd/*.crt; do
    case $file in */*ca.crt) ;; *) echo "$file $(openssl x509 -noout -enddate -in "$file" | cut -d = -f 2)" ;; esac
done
for file in admin super-admin controller-manager scheduler; do
    conf=/etc/kubernetes/$file.conf
    [ ! -e $conf ] || echo "$conf $(sed -n 's/.*client-certificate-data: //p' $conf | base64 -d |
        openssl x509 -noout -enddate | cut -d = -f 2)"
done
"""


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    with new_cluster("new settings and certificates", 3, 1, version=Version.parse(TO), also=()) as lab:
        yield lab


def set_argument(lab: Lab, name: str, value: str | None) -> None:
    """Give API servers an argument in kubeadm-config, or take it out."""

    def change(configuration: Any) -> None:
        section = configuration["apiServer"]
        others = [one for one in section.get("extraArgs") or [] if one["name"] != name]
        section["extraArgs"] = [*others, *([{"name": name, "value": value}] if value is not None else [])]

    edit_config_map(lab, "kubeadm-config", "ClusterConfiguration", change)


def planned(operator: Operator, file: Path, *flags: str, code: int = 0) -> str:
    """Plan without an upgrade. Returns what the command tells."""
    return operator.run("plan", *flags, *WAIVER, "-o", str(file), code=code).stderr


def test_new_settings_reach_every_node_although_the_client_dies(cluster: Lab, tmp_path: Path) -> None:
    operator, plan = Operator(cluster, tmp_path / "state"), tmp_path / "p.yaml"
    assert lines_with(planned(operator, plan, "--reconfigure"), "already match", "kubeadm-config", "kubelet-config")
    set_argument(cluster, "event-ttl", "2h")
    edit_config_map(
        cluster,
        "kubeadm-config",
        "ClusterConfiguration",
        lambda found: found["apiServer"].setdefault("certSANs", []).append("api.example.org"),
    )
    edit_config_map(cluster, "kubelet-config", "kubelet", lambda found: found.update(maxPods=123))
    told = planned(operator, plan, "--reconfigure")
    for line in ("+ --event-ttl: 2h", "+ maxPods: 123", "+ api.example.org"):
        assert line in told

    apply = operator.start("apply", str(plan), "--yes")
    cluster.run("cp2", "until [ -e /var/lib/upgrade-cp/keep-*/exchange/open ]; do sleep 0.1; done", limit=900)
    apply.kill()
    apply.communicate()
    operator.run("apply", str(plan), "--yes")

    for name in CONTROL_PLANES:
        assert "--event-ttl=2h" in cluster.run(name, "tr '\\0' ' ' </proc/$(pgrep -xo kube-apiserver)/cmdline").out
        assert "DNS:api.example.org" in cluster.run(name, NAMES).out
    nodes = cluster.api.get("/api/v1/nodes")["items"]
    found = {node["metadata"]["name"]: node["status"]["capacity"]["pods"] for node in nodes}
    assert found == dict.fromkeys((*CONTROL_PLANES, "w1"), "123")
    assert lines_with(operator.run("report").stdout, "names added", "cp1, cp2, cp3", "api.example.org")
    assert lines_with(planned(operator, plan, "--reconfigure"), "already match", "kubeadm-config", "kubelet-config")


def test_a_wrong_argument_stops_in_the_trial(cluster: Lab, tmp_path: Path) -> None:
    operator, plan = Operator(cluster, tmp_path / "state"), tmp_path / "p.yaml"
    set_argument(cluster, "nonsense", "1")
    planned(operator, plan, "--reconfigure")
    before = {name: cluster.run(name, STARTED).out for name in CONTROL_PLANES}
    failed = operator.run("apply", str(plan), "--yes", code=5).stderr
    operator.run("abort")
    set_argument(cluster, "nonsense", None)
    assert "unknown flag: --nonsense" in failed
    assert {name: cluster.run(name, STARTED).out for name in CONTROL_PLANES} == before


def test_ranges_of_addresses_are_refused(cluster: Lab, tmp_path: Path) -> None:
    def change(subnet: str) -> str:
        former = ""

        def enter(configuration: Any) -> None:
            nonlocal former
            former = configuration["networking"]["serviceSubnet"]
            configuration["networking"]["serviceSubnet"] = subnet

        edit_config_map(cluster, "kubeadm-config", "ClusterConfiguration", enter)
        return former

    former = change("10.112.0.0/12")
    told = planned(Operator(cluster, tmp_path / "state"), tmp_path / "p.yaml", "--reconfigure", code=4)
    change(former)
    assert lines_with(told, "--service-cluster-ip-range", "cannot", former, "10.112.0.0/12"), told


def ends(lab: Lab, name: str) -> dict[str, datetime]:
    """When each certificate of a control plane ends."""
    found = re.findall(r"^(\S+) (.*) GMT$", lab.run(name, ENDS).out, re.MULTILINE)
    return {file: datetime.strptime(date, "%b %d %H:%M:%S %Y") for file, date in found}  # noqa: DTZ007 - all are UTC


def test_all_certificates_are_renewed(cluster: Lab, tmp_path: Path) -> None:
    operator, plan = Operator(cluster, tmp_path / "state"), tmp_path / "p.yaml"
    before = {name: ends(cluster, name) for name in CONTROL_PLANES}
    worker = cluster.run("w1", "ps --no-headers -o lstart -C kubelet").out
    assert "this plan renews" in planned(operator, plan, "--renew-certificates")
    operator.run("apply", str(plan), "--yes")
    reported = {node["node"]: node for node in json.loads(operator.run("report", "-o", "json").stdout)["certificates"]}
    for name in CONTROL_PLANES:
        after = ends(cluster, name)
        assert {end.isoformat() for end in after.values()} == {each["after"][:19] for each in reported[name]["renewed"]}
        assert after.keys() == before[name].keys()
        for file, end in after.items():
            assert end > before[name][file], f"{name}: {file}"
            sys.stdout.write(f"{name}: {file} ends {end}, before: {before[name][file]}\n")
    assert cluster.run("w1", "ps --no-headers -o lstart -C kubelet").out == worker
