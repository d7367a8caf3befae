"""Common causes and their fixes. To add one, write a function and list it in `_KNOWN`.

A function returns None unless its cause fits the evidence. It only explains a *link* (a component of the node, see
chain.py) that is broken: swap, for example, is no fault on a node whose kubelet runs. Operators paste the commands in a
fix, so a value from a node must be validated before it becomes part of one.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import NamedTuple

from kubectl_upgrade.model.host.health import STATIC_PODS, Failure, Health, Link
from kubectl_upgrade.model.names import MANIFESTS_FOLDER, PLAN_REPAIR
from kubectl_upgrade.text.formatting import some_of

KILL_API_SERVER = "`pkill -KILL -x kube-apiserver`"
_RESTART_KUBELET = "run `systemctl restart kubelet`"
_CONTAINERD_CONFIG = "/etc/containerd/config.toml"
# Both capture the flag's name, as in `unknown flag: --foo` and `invalid argument "x" for "-v, --v" flag`.
_UNKNOWN_FLAG = re.compile(r"(?:unknown flag|flag provided but not defined): --?([\w-]+)")
_INVALID_FLAG = re.compile(r'invalid (?:argument|(?:boolean )?value) ".*" for (?:flag -|-|"(?:-\w, )?--)([\w-]+)')
# the kubelet's default threshold for evictions
_LITTLE_MEMORY_MIB = 100


@dataclass(frozen=True, slots=True)
class Evidence:
    """The first broken link of a node, and its last error."""

    node: str
    health: Health
    failure: Failure
    error: str
    fatal: bool
    """the component exited with that error, so circumstances such as little memory are not the cause"""

    @property
    def unit(self) -> str:
        """The systemd unit that runs the link."""
        if self.failure.link == "etcd-service":
            return "etcd"
        if self.failure.link not in {"runtime", "cni"}:
            return "kubelet"
        return self.health.runtime if self.health.runtime in {"containerd", "crio", "cri-docker"} else "RUNTIME"


class Explanation(NamedTuple):
    """`reason` follows "because", and is empty if the symptom and the error say it all."""

    reason: str
    fix: str


def manifest_of(link: Link) -> str:
    """The path of a static pod's manifest."""
    return f"{MANIFESTS_FOLDER}/{link}.yaml"


def explain(evidence: Evidence) -> Explanation:
    """The first known cause that fits, or else general advice for the link."""
    cause = next(filter(None, (known(evidence) for known in _KNOWN)), None) or Explanation("", _general_fix(evidence))
    if not evidence.health.no_etcd_data:
        return cause
    fix = "etcd has no data on this node and would form an empty cluster, so run `systemctl stop kubelet` first"
    then = cause.fix if evidence.failure.link == "runtime" else "fix any error without starting the kubelet"
    return cause._replace(fix=f"{fix}. Then {then}, and plan a repair: {PLAN_REPAIR}")


def _stopped_unit(evidence: Evidence) -> Explanation | None:
    if evidence.failure.state not in {"stopped", "masked"}:
        return None
    unmask = f"`systemctl unmask {evidence.unit}` and " if evidence.failure.state == "masked" else ""
    fix = f"run {unmask}`systemctl enable --now {evidence.unit}` on the node"
    if evidence.failure.link == "etcd-service":
        fix += ", unless its data is lost or is being restored"
    return Explanation("", fix)


def _unreachable_etcd(evidence: Evidence) -> Explanation | None:
    if evidence.failure.state != "unreachable":
        return None
    machines = f"the machines that --etcd-servers names in {manifest_of('kube-apiserver')}"
    return Explanation(
        "", f"check `systemctl status etcd` on {machines}, and this node's route and firewall rules to them"
    )


def _outdated_state_file(evidence: Evidence) -> Explanation | None:
    manager = re.search(r"start (cpu|memory) manager error", evidence.error)
    if not manager or "please drain" not in evidence.error:
        return None
    file = f"{manager[1]}_manager_state"
    remove = f"run `rm /var/lib/kubelet/{file}`"
    if "root-dir" in evidence.health.kubelet_flags:
        remove = f"remove {file} from the kubelet's --root-dir"
    return Explanation("", f"make sure that the node is drained, {remove}, then {_RESTART_KUBELET}")


def _unparsable_manifest(evidence: Evidence) -> Explanation | None:
    if evidence.failure.state != "unparsable":
        return None
    path = manifest_of(evidence.failure.link)
    return Explanation("", f"correct {path}; keep no copy in that directory, because the kubelet would run it")


def _disabled_cri(evidence: Evidence) -> Explanation | None:
    if not evidence.health.cri_disabled:
        return None
    fix = f"remove cri from disabled_plugins in {_CONTAINERD_CONFIG}, then run `systemctl restart containerd`"
    return Explanation("its CRI plugin is disabled", fix)


def _swap(evidence: Evidence) -> Explanation | None:
    if "running with swap on" not in evidence.error:
        return None
    fix = "run `swapoff -a` on the node, and remove swap from /etc/fstab so that it stays off after a reboot"
    return Explanation("swap is enabled", fix)


def _rejected_flag(evidence: Evidence) -> Explanation | None:
    unknown = _UNKNOWN_FLAG.search(evidence.error)
    link, flag = evidence.failure.link, unknown or _INVALID_FLAG.search(evidence.error)
    if not flag or link not in {"kubelet", *STATIC_PODS}:
        return None
    edit = f"remove --{flag[1]} from" if unknown else f"correct the value of --{flag[1]} in"
    if link != "kubelet":
        return Explanation("", f"{edit} {manifest_of(link)}, and do the same in the ConfigMap kubeadm-config")
    file = evidence.health.kubelet_flags.get(flag[1], "")
    file = file if re.fullmatch(r"/[\w./@-]+", file) else "the kubelet's unit"
    return Explanation("", f"{edit} {file}, then run `systemctl daemon-reload` and `systemctl restart kubelet`")


def _addresses(texts: Iterable[str]) -> Iterator[IPv4Address | IPv6Address]:
    """Parse the IP addresses that other machines could reach, and skip everything else."""
    for text in texts:
        with suppress(ValueError):
            address = ip_address(text.partition("%")[0])
            if not (address.is_unspecified or address.is_loopback or address.is_link_local):
                yield address


def _changed_address(evidence: Evidence) -> Explanation | None:
    failure, present = evidence.failure, [*_addresses(evidence.health.addresses)]
    lost = next((address for address in _addresses(failure.needs_addresses) if address not in present), None)
    # an API server does not bind to the address that it advertises, which may be translated by NAT
    # curl exits with 7 if it cannot connect, and with 28 after a timeout
    if not lost or not present or (failure.link != "etcd" and not re.match(r"curl: \((7|28)\)", failure.detail)):
        return None
    # the address with the longest common prefix comes first, because its interface probably had the lost one
    present.sort(key=lambda address: int(address) ^ int(lost))
    device = evidence.health.addresses.get(str(present[0]), "")
    device = device if re.fullmatch(r"\w[\w.-]*", device) else "INTERFACE"
    # an API server that keeps running can take minutes to reconnect to etcd
    return Explanation(
        f"the node no longer has the address {lost} (it has {some_of([*map(str, present)], 2)})",
        f"certificates and other nodes depend on {lost}, so restore it as a static address or a DHCP reservation. "
        f"Until then, if no other machine has it, run `ip address add {lost} dev {device}` and "
        f"{KILL_API_SERVER} and `systemctl restart kubelet`",
    )


def _changed_hostname(evidence: Evidence) -> Explanation | None:
    name, node = evidence.health.node_name, evidence.node
    if evidence.failure.link != "node" or name in {"", node}:
        return None
    if "hostname-override" in evidence.health.kubelet_flags:
        fix = f"give the kubelet --hostname-override={node}, then {_RESTART_KUBELET}"
        return Explanation(f"the kubelet's --hostname-override is {name}", fix)
    fix = f"run `hostnamectl set-hostname {node}` and `systemctl restart kubelet` on the node"
    return Explanation(f"the hostname has changed to {name}", fix)


def _cgroup_driver(evidence: Evidence) -> Explanation | None:
    drivers = evidence.health.cgroup_drivers
    # with the kubelet on systemd, containers start, and are then stopped without any error
    silent = evidence.failure.state == "exited" and not evidence.fatal and not evidence.failure.kubelet_log
    if sorted(drivers) != ["cgroupfs", "systemd"] or not (silent or "cgroup" in evidence.error):
        return None
    return Explanation(
        f"the kubelet uses the cgroup driver {drivers[0]} and containerd uses {drivers[1]}",
        f"set SystemdCgroup = {str(drivers[0] == 'systemd').lower()} for runc in {_CONTAINERD_CONFIG}, then run "
        "`systemctl restart containerd kubelet`",
    )


def _memory(evidence: Evidence) -> Explanation | None:
    link, available = evidence.failure.link, evidence.health.available_mib
    add = f"add memory to the machine or stop other processes, then run `systemctl restart {evidence.unit}`"
    if evidence.failure.state == "out-of-memory" or re.search("out of memory|OOM-killed", evidence.error):
        limit = f"the memory limit in {manifest_of(link)}" if link in STATIC_PODS else "its memory limit"
        return Explanation("", f"raise {limit} if there is one; otherwise {add}")
    if available is not None and available < _LITTLE_MEMORY_MIB and not evidence.fatal:
        return Explanation("", f"only {available} MiB of memory are available, so {add}")
    return None


def _blocked(evidence: Evidence) -> Explanation | None:
    if "the mount " in evidence.failure.blocked:
        fix = "bring the server of that mount back, or detach it with `umount --force --lazy`, losing unwritten data"
        return Explanation("", f"{fix}; then run `systemctl restart {evidence.unit}`")
    if evidence.failure.blocked:
        return Explanation("", "look for disk errors and blocked tasks in `journalctl -k` on the node")
    return None


def _deleted_node(evidence: Evidence) -> Explanation | None:
    if evidence.failure.state != "unregistered":
        return None
    return Explanation("", f"{_RESTART_KUBELET} on the node to register it, then restore its labels and taints")


_KNOWN = (
    _stopped_unit,
    _unreachable_etcd,
    _outdated_state_file,
    _unparsable_manifest,
    _disabled_cri,
    _swap,
    _rejected_flag,
    _changed_address,
    _changed_hostname,
    _deleted_node,
    _cgroup_driver,
    _blocked,
    _memory,
)


def _general_fix(evidence: Evidence) -> str:
    link, unit = evidence.failure.link, evidence.unit
    if link == "endpoint":
        return "repair the load balancer, virtual IP or DNS record, or the node's route and firewall rules to it"
    if link == "cni":
        return (
            "check /etc/cni/net.d and /opt/cni/bin on the node, and the log of the CNI's pod, which "
            f"`kubectl get pods -A --field-selector spec.nodeName={evidence.node}` lists. If you restore a file, run "
            f"`systemctl restart {unit}`, because the runtime may not notice it"
        )
    if link not in STATIC_PODS:
        return f"fix the error, then run `systemctl restart {unit}`; the full log is in `journalctl -u {unit}`"
    log = f"its log is in /var/log/pods/kube-system_{link}-*"
    if evidence.failure.state != "unhealthy":
        return (
            f"check {manifest_of(link)} and the files that it names; {log}. Once the error is fixed, "
            f"{_RESTART_KUBELET} to skip the back-off of up to five minutes"
        )
    needs = {"etcd": "the other members on port 2380", "kube-apiserver": "etcd"}.get(link, "the API server")
    return f"unless it is still starting, check {manifest_of(link)} and that it can reach {needs}; {log}"
