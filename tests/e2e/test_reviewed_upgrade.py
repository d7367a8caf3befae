"""An upgrade does what was reviewed: the pools of its policy file, and the differences that `prepare` has printed."""

import json
import re
import sys
import threading
import time
from collections import Counter
from contextlib import contextmanager, suppress
from dataclasses import dataclass

import pytest
import yaml

from tests.e2e.support.actions import CONFIG_MAPS
from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import Operator
from tests.lab import faults
from tests.lab.api import MERGE, Api
from tests.lab.errors import LabError
from tests.lab.lab import NODES
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "The pools of a policy file keep their order and limits, and the upgrade writes the differences that "
        "`prepare` has printed."
    ),
    "nodes": ["1+4"],
    "versions": "v1.33 to v1.34",
}

OLD, NEW = "v1.33.4", "v1.34.3"
TIERS = {"w1": "storage", "w2": "web", "w3": "batch", "w4": "batch"}
DRAIN_SECONDS, SOAK_SECONDS = 20, 90
POLICY = f"""\
apiVersion: upgrade-cp/v1
kind: UpgradePolicy
to: {NEW}
maxUnavailable: 1
pools:
- name: web
  selector: tier=web
- name: batch
  selector: tier=batch
  canary: 1
  soak: {SOAK_SECONDS}s
- name: storage
  selector: tier=storage
  drainTimeout: {DRAIN_SECONDS}s
  onDrainTimeout: skip-node
waivers:
- {{check: cgroup-v1, reason: the lab's machine has cgroup v1, until: 2999-12-31}}
- {{check: disruption-budgets, reason: a test blocks a drain on purpose, until: 2999-12-31}}
"""
PASSWORD = "correct-horse-battery"  # noqa: S105 - must not be printed
MANAGER = "/etc/kubernetes/manifests/kube-controller-manager.yaml"
CONFIG, FLAGS = "/var/lib/kubelet/config.yaml", "/var/lib/kubelet/kubeadm-flags.env"
FILES = f"/etc/kubernetes/manifests/*.yaml {CONFIG} {FLAGS} /var/lib/kubelet/instance-config.yaml"


def edit_by_hand(lab):
    """The variable is next to the image, so a difference has it as context."""
    lab.run(
        "cp1",
        rf"sed -e 's,^    image: ,    env:\n    - name: VAULT\n      value: {PASSWORD}\n&,' "
        rf"-e 's,^    - --leader-elect=true,&\n    - --terminated-pod-gc-threshold=77,' {MANAGER}"
        f" >/etc/kubernetes/edited && mv /etc/kubernetes/edited {MANAGER}"
        " && timeout 120 sh -c 'until pgrep -f \"^kube-controller.*threshold=77\"; do sleep 1; done'",
        limit=130,
    )
    lab.run("w1", f"echo 'maxPods: 77' >>{CONFIG} && systemctl restart kubelet")
    for node in lab.api.get(NODES)["items"]:
        address = next(one["address"] for one in node["status"]["addresses"] if one["type"] == "InternalIP")
        lab.run(node["metadata"]["name"], f"grep -q node-ip {FLAGS} || sed -i 's,\"$, --node-ip={address}\",' {FLAGS}")


def documents(lab):
    """(node, name) → the text of each file, and the data of each ConfigMap."""
    found = {}
    for node in lab.nodes:
        for path in lab.run(node.name, f"ls {FILES} 2>/dev/null", check=False).out.split():
            found[node.name, path] = lab.run(node.name, f"cat {path}").out
    for name in ("kubeadm-config", "kubelet-config", "kube-proxy", "coredns"):
        found["", f"ConfigMap {name}"] = lab.api.get(f"{CONFIG_MAPS}/{name}")["data"]
    return found


@contextmanager
def cordons(lab):
    """Poll the API, and collect for each worker when it was first and last seen cordoned."""
    seen, done, api, began = {}, threading.Event(), Api(lab.kubeconfig), time.monotonic()

    def poll():
        while not done.wait(0.5):
            with suppress(OSError, LabError):
                code, nodes = api.ask("GET", NODES)
                now = round(time.monotonic() - began, 1)
                for node in nodes["items"] if code == 200 else ():
                    name = node["metadata"]["name"]
                    if name in TIERS and node["spec"].get("unschedulable"):
                        seen[name] = (seen.get(name, (now,))[0], now)

    thread = threading.Thread(target=poll)
    thread.start()
    try:
        yield seen
    finally:
        done.set()
        thread.join()


@dataclass
class Upgrade:
    """What the operator was shown, and what happened in the cluster."""

    prepared: str
    differences: dict
    stopped: str
    cordoned: dict
    versions_when_stopped: dict
    report: dict
    before: dict
    after: dict
    addresses: dict
    saved: str
    """everything in the state directory"""


@pytest.fixture(scope="module")
def upgrade(tmp_path_factory):
    directory = tmp_path_factory.mktemp("reviewed")
    versions = {"version": Version.parse(OLD), "also": (Version.parse(NEW),)}
    with new_cluster("a reviewed upgrade", 1, len(TIERS), source=OWN_SOURCES, **versions) as lab:
        for name, tier in TIERS.items():
            lab.api.must("PATCH", f"{NODES}/{name}", {"metadata": {"labels": {"tier": tier}}}, MERGE)
        edit_by_hand(lab)
        lab.wait_settled()
        operator, policy, plan = Operator(lab, directory / "state"), directory / "upgrade.yaml", directory / "p.yaml"
        policy.write_text(POLICY)
        with faults.immovable_workload(lab, "w1"):
            plan.write_text(operator.run("plan", "-f", str(policy)).stdout)
            before = documents(lab)
            prepared = operator.run("prepare", str(plan), "-o", "json", "--verbose")
            with cordons(lab) as cordoned:
                stopped = operator.run("apply", str(plan), "--yes", "--verbose", code=5).stderr
            sys.stdout.write(f"seconds at which the API showed each worker as cordoned: {cordoned}\n")
            when_stopped = kubelet_versions(lab)
        operator.run("apply", str(plan), "--yes")
        found = Upgrade(
            prepared=prepared.stderr,
            differences=json.loads(prepared.stdout)["differences"],
            stopped=stopped,
            cordoned=cordoned,
            versions_when_stopped=when_stopped,
            report=json.loads(operator.run("report", "-o", "json").stdout),
            before=before,
            after=documents(lab),
            addresses={
                node["metadata"]["name"]: node["status"]["addresses"][0]["address"]
                for node in lab.api.get(NODES)["items"]
            },
            saved="".join(file.read_text(errors="replace") for file in operator.state.rglob("*") if file.is_file()),
        )
    (directory / "upgrade.txt").write_text(repr(found))
    return found


def test_pools_are_upgraded_in_the_order_of_the_file(upgrade):
    web, *batch, storage = (upgrade.cordoned[name] for name in ("w2", "w3", "w4", "w1"))
    assert web[1] < min(began for began, _ in batch)
    assert max(ended for _, ended in batch) < storage[0]


def test_a_pool_has_its_own_canary_and_soak(upgrade):
    canary, second = sorted((upgrade.cordoned["w3"], upgrade.cordoned["w4"]))
    assert second[0] - canary[1] > SOAK_SECONDS


def test_a_pool_has_its_own_drain_timeout(upgrade):
    began, ended = upgrade.cordoned["w1"]
    assert DRAIN_SECONDS - 3 < ended - began < 3 * DRAIN_SECONDS
    assert lines_with(upgrade.stopped, f"{DRAIN_SECONDS} s", "w1 drained")
    assert upgrade.versions_when_stopped == {"cp1": NEW, "w1": OLD, "w2": NEW, "w3": NEW, "w4": NEW}


def settings(name, content):
    """The lines of a document, without the product's code. Quotes and order are ignored."""
    if isinstance(content, dict):
        return sum((settings(key, text) for key, text in content.items()), Counter())
    if name == FLAGS:
        return Counter(re.findall(r'--[^\s"]+', content))
    if content and not name.startswith("Corefile"):
        content = yaml.safe_dump(yaml.safe_load(content), width=1000)
    return Counter(map(unquoted, content.splitlines()))


def unquoted(line):
    return re.sub("[\"']", "", line)


def test_the_upgrade_writes_exactly_the_printed_differences(upgrade):
    printed = {}
    for one in upgrade.differences["changed"]:
        assert "".join(f"    {line}\n" for line in one["lines"]) in upgrade.prepared
        for node in one["nodes"] or [""]:
            printed[node, one["name"]] = [
                line.replace("<address>", upgrade.addresses.get(node, "")) for line in one["lines"]
            ]
    assert upgrade.differences["omitted"] == []
    assert len(printed) > 3 * len(upgrade.addresses)
    for key in sorted({*upgrade.before, *upgrade.after, *printed}):
        expected = settings(key[1], upgrade.before.get(key, ""))
        expected.subtract(unquoted(line[2:]) for line in printed.get(key, ()) if line[0] == "-")
        expected.update(unquoted(line[2:]) for line in printed.get(key, ()) if line[0] == "+")
        assert expected == settings(key[1], upgrade.after[key]), key


def test_kept_settings_stay_and_their_secrets_are_hidden(upgrade):
    assert "maxPods: 77" in upgrade.after["w1", CONFIG]
    assert PASSWORD in upgrade.after["cp1", MANAGER]
    assert lines_with(upgrade.prepared, "w1", "kubelet/maxPods")
    assert "value: ***" in upgrade.prepared
    assert PASSWORD not in upgrade.prepared + upgrade.saved
    assert "Document: " not in upgrade.prepared + upgrade.saved


def test_addresses_do_not_split_nodes(upgrade):
    flags = [one["nodes"] for one in upgrade.differences["changed"] if one["name"] == FLAGS]
    assert flags == [["cp1", *TIERS]]


def test_the_report_has_the_differences_of_the_reused_trial(upgrade):
    assert lines_with(upgrade.stopped, "cp1", "same settings")
    assert upgrade.report["differences"] == upgrade.differences
