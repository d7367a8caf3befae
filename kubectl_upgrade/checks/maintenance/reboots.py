"""Checks of a plan that reboots nodes."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes, finding_on, merge_nodes
from kubectl_upgrade.checks.nodes.kubelets import next_setting
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.system import Reboot
from kubectl_upgrade.text.formatting import some_of


class _Problem(NamedTuple):
    level: Level
    message: str
    fix: str
    loss: str = ""
    """the manual setting that a reboot discards"""


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("fail_swap_on", "nodes"),
    on_nodes=("host", "kubelet_config", "reboot"),
    only_if=("reboots",),
)
@merge_nodes
def survives_reboot(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every node keeps its current configuration after a reboot.

    Changes that were not made persistent are lost in a reboot. Swap may be enabled again so that the kubelet does not
    start, etcd's disk may not be mounted so that its member has no data, or the container runtime may not be enabled.
    cloud-init may regenerate /etc/hosts without the name of the API endpoint, or the node may get another host name.
    A line in /etc/fstab without `nofail` whose disk is gone stops the boot.
    The run would stop at the first such node, leaving it drained and down. A waiver covers only the mounts and the
    entries in /etc/hosts that the plan lists.
    """
    for node, host in answering_nodes(facts):
        if isinstance(host.reboot, Reboot):
            for level, message, fix, loss in _problems(node, host, host.reboot, facts, context):
                losses = (f"{node.name}:{loss}",) if loss and level is Level.BLOCKER else ()
                yield Finding(level, message, node.name, fix, losses=losses)


@Check(levels=(Level.WARN,), reads=("client_node", "nodes"), only_if=("reboots",))
def client_survives_reboot(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """The plan does not reboot the machine on which you run it.

    That reboot ends `apply`. It is safe, but the node stays cordoned and the upgrade waits until you run `apply` again.
    """
    if any(node.name == facts.client_node for node in facts.nodes):
        yield Finding(
            Level.WARN,
            "this command runs on a node that the plan may reboot, which ends `apply` there",
            facts.client_node,
            "after the reboot, log in as the same user and run the same `apply` command to continue. Keep the plan "
            "outside /tmp, which a reboot may empty",
        )


def _problems(
    node: NodeObject, host: HostFacts, reboot: Reboot, facts: Facts, context: CheckContext
) -> Iterator[_Problem]:
    """What would be different after a reboot."""
    for unit in reboot.off:
        yield _Problem(Level.BLOCKER, f"{unit} does not start at boot", f"run `systemctl enable {unit}` on the node")
    if reboot.swaps and next_setting(host, context, "failSwapOn", facts.fail_swap_on).value != "false":
        yield _swap_problem(reboot)
    for mount in reboot.by_hand:
        message = f"the file system on {mount} will not be mounted after a reboot"
        yield _Problem(
            Level.BLOCKER,
            message,
            "list this device in /etc/fstab without noauto, or enable a mount unit for it",
            mount,
        )
    yield from _fstab_problems(reboot)
    if reboot.relabels:
        message = "SELinux will relabel all files at the next boot (/.autorelabel), which can take hours"
        yield _Problem(
            Level.BLOCKER, message, "reboot that node separately first; deleting the file leaves wrong labels"
        )
    if context.updates and reboot.boot_mib < reboot.kernel_mib:
        message = f"/boot has {reboot.boot_mib} MiB free, but another kernel needs {reboot.kernel_mib} MiB"
        yield _Problem(
            Level.BLOCKER,
            message,
            "remove old kernels from the node (apt-get autoremove --purge; dnf remove --oldinstallonly)",
        )
    for setting in reboot.unset:
        message = f"{setting} is in effect now, but is not set at boot: it is lost unless a service sets it again"
        fix = "set it in /etc/sysctl.d or /etc/modules-load.d; `systemd-analyze cat-config sysctl.d` lists the files"
        yield _Problem(Level.WARN, message, f"{fix} in the order in which they are read, and the last value wins")
    if node.control_plane and node.internal_ip in reboot.dynamic:
        message = (
            "the node gets its address from DHCP; if the address changes after a reboot, etcd and the API server do "
            "not start"
        )
        yield _Problem(Level.WARN, message, "reserve this address for the node on the DHCP server")
    yield from _name_problems(node, reboot)
    for reason in reboot.reasons:
        yield _Problem(Level.INFO, f"a reboot is already pending: {reason}", "")


def _fstab_problems(reboot: Reboot) -> Iterator[_Problem]:
    """A required mount that fails at boot leaves the node in emergency mode."""
    make_optional = "add the option nofail to its line in /etc/fstab, or remove that line"
    for disk in reboot.missing_disks:
        message = (
            f"/etc/fstab requires {disk}, which does not exist: the node would boot into emergency mode, without ssh"
        )
        yield _Problem(Level.BLOCKER, message, f"correct the device, {make_optional}")
    for mount in reboot.unmounted:
        message = f"/etc/fstab requires {mount}, which is not mounted now: if that fails at boot, ssh does not start"
        yield _Problem(Level.WARN, message, f"verify that you can mount it, {make_optional}")


def _swap_problem(reboot: Reboot) -> _Problem:
    enables = f"a reboot enables swap ({some_of(reboot.swaps)})"
    fix = "remove it from /etc/fstab, or `systemctl mask` its unit"
    if reboot.swapoff_files:
        message = f"{enables}, so the kubelet starts only once the swapoff in {reboot.swapoff_files[0]} has disabled it"
        return _Problem(Level.WARN, message, fix)
    return _Problem(Level.BLOCKER, f"{enables}, which keeps the kubelet from starting", fix)


_PURPOSES: Mapping[str, str] = {"api": "the API endpoint", "etcd": "the etcd endpoint", "registry": "the registry"}


def _name_problems(node: NodeObject, reboot: Reboot) -> Iterator[_Problem]:
    """Each change to the node's name, or to how it resolves names."""
    for lost in reboot.lost_names:
        dns = "resolves it to another address" if lost.in_dns else "does not resolve it"
        yield _Problem(
            Level.WARN if lost.in_dns or lost.purpose == "registry" else Level.BLOCKER,
            (
                f"cloud-init regenerates /etc/hosts at boot (manage_etc_hosts) without "
                f"{_PURPOSES.get(lost.purpose, 'the name')} {lost.name}, and DNS {dns}"
            ),
            "add the entry to the template in /etc/cloud/templates that the header of /etc/hosts names",
            f"/etc/hosts:{lost.name}",
        )
    if reboot.next_hostname not in {"", node.name}:
        yield _Problem(
            Level.WARN,
            (
                f"/etc/hostname contains {reboot.next_hostname}: unless a service sets the current host name again at "
                "boot, the kubelet will use another node name and be rejected"
            ),
            f"run `hostnamectl set-hostname {node.name}` on the node",
        )
    if reboot.lost_nameservers:
        yield _Problem(
            Level.WARN,
            f"NetworkManager regenerates /etc/resolv.conf at boot without {some_of(reboot.lost_nameservers)}",
            "add the nameservers to the connection: `nmcli connection modify NAME +ipv4.dns ADDRESS`",
        )


_REBOOTERS: Mapping[str, str] = {
    "kured": "lock kured while the plan runs, and remove the annotation afterwards: `kubectl -n kube-system annotate "
    """ds kured --overwrite weave.works/kured-node-lock='{"nodeID":"manual"}'`""",
    "update-agent": "stop Flatcar's update operator while the plan runs: scale its Deployment to 0",
    "locksmithd": "run `systemctl stop locksmithd` on the node until the plan has been applied",
    "rebootmgrd": "run `rebootmgrctl set-strategy off` on the node until the plan has been applied",
    "unattended-upgrades": 'set Unattended-Upgrade::Automatic-Reboot "false" in /etc/apt/apt.conf.d',
    "dnf-automatic": "set `reboot = never` in automatic.conf",
}


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("host", "reboot"), only_if=("reboots",))
def other_rebooters(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """No other tool reboots nodes while the plan is rebooting them.

    kured, rebootmgr and unattended-upgrades reboot a node as soon as they find a new kernel on it. They can reboot a
    second control plane while the first one is still down, and etcd then loses its quorum.
    """
    where = defaultdict[str, list[str]](list)
    for node, host in answering_nodes(facts):
        if isinstance(host.reboot, Reboot):
            for rebooter in host.reboot.rebooters:
                where[rebooter].append(node.name)
    for rebooter, names in where.items():
        message = (
            f"{rebooter} reboots this node automatically"
            if len(names) == 1
            else f"{rebooter} reboots these nodes automatically"
        )
        yield finding_on(names, Level.BLOCKER, message, _REBOOTERS.get(rebooter, "stop it while the plan runs"))
