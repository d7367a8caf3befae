"""Checks of the nodes' machines: swap, clock, services and kernel."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, systems
from kubectl_upgrade.checks.nodes.cgroup_advice import cgroup_advice
from kubectl_upgrade.checks.nodes.kubelets import next_setting
from kubectl_upgrade.decisions.clocks import TOKEN_SECONDS, ClockOffset, agreed_offset, skew
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.kubelet_config import CONFIG_MAP, KubeletConfig
from kubectl_upgrade.model.host.system import Host
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.rules import rules_between, rules_for
from kubectl_upgrade.rules.rule_types import KernelRule
from kubectl_upgrade.text.formatting import some_of


@Check(
    levels=(Level.BLOCKER,),
    reads=("fail_swap_on", "nodes"),
    on_nodes=("host", "kubelet_config", "system"),
    at_kubelet_start=True,
)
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
    # `host.asked` has our own times before and after the probe, so the node's offset is between these two differences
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
    for name, host in facts.known_hosts.items():
        if not isinstance(host.host, Host) or host.host.cgroup != "v1":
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
    rules = [rule for rule in rules_between(current, context.target) or (rules_for(context.target),) if rule]
    strict = [(rule.minor, rule.kernel) for rule in rules if rule.kernel and rule.kernel.kubeadm == "refuses"]
    # every minor version repeats the warning, so report only the last one
    lenient = [(rule.minor, rule.kernel) for rule in rules if rule.kernel and rule.kernel.kubeadm == "warns"][-1:]
    if not strict and not lenient:
        return
    nodes_by_kernel = defaultdict[str, list[str]](list)
    for node in facts.linux:
        nodes_by_kernel[node.kernel].append(node.name)
    for kernel, names in nodes_by_kernel.items():
        yield from _old_kernel(kernel, names, strict + lenient)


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
