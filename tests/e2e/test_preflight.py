"""`check` on a real cluster reports every fault while it exists, and nothing else."""

from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.support.actions import CONFIG_MAPS
from tests.e2e.support.findings import TRUE_OF_THE_LAB, Found, findings, young_kubelets
from tests.e2e.support.operator import TO
from tests.lab import debs
from tests.lab.api import MERGE
from tests.lab.debs import KEYRING
from tests.lab.lab import Lab
from tests.lab.place import Place
from tests.lab.until import until
from tests.lab.versions import Version

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "`check` reports each real fault while it exists, and nothing else.",
    "nodes": ["3+3"],
    "versions": "v1.36",
    "has": ["containerd 2", "flannel"],
}

NODE = "/api/v1/nodes/{}"
SERVICE = {"namespace": "default", "name": "nobody", "path": "/"}
WEBHOOK = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
BUDGETS = "/apis/policy/v1/namespaces/kube-system/poddisruptionbudgets"
PODS = "/api/v1/namespaces/default/pods"
KUBEADMS = {"name": "faulty", "namespace": "kube-system"}


@dataclass(frozen=True)
class NodeFault:
    """A fault that shell commands cause and repair on a node."""

    node: str
    cause: str
    mend: str

    def cause_fault(self, lab: Lab) -> None:
        lab.run(self.node, self.cause)

    def revert(self, lab: Lab) -> None:
        lab.run(self.node, self.mend)


@dataclass(frozen=True)
class AddedObject:
    """An additional object in the cluster."""

    collection: str
    body: dict[str, Any]

    def cause_fault(self, lab: Lab) -> None:
        lab.api.must("POST", self.collection, self.body)

    def revert(self, lab: Lab) -> None:
        name = self.body["metadata"]["name"]
        lab.api.must("DELETE", f"{self.collection}/{name}", {"gracePeriodSeconds": 0})


@dataclass(frozen=True)
class PatchedObject:
    """An object changed by a merge patch, which another patch reverts."""

    path: str
    change: dict[str, Any]
    back: dict[str, Any]

    def cause_fault(self, lab: Lab) -> None:
        lab.api.must("PATCH", self.path, self.change, MERGE)

    def revert(self, lab: Lab) -> None:
        lab.api.must("PATCH", self.path, self.back, MERGE)


@dataclass(frozen=True)
class EditedConfigMap:
    """An edited text in a ConfigMap of kube-system."""

    name: str
    key: str
    edit: Callable[[str], str]
    undo: Callable[[str], str]

    def cause_fault(self, lab: Lab) -> None:
        assert self._write(lab, self.edit), "the edit changes nothing"

    def revert(self, lab: Lab) -> None:
        self._write(lab, self.undo)

    def _write(self, lab: Lab, edit: Callable[[str], str]) -> bool:
        path = f"{CONFIG_MAPS}/{self.name}"
        text: str = lab.api.get(path)["data"][self.key]
        lab.api.must("PATCH", path, {"data": {self.key: edit(text)}}, MERGE)
        return edit(text) != text


@dataclass(frozen=True)
class MissingFile:
    """A file that is missing in the lab's registry or package repository."""

    where: Callable[[Place], Path]

    def cause_fault(self, lab: Lab) -> None:
        self.where(lab.place).rename(self._aside(lab))
        self._index(lab)

    def revert(self, lab: Lab) -> None:
        self._aside(lab).rename(self.where(lab.place))
        self._index(lab)

    def _aside(self, lab: Lab) -> Path:
        return lab.place.run / self.where(lab.place).name

    def _index(self, lab: Lab) -> None:
        """Write and sign the repository's index again."""
        nothing = lab.place.run / "nothing"
        nothing.mkdir(exist_ok=True)
        debs.publish(lab.place, Version.parse(TO), nothing)


type Fault = NodeFault | AddedObject | PatchedObject | EditedConfigMap | MissingFile


def _package(name: str, after: str) -> str:
    """Commands that build and install a small package on a node."""
    control = (
        f"Package: {name}\\nVersion: 1\\nArchitecture: all\\nMaintainer: nobody <n@example.org>\\nDescription: none\\n"
    )
    return (
        f"mkdir -p /root/{name}/DEBIAN && printf '{control}' >/root/{name}/DEBIAN/control && "
        f"printf '#!/bin/sh\\n{after}\\n' >/root/{name}/DEBIAN/postinst && chmod 755 /root/{name}/DEBIAN/postinst && "
        f"dpkg-deb --build /root/{name} /root/{name}.deb >/dev/null"
    )


def _line(text: str) -> tuple[Callable[[str], str], Callable[[str], str]]:
    return (lambda found: f"{found}{text}", lambda found: found.removesuffix(text))


FLAG = "--boot-id-file=/proc/sys/kernel/random/boot_id"
RUN = "0123456789abcdef0123456789abcdef"
MINOR = Version.parse(TO).minor_name
TAGS = "docker/registry/v2/repositories/kube-scheduler/_manifests/tags"
FAULTS: dict[str, tuple[Fault, Found]] = {
    "a removed feature gate": (
        EditedConfigMap("kubelet-config", "kubelet", *_line("featureGates:\n  SidecarContainers: false\n")),
        {("removed-feature-gates", "blocker", "")},
    ),
    "a file among the manifests": (
        NodeFault("cp1", "echo no pod >/etc/kubernetes/manifests/README", "rm /etc/kubernetes/manifests/README"),
        {("stray-manifests", "warn", "cp1")},
    ),
    "a cordoned node": (
        PatchedObject(NODE.format("w3"), {"spec": {"unschedulable": True}}, {"spec": {"unschedulable": None}}),
        {("cordoned-nodes", "info", "")},
    ),
    "a label of another tool": (
        PatchedObject(
            NODE.format("w2"),
            {"metadata": {"labels": {"kubeone.io/upgrade-in-process": ""}}},
            {"metadata": {"labels": {"kubeone.io/upgrade-in-process": None}}},
        ),
        {("no-upgrade-in-process", "blocker", "w2")},
    ),
    "a half-installed package": (
        NodeFault("w2", f"{_package('halfway', 'exit 0')} && dpkg --unpack /root/halfway.deb", "dpkg --purge halfway"),
        {("packages-sound", "blocker", "w2")},
    ),
    "a locked package manager": (
        NodeFault(
            "w3",
            f"{_package('sleeper', 'sleep 900')} && "
            "systemd-run --quiet --unit=sleeper dpkg --install /root/sleeper.deb && "
            "until pgrep -x sleep; do sleep 0.2; done",
            "systemctl stop sleeper; dpkg --purge sleeper",
        ),
        {("package-lock", "info", "w3"), ("packages-sound", "warn", "w3")},
    ),
    "another hostname": (NodeFault("w3", "hostname elsewhere", "hostname w3"), {("hostnames", "blocker", "w3")}),
    "the folder of an interrupted run": (
        NodeFault("w2", f"mkdir -p /var/lib/upgrade-cp/keep-{RUN}", "rm -r /var/lib/upgrade-cp"),
        {("leftovers", "info", "w2")},
    ),
    "a full disk": (
        NodeFault(
            "w3",
            "mkdir -p /var/lib/upgrade-cp && mount -t tmpfs -o size=20m none /var/lib/upgrade-cp",
            "umount /var/lib/upgrade-cp && rmdir /var/lib/upgrade-cp",
        ),
        {("disk-room", "blocker", "w3")},
    ),
    "a kubelet that is stopped": (
        NodeFault("w1", "systemctl stop kubelet", "systemctl start kubelet"),
        {("kubelet-steady", "blocker", "w1")},
    ),
    # reverted before the kubelet is started again, which would exit with this flag
    "a removed flag": (
        NodeFault(
            "w1",
            f"sed -i 's#^KUBELET_EXTRA_ARGS=#&{FLAG} #' /etc/default/kubelet",
            f"sed -i 's#{FLAG} ##' /etc/default/kubelet",
        ),
        {("removed-flags", "blocker", "w1")},
    ),
    "a budget that allows nothing": (
        AddedObject(
            BUDGETS,
            {
                "apiVersion": "policy/v1",
                "kind": "PodDisruptionBudget",
                "metadata": KUBEADMS,
                "spec": {"maxUnavailable": 0, "selector": {"matchLabels": {"k8s-app": "kube-dns"}}},
            },
        ),
        {("disruption-budgets", "blocker", "")},
    ),
    "a pod without a controller": (
        AddedObject(
            PODS,
            {
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": {"name": "faulty"},
                "spec": {"nodeName": "w2", "containers": [{"name": "pause", "image": "registry.k8s.io/pause:3.10.2"}]},
            },
        ),
        {("unmanaged-pods", "blocker", "")},
    ),
    "a webhook without a server": (
        AddedObject(
            WEBHOOK,
            {
                "apiVersion": "admissionregistration.k8s.io/v1",
                "kind": "ValidatingWebhookConfiguration",
                "metadata": {"name": "faulty"},
                "webhooks": [
                    {
                        "name": "faulty.example.org",
                        "clientConfig": {"service": SERVICE},
                        "rules": [
                            {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
                        ],
                        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}},
                        "sideEffects": "None",
                        "admissionReviewVersions": ["v1"],
                    }
                ],
            },
        ),
        {("webhooks", "blocker", "")},
    ),
    "an unknown plugin of CoreDNS": (
        EditedConfigMap(
            "coredns",
            "Corefile",
            lambda text: text.replace("errors\n", "errors\n    frobnicate\n", 1),
            lambda text: text.replace("    frobnicate\n", "", 1),
        ),
        {("coredns-migratable", "blocker", "")},
    ),
    "a package that was not published": (
        MissingFile(
            lambda place: place.www / f"core:/stable:/{MINOR}/deb/amd64/kubelet_{TO.removeprefix('v')}-1.1_amd64.deb"
        ),
        {("packages-offered", "blocker", "")},
    ),
    "a repository's key that is not there": (
        NodeFault("w2", f"mv /{KEYRING} /root/", f"mv /root/{KEYRING.rpartition('/')[2]} /{KEYRING}"),
        {("packages-offered", "blocker", "w2")},
    ),
    "an image that the registry lacks": (
        MissingFile(lambda place: place.registry / TAGS / TO),
        {("images-offered", "blocker", "")},
    ),
}


@pytest.fixture(scope="module")
def directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("preflight")


@pytest.fixture(scope="module")
def without_faults(lab: Lab, directory: Path) -> tuple[Found, dict[str, str]]:
    until("kubelets have run for a minute", 90, lambda: young_kubelets(lab))
    return findings(lab, directory, code=0)


def test_a_healthy_cluster_is_warned_only_about_its_etcd_patch(without_faults) -> None:
    found, texts = without_faults
    # kubeadm v1.36 installs etcd 3.6.8, and etcd's upgrade to 3.7 needs 3.6.11
    assert {(check, result) for check, result, _ in found if result != "info"} == {("etcd-minimum", "warn")}, texts
    # Flux and metrics-server have emptyDir volumes
    assert {check for check, result, _ in found if result == "info"} == TRUE_OF_THE_LAB | {"empty-dir"}, texts


def _silent(lab: Lab, name: str, since: str) -> str:
    """Wait until a kubelet that was down has reported again. Its Node stays Ready for a while, then is not."""
    conditions = lab.api.get(NODE.format(name))["status"]["conditions"]
    ready = next(condition for condition in conditions if condition["type"] == "Ready")
    reported = ready["status"] == "True" and ready["lastHeartbeatTime"] >= since
    return "" if reported else f"Ready is {ready['status']}, of {ready['lastHeartbeatTime']}"


def _remaining(lab: Lab, directory: Path, healthy: Found) -> str:
    """The findings, unless they are those of the healthy cluster. A kubelet's restart can cause some for a minute."""
    try:
        found, texts = findings(lab, directory, code=0)
    except AssertionError as blockers:
        return str(blockers)
    return "" if found == healthy else f"{found ^ healthy}: {texts}"


def test_each_fault_is_found_while_it_exists(lab: Lab, directory: Path, without_faults) -> None:
    """All faults exist at the same time. Each has exactly its own findings, which end with it."""
    healthy, _ = without_faults
    with ExitStack() as faults:  # every fault is reverted, even if another one fails
        for fault, _ in FAULTS.values():
            faults.callback(fault.revert, lab)
            fault.cause_fault(lab)
        found, texts = findings(lab, directory, code=4)
        mended = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"
    until("w1's kubelet to be heard of again", 180, lambda: _silent(lab, "w1", mended))
    lab.wait_settled()
    wanted = set[tuple[str, str, str]]().union(*(finds for _, finds in FAULTS.values()))
    assert (found - healthy - wanted, wanted - found) == (set(), set()), texts
    assert "/etc/default/kubelet" in texts["removed-flags"]
    assert "faulty.example.org" in texts["webhooks"]
    assert "kube-system/faulty" in texts["disruption-budgets"]
    assert f"registry.k8s.io/kube-scheduler:{TO}: " in texts["images-offered"]
    until("the findings to end with their faults", 120, lambda: _remaining(lab, directory, healthy))
