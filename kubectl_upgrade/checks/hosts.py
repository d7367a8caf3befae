"""Checks of the nodes' machines: swap, clock, disks, services and kernel."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, systems
from kubectl_upgrade.checks.cgroup_advice import cgroup_advice
from kubectl_upgrade.checks.kubelets import next_setting
from kubectl_upgrade.model.clocks import TOKEN_SECONDS, ClockOffset, agreed_offset, skew
from kubectl_upgrade.model.etcd import Etcd
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.kubelet_config import CONFIG_MAP, KubeletConfig
from kubectl_upgrade.model.nodes import NodeObject
from kubectl_upgrade.model.system import BACKUPS_FOLDER, KUBEADM_FOLDER, PACKAGES_FOLDER, FreeSpace, Host, System
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import KUBELET_MAY_LAG
from kubectl_upgrade.rules import rules_between, rules_for
from kubectl_upgrade.rules.rule_types import KernelRule


@Check(levels=(Level.BLOCKER,), reads=("fail_swap_on", "nodes"), on_nodes=("host", "kubelet_config", "system"))
def swap(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No node has swap enabled unless its kubelet is configured to allow it.

    A kubelet does not start if swap is enabled and failSwapOn is true, which is the default
    (https://kubernetes.io/docs/reference/config-api/kubelet-config.v1beta1/). If swap was enabled while the kubelet was
    running, the problem only appears when the upgrade restarts it. The same happens if `failSwapOn: false` is set only
    in the node's own /var/lib/kubelet/config.yaml, because kubeadm overwrites that file from the ConfigMap
    kubelet-config.
    """
    for node, host, system in systems(facts):
        setting = next_setting(host, context, "failSwapOn", facts.fail_swap_on)
        if system.swaps and setting.value != "false":
            config = host.kubelet_config
            if setting.source == CONFIG_MAP and isinstance(config, KubeletConfig) and _allows_swap(config):
                why = f"`failSwapOn: false` is only in {config.path}, which kubeadm overwrites"
            else:
                why = "the kubelet does not start with swap (failSwapOn)"
            yield Finding(
                Level.BLOCKER,
                f"swap is on ({', '.join(system.swaps)}): {why}",
                node.name,
                f"run `swapoff -a` on the node and remove swap from /etc/fstab, or set failSwapOn to false in "
                f"{setting.source}",
            )


def _allows_swap(config: KubeletConfig) -> bool:
    return config.values.get("failSwapOn") == "false"


# etcd logs a warning from this clock difference on (server/etcdserver/api/rafthttp/probing_status.go)
_ETCD_SECONDS = 1
# kubeadm and kube-controller-manager backdate certificates by this much (kubeadm's CertificateBackdate)
_CERTIFICATE_SECONDS = 300


@Check(levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("nodes",), on_nodes=("host", "system"))
def clock_skew(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """The clocks of all nodes are synchronized.

    Without time synchronization a node's clock drifts. Eventually API servers reject each other's tokens, and a
    certificate that kubeadm has just renewed is not yet valid on the next node. Differences smaller than the round-trip
    time of the probe cannot be measured and are not reported.
    """
    clocks = {
        node.name: (ClockOffset(system.clock - host.asked[1], system.clock - host.asked[0]), node.control_plane)
        for node, host, system in systems(facts)
        if not isinstance(host.asked, Unknown)
    }
    control_plane_clocks = [clock for clock, control_plane in clocks.values() if control_plane]
    if not control_plane_clocks:
        return
    common = agreed_offset(control_plane_clocks)
    for name, (clock, control_plane) in clocks.items():
        yield from _wrong_clock(name, skew(clock, common), control_plane=control_plane)
    here = skew(common, ClockOffset(0, 0))
    if abs(here) >= TOKEN_SECONDS:
        message = f"this machine's clock is {abs(here):.0f} s {_direction(-here)} the control planes"
        yield Finding(Level.INFO, f"{message}, so the times in this run's reports will be off by that much")


def _wrong_clock(name: str, seconds: float, *, control_plane: bool) -> Iterator[Finding]:
    # workers run no etcd or API server, so only certificates matter there
    warn, block = (_ETCD_SECONDS, TOKEN_SECONDS) if control_plane else (TOKEN_SECONDS, _CERTIFICATE_SECONDS)
    if abs(seconds) >= warn:
        yield Finding(
            Level.BLOCKER if abs(seconds) >= block else Level.WARN,
            f"the node's clock is at least {abs(seconds):.1f} s {_direction(seconds)} most control planes",
            name,
            "synchronize the clock with chrony or systemd-timesyncd; `timedatectl` shows the status",
        )


def _direction(seconds: float) -> str:
    return "ahead of" if seconds > 0 else "behind"


# Low estimates in MiB. The steps measure the exact space that they need before they start.
# kubeadm, kubelet, kubectl as packages (60), two of them unpacked (140)
_PACKAGES = 200
# dpkg writes the new binary before it deletes the old one
_PROGRAMS = 80
# images, compressed and unpacked: API server, controller manager, scheduler, etcd, CoreDNS; on a worker kube-proxy
_IMAGES_OF_CONTROL_PLANE = 450
_IMAGES_OF_WORKER = 80
# a backup also contains etcd's write-ahead log and /etc/kubernetes
_BACKUP_MARGIN = 64
_MIB = 1 << 20


@Check(
    levels=(Level.BLOCKER, Level.WARN), reads=("kubeadm_config", "nodes"), on_nodes=("host", "etcd", "images", "system")
)
def disk_room(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every node has enough free disk space for the upgrade.

    If a disk fills up while etcd's data is copied, etcd stops. On the file systems of its own directory and of the
    images, the kubelet acts earlier, at its eviction threshold: by default, when 15% of a single disk are left. It
    deletes unused images, and then evicts pods regardless of their PodDisruptionBudgets. Crossing the threshold blocks
    a new upgrade plan if deleting those images would not be enough, and is otherwise a warning. Each download, backup
    and trial measures again. Later hops reuse the space that the step clean-up frees.
    """
    hops = max(1, context.target.minors_above(facts.kubeadm_config.kubernetes_version))
    # kubeadm copies etcd's data before each change of its version
    copies = 1 if context.cleans_up else hops + sum(isinstance(tag, str) for tag in context.etcd_tags.values())
    for node, host, system in systems(facts):
        if not system.free_space:
            yield Finding(Level.WARN, "could not determine the free disk space: df did not respond", node.name)
        peak = _Peak(images=_image_sets(node, host, hops, context), backups=hops, kubeadm_copies=copies)
        yield from _full_disks(node, host, system, peak, context)


class _Peak(NamedTuple):
    """How many of each a node holds at most, in addition to what it has now."""

    images: int
    backups: int
    kubeadm_copies: int


def _image_sets(node: NodeObject, host: HostFacts, hops: int, context: CheckContext) -> int:
    """Without a cleanup every version stays, because kubelets delete old images only when the disk is nearly full."""
    if not node.control_plane:
        # a kubelet may be three minor versions behind, so workers are upgraded only in every third hop
        return -(-hops // KUBELET_MAY_LAG)
    # only `plan` asks the registries; other runtimes than containerd may lack a tool that removes images
    can_pull_again = isinstance(host.images, Unknown) or all(image.there for image in host.images.values())
    if context.cleans_up and can_pull_again and node.runtime.startswith("containerd"):
        # a hop adds its images to those of the running and the previous version, which have replaced the first
        return min(hops, 2)
    return hops


def _full_disks(
    node: NodeObject, host: HostFacts, system: System, peak: _Peak, context: CheckContext
) -> Iterator[Finding]:
    free: dict[str, FreeSpace] = {}
    wanted = defaultdict[str, dict[str, int]](dict)
    for room in system.free_space:
        free[room.mount] = room
        ours = {PACKAGES_FOLDER: _PACKAGES, **dict.fromkeys(system.programs, _PROGRAMS)}.get(room.folder)
        needs = {"packages": ours} if ours else _needs(room.folder, node, host, peak)
        for what, mib in needs.items():
            wanted[room.mount][what] = wanted[room.mount].get(what, 0) + mib
    for mount, needs in wanted.items():
        space, needed = free[mount], sum(needs.values())
        if space.mib - needed >= space.threshold_mib:
            continue
        parts = ", ".join(f"{what} {mib}" for what, mib in needs.items())
        level = Level.BLOCKER
        message = f"the file system {mount} has {space.mib} MiB free, but the upgrade needs {needed} MiB ({parts})"
        if space.mib >= needed:
            level, outcome = _disk_pressure(space, needed, context)
            message += f" above the kubelet's eviction threshold of {space.threshold_mib} MiB: {outcome}"
        yield Finding(
            level,
            message,
            node.name,
            "free up space on the node: delete unused container images, logs, and old backups made by kubeadm "
            "(/etc/kubernetes/tmp) or by this tool (`kubectl upgrade-cp backups prune`)",
        )


def _disk_pressure(space: FreeSpace, needed: int, context: CheckContext) -> tuple[Level, str]:
    """What follows when the upgrade crosses the eviction threshold."""
    unused = space.unused_images_mib
    if unused is None:
        return Level.WARN, "the kubelet may evict pods; the container runtime did not list its unused images"
    if space.mib + unused - needed >= space.threshold_mib:
        return Level.WARN, f"the kubelet may report DiskPressure and delete {unused} MiB of unused images"
    # The estimate is too high for maintenance, and for a plan whose downloads `prepare` has already made.
    blocks = context.planning and not context.same_version and not context.rollback
    return Level.BLOCKER if blocks else Level.WARN, f"the kubelet may evict pods; unused images take only {unused} MiB"


def _needs(folder: str, node: NodeObject, host: HostFacts, peak: _Peak) -> dict[str, int]:
    if folder not in {KUBEADM_FOLDER, BACKUPS_FOLDER}:
        return {"images": peak.images * (_IMAGES_OF_CONTROL_PLANE if node.control_plane else _IMAGES_OF_WORKER)}
    if not isinstance(host.etcd, Etcd):
        return {}  # etcd is external, or node-answers reports that it does not answer
    database = -(-host.etcd.db_size // _MIB)
    if folder == BACKUPS_FOLDER:
        return {"copies of etcd": peak.backups * (database + _BACKUP_MARGIN)}
    return {"copies of etcd": peak.kubeadm_copies * database}


_KUBELET = "kubelet.service"
_RUNTIMES = frozenset({"containerd.service", "crio.service", "docker.service", "cri-docker.service"})


@Check(levels=(Level.WARN, Level.INFO), reads=("nodes",), on_nodes=("host", "system"))
def failed_units(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """No systemd unit of a container runtime or package manager has failed.

    Containers keep running after their container runtime has died, but new ones cannot start, so kubeadm would stop
    etcd and then time out waiting for the new one. A failed apt timer suggests that the package repository has recently
    been unreachable.
    """
    for node, _host, system in systems(facts):
        for unit in system.failed_units:
            if unit == _KUBELET:
                continue  # kubelet-steady reports it
            yield Finding(
                # the node may use another runtime
                Level.WARN if unit in _RUNTIMES else Level.INFO,
                f"{unit} has failed",
                node.name,
                f"run `systemctl status {unit}` on {node.name}; if the unit is not needed, run `systemctl "
                f"reset-failed {unit}`",
            )


@Check(
    levels=(Level.BLOCKER,),
    reads=("fail_cgroup_v1",),
    on_nodes=("host", "kubelet_config"),
    kubeadm_errors=("SystemVerification",),
    blocks_only_before_start=False,
    partly_mandatory=True,
)
def cgroup_v1(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No node uses cgroup v1 if the target version refuses it by default.

    Since 1.35 the kubelet does not start on cgroup v1 by default, and kubeadm's SystemVerification check fails there
    (https://github.com/kubernetes/kubernetes/pull/134298). `failCgroupV1: false` lets the kubelet start, and waiving
    this check lets kubeadm continue. You need both: a script that only ignores kubeadm's error leaves the node without
    a running kubelet.
    """
    rules = rules_for(context.target)
    if rules is None or rules.cgroup_v1 != "refused":
        return
    for name, host in facts.hosts.items():
        if isinstance(host, Unknown) or not isinstance(host.host, Host) or host.host.cgroup != "v1":
            continue
        setting = next_setting(host, context, "failCgroupV1", facts.fail_cgroup_v1)
        starts = setting.value == "false"
        advice = cgroup_advice(host.host.cgroup_v1)
        if starts:
            fix = f"{advice}, or waive this check: failCgroupV1 is already false in {setting.source}"
        else:
            fix = f"{advice}, or set failCgroupV1 to false in {setting.source} and waive this check"
        message = f"runs on cgroup v1, which kubelet {context.target.line} refuses"
        yield Finding(Level.BLOCKER, message, name, fix, waivable=starts)


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("kubeadm_config", "nodes"), kubeadm_errors=("SystemVerification",))
def kernel(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every node's kernel passes kubeadm's SystemVerification.

    Since 1.33, kubeadm also checks the kernel before each upgrade. kubeadm 1.33 rejects kernels older than 4.19
    (https://github.com/kubernetes/kubernetes/pull/129401), such as that of RHEL 8, after the upgrade has already
    started. Since 1.34 it only warns (https://github.com/kubernetes/kubernetes/pull/131919).
    """
    current = facts.kubeadm_config.kubernetes_version
    rules = [found for found in rules_between(current, context.target) or (rules_for(context.target),) if found]
    strict = [(found.minor, found.kernel) for found in rules if found.kernel and found.kernel.kubeadm == "refuses"]
    # every minor version repeats the warning, so report only the last one
    lenient = [(found.minor, found.kernel) for found in rules if found.kernel and found.kernel.kubeadm == "warns"][-1:]
    if not strict and not lenient:
        return
    for kernel, names in _kernels(facts).items():
        yield from _old_kernel(kernel, names, strict + lenient)


def _kernels(facts: Facts) -> Mapping[str, list[str]]:
    found: dict[str, list[str]] = {}
    for node in facts.linux:
        found.setdefault(node.kernel, []).append(node.name)
    return found


def _old_kernel(kernel: str, names: Sequence[str], rules: Sequence[tuple[str, KernelRule]]) -> Iterator[Finding]:
    match = re.match(r"([0-9]+)\.([0-9]+)", kernel)
    node = names[0] if len(names) == 1 else None
    where = "" if node else f" on {some_of(names)}"
    if match is None:
        yield Finding(Level.WARN, f"could not parse the kernel version{where}: the Node reports {kernel!r}", node)
        return
    for minor, rule in rules:
        if not rule.accepts(int(match[1]), int(match[2])):
            refused = rule.kubeadm == "refuses"
            reaction = f"kubeadm {minor} {'rejects' if refused else 'warns about'} it (SystemVerification)"
            message = f"kernel {kernel}{where} is older than {rule.minimum}: {reaction}"
            fix = f"upgrade the kernel{', or waive this check' if refused else ''}; {rule.source}"
            yield Finding(Level.BLOCKER if refused else Level.WARN, message, node, fix)
            return
