"""Follows the migration from IPVS in docs/guides/maintenance.md on a virtual machine. The tests run in order.

The control plane node is a container, whose kube-proxy stays in iptables mode; support/ipvs.py explains how.
"""

import shlex
from contextlib import chdir

import pytest
import yaml

from tests.e2e.support import ipvs
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.figures import show
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab import host, virtual_machine
from tests.lab.maintenance import booting_again
from tests.lab.until import until
from tests.support.guides import commands, fenced, section

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "With the commands of the IPVS guide, a worker switches to nftables and back, and a plan of reboots switches "
        "it to iptables. The edit alone switches nothing, and blocks an upgrade."
    ),
    "nodes": ["1+1"],
    "versions": "v1.36",
    "has": ["Debian 12", "cgroup v2 on a worker", "IPVS", "iptables", "nftables"],
    "alone": True,
}

MOUNTED_CONFIG = "/var/lib/kubelet/pods/*/volumes/kubernetes.io~configmap/kube-proxy/config.conf"


def step(number):
    return section("maintenance.md", f"{number}.", level=3)


class Reader:
    """Types the guide's commands, with m1 as its worker."""

    def __init__(self, lab, directory):
        self.lab, self.directory = lab, directory
        self.operator = Operator(lab, directory / "state")

    def shell(self, line, *, check=True):
        kubectl = shlex.join((str(self.lab.place.kubectl), "--kubeconfig", str(self.lab.kubeconfig)))
        ssh = shlex.join(self.lab.ssh.argv("m1"))
        script = f'kubectl() {{ {kubectl} "$@"; }}; ssh() {{ shift; command {ssh} "$@"; }}; {line.replace("w1", "m1")}'
        out = host.run(["bash", "-c", script], cwd=self.directory, limit=virtual_machine.LIMIT, check=check).out.strip()
        show(f"$ {line}\n{out}")
        return out

    def plugin(self, line, *flags):
        with chdir(self.directory):
            self.operator.run(*shlex.split(line)[2:], *flags)

    def switch_worker(self, mode):
        (drain, reboot), (*tests, uncordon) = commands(step(3)), commands(step(4))
        before = self._boot_id()
        self.shell(drain)
        self.shell(reboot, check=False)  # the reboot may close the connection first

        def unverified():
            if self._boot_id() == before:
                return "it has not rebooted"
            printed = [self.shell(line) for line in tests]
            return "" if printed == [mode, "1", "ok"] else str(printed)

        until(f"m1 in {mode} mode", virtual_machine.LIMIT, unverified, every=5)
        self.shell(uncordon)

    def _boot_id(self):
        return self.lab.api.get("/api/v1/nodes/m1")["status"]["nodeInfo"]["bootID"]


@pytest.fixture(scope="module")
def reader(tmp_path_factory):
    with new_cluster("the IPVS guide", 1, 0, virtual_machines=1) as lab:
        ipvs.create_backend(lab)
        ipvs.create_service(lab, "web")
        ipvs.switch_to_ipvs(lab)
        ipvs.await_served_by_ipvs(lab, "web")
        yield Reader(lab, tmp_path_factory.mktemp("ipvs"))


def test_the_edit_switches_nothing_and_blocks_an_upgrade(reader):
    (dry_run,), (save, _) = commands(step(1)), commands(step(2))
    reader.plugin(dry_run, *WAIVER, *MOUNTED)
    reader.shell(save)
    ipvs.configure(reader.lab, yaml.safe_load(fenced(step(2), "yaml")))
    edited = f"grep -q '^mode: nftables' {MOUNTED_CONFIG}"
    until("the edit to reach m1", virtual_machine.LIMIT, lambda: reader.lab.run("m1", edited).out, every=5)

    plan = yaml.safe_load(reader.operator.plan(reader.directory / "p.yaml", *WAIVER, code=4).read_text())
    blockers = [(entry["check"], entry.get("node")) for entry in plan["preflight"] if entry["result"] == "blocker"]
    assert ("kube-proxy-mode", "m1") in blockers
    assert ipvs.running_kube_proxy(reader.lab)[0] == "ipvs"


def test_the_first_worker_switches_to_nftables(reader):
    reader.switch_worker("nftables")
    ipvs.await_served_without_ipvs(reader.lab, "web")


def test_it_can_go_back(reader):
    saved = yaml.safe_load((reader.directory / "kube-proxy-before.yaml").read_text())
    ipvs.configure(reader.lab, yaml.safe_load(saved["data"]["config.conf"]))
    reader.switch_worker("ipvs")
    ipvs.await_served_by_ipvs(reader.lab, "web")


def test_a_plan_of_reboots_switches_it_to_iptables(reader):
    reader.lab.wait_settled()
    ipvs.configure(reader.lab, {"mode": "iptables"})
    plan, apply = commands(step(5))
    reader.plugin(plan, *WAIVER, *MOUNTED)
    with booting_again(reader.lab):
        reader.plugin(apply, "--yes")
    assert ipvs.running_kube_proxy(reader.lab)[0] == "iptables"
    ipvs.await_served_without_ipvs(reader.lab, "web")
