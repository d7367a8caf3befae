"""Checks of a plan that reboots nodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering, finding_on
from kubectl_upgrade.checks.kubelets import next_setting
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.nodes import NodeObject
from kubectl_upgrade.model.system import Reboot
from kubectl_upgrade.model.text import some_of


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("fail_swap_on", "nodes"),
    on_nodes=("host", "kubelet_config", "reboot"),
    only_reboots=True,
)
def survives_reboot(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every node comes back from a reboot as it is now.

    What somebody has set by hand is gone after a reboot: swap is on again and the kubelet does not start, etcd's disk
    is not mounted and its member is empty, or nobody has enabled the container runtime. The run would stop at the first
    such node, with its pods moved and the node down.
    """
    alike = defaultdict[tuple[Level, str, str], list[str]](list)
    for node, host in answering(facts):
        if isinstance(host.reboot, Reboot):
            for problem in _problems(node, host, host.reboot, facts, context):
                alike[problem].append(node.name)
    for (level, message, fix), names in alike.items():
        yield finding_on(names, level, message, fix)


def _problems(
    node: NodeObject, host: HostFacts, reboot: Reboot, facts: Facts, context: CheckContext
) -> Iterator[tuple[Level, str, str]]:
    """Level, message and fix of each problem."""
    for unit in reboot.off:
        yield Level.BLOCKER, f"{unit} does not start at boot", f"`systemctl enable {unit}` there"
    if reboot.swaps and next_setting(host, context, "failSwapOn", facts.fail_swap_on).value != "false":
        message = f"a reboot turns on swap ({some_of(reboot.swaps)}), and the kubelet does not start with that"
        yield Level.BLOCKER, message, "take it out of /etc/fstab, or `systemctl mask` its unit"
    for mount in reboot.by_hand:
        message = f"{mount} was mounted by hand, and is empty after a reboot"
        yield Level.BLOCKER, message, "add it to /etc/fstab, or write a mount unit for it"
    if reboot.relabels:
        message = "SELinux will label every file at the next boot (/.autorelabel): that takes up to some hours"
        yield Level.BLOCKER, message, "reboot that node by itself before the upgrade, or delete the file"
    if context.updates and reboot.boot_mib < reboot.kernel_mib:
        message = f"/boot has {reboot.boot_mib} MiB free, and one more kernel needs {reboot.kernel_mib}"
        yield (
            Level.BLOCKER,
            message,
            "remove old kernels there (apt-get autoremove --purge; dnf remove --oldinstallonly)",
        )
    for setting in reboot.unset:
        message = f"{setting} is in effect now, but is not set at boot: it is lost unless a service sets it again"
        fix = "set it in /etc/sysctl.d or /etc/modules-load.d; `systemd-analyze cat-config sysctl.d` lists the files"
        yield Level.WARN, message, f"{fix} in the order in which they are read, and the last value wins"
    if node.control_plane and node.internal_ip in reboot.dynamic:
        message = "its address is from DHCP: if it comes back with another one, its etcd and API server do not start"
        yield Level.WARN, message, "see that the DHCP server always gives it this address"
    for reason in reboot.reasons:
        yield Level.INFO, f"a reboot is needed already: {reason}", ""


_REBOOTERS: Mapping[str, str] = {
    "kured": "keep it away while the plan runs: `kubectl -n kube-system annotate ds kured --overwrite "
    """weave.works/kured-node-lock='{"nodeID":"manual"}'`; afterwards take the annotation away""",
    "update-agent": "stop Flatcar's update operator while the plan runs: scale its Deployment to 0",
    "locksmithd": "`systemctl stop locksmithd` there while the plan runs",
    "rebootmgrd": "`rebootmgrctl set-strategy off` there while the plan runs",
    "unattended-upgrades": 'set Unattended-Upgrade::Automatic-Reboot "false" in /etc/apt/apt.conf.d',
    "dnf-automatic": "set `reboot = never` in automatic.conf",
}


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("host", "reboot"), only_reboots=True)
def other_rebooters(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Nothing else reboots nodes while the plan does.

    kured, rebootmgr or unattended-upgrades reboots a node as soon as it finds a new kernel there: also the second
    control plane while the first one is down, and etcd loses its quorum.
    """
    where = defaultdict[str, list[str]](list)
    for node, host in answering(facts):
        for rebooter in host.reboot.rebooters if isinstance(host.reboot, Reboot) else ():
            where[rebooter].append(node.name)
    for rebooter, names in where.items():
        message = f"{rebooter} reboots this node by itself" if len(names) == 1 else f"{rebooter} reboots them by itself"
        yield finding_on(names, Level.BLOCKER, message, _REBOOTERS.get(rebooter, "stop it while the plan runs"))
