"""Finds the faults that no plan can repair. Each finding says what the operator has to do."""

from collections.abc import Iterator
from fnmatch import fnmatch

from kubectl_upgrade.checks import Result
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.repair.diagnosis.findings import finding, timestamp
from kubectl_upgrade.repair.discovery.find_nodes import Leads
from kubectl_upgrade.repair.discovery.node_state import NodeState
from kubectl_upgrade.repair.discovery.survey import Survey
from kubectl_upgrade.repair.plans.plan import EtcdRepair, Restore
from kubectl_upgrade.text.formatting import duration, some_of

_MIB = 1 << 20
# etcd cannot start without space for its next log file, which has 64 MB
_FULL = 128 * _MIB
# kubeadm backdates a new certificate by this much
MAX_CLOCK_OFFSET = 300


def wrong_cluster(survey: Survey, leads: Leads) -> Iterator[PreflightEntry]:
    """Yield blockers if the nodes may not belong to the kubeconfig's cluster. Several clusters can share one CA."""
    nodes, fix = survey.control_planes, "name a control plane of this cluster with --host ADDRESS"
    node_names = some_of([node.name for node in nodes])
    if len({node.services.service_account_key for node in nodes}) > 1:
        message = f"{node_names} have different service account keys, so they are not one cluster"
        yield finding("blocker", "cluster-identity", "", message, fix)
    names = [name for node in nodes for certificate in node.certificates.certificates for name in certificate.names]
    if leads.server_name and names and not any(fnmatch(leads.server_name, name.lower()) for name in names):
        message = (
            f"the API servers on {node_names} have the kubeconfig's CA, but no certificate for {leads.server_name}"
        )
        yield finding("blocker", "cluster-identity", "", message, f"{fix}, or correct the server in the kubeconfig")


def wrong_clock(node: NodeState, result: Result) -> Iterator[PreflightEntry]:
    """Yield a finding if the node's clock is wrong, which can make valid certificates look expired."""
    if abs(node.clock_offset) > MAX_CLOCK_OFFSET:
        direction = "ahead of" if node.clock_offset > 0 else "behind"
        message = f"its clock is {duration(abs(node.clock_offset))} {direction} this machine's"
        yield finding(result, "node-clock", node.name, message, "correct the wrong clock: timedatectl set-ntp true")


def broken_machine(node: NodeState) -> Iterator[PreflightEntry]:
    """Yield blockers for a wrong clock, a read-only or full disk, a missing manifest and an expired CA."""
    name, services = node.name, node.services
    yield from wrong_clock(node, "blocker")
    for directory in node.limits.read_only:
        fix = (
            "look for I/O errors in dmesg, repair the file system, and mount it read-write; "
            f"if the disk has failed, switch the machine off and add --exclude {name}"
        )
        yield finding("blocker", "free-space", name, f"etcd's data directory is read-only: {directory}", fix)
    if full := [directory for free, directory in services.free.values() if free < _FULL]:
        fix = "free up space without deleting etcd's files"
        fix += ", then run systemctl restart kubelet" if not node.etcd or node.etcd.can_start else ""
        yield finding("blocker", "free-space", name, f"the disk is full at {some_of(full)}", fix)
    if services.missing:
        fix = "restore it from a backup; see `kubectl upgrade-cp explain guides/recovery/restore-one-static-pod`"
        yield finding("blocker", "static-pods", name, f"a manifest is missing: {some_of(services.missing)}", fix)
    for ca in node.certificates.authorities:
        if ca.ends < node.certificates.now:
            fix = "replace it: https://kubernetes.io/docs/tasks/tls/manual-rotation-of-ca-certificates/"
            message = f"the CA certificate {ca.name}.crt expired at {timestamp(ca.ends)}"
            yield finding("blocker", "certificate-authority", name, message, fix)


def must_not_start(node: NodeState) -> Iterator[PreflightEntry]:
    """Yield a blocker if the node's etcd member has lost its data, because fixing another blocker could start it."""
    if node.etcd and not node.etcd.can_start and not node.services.held:
        message = "etcd has no usable data, and would form an empty cluster if it started"
        fix = "before you fix anything else, run systemctl stop kubelet on the node, and leave it stopped"
        yield finding("blocker", "etcd-member", node.name, message, fix)


def too_old_to_join(survey: Survey, etcd: EtcdRepair) -> Iterator[PreflightEntry]:
    """Yield a blocker for each member whose etcd is older than the cluster that it would have to join.

    Versions differ after an interrupted upgrade. The cluster adopts the lowest version of the members that remain.
    """
    members = {node.name: node.etcd for node in survey.control_planes if node.etcd}
    if etcd.restore:
        first = max((members[copy.node] for copy in etcd.restore.copies), key=lambda member: member.minor)
    else:
        first = min((members[name] for name in etcd.healthy), key=lambda member: member.minor)
    for name, member in members.items():
        if 0 < member.minor < first.minor:
            message = f"etcd {member.tag} cannot join a cluster of etcd {first.tag}"
            fix = f"set the image tag {first.tag} in /etc/kubernetes/manifests/etcd.yaml on the node"
            yield finding("blocker", "static-pods", name, message, fix)


def external_ca(node: NodeState, needed: set[str]) -> Iterator[PreflightEntry]:
    """Yield a blocker for each of the `needed` CAs whose private key is not on the node."""
    for ca in sorted(needed - {ca.name for ca in node.certificates.authorities if ca.key}):
        fix = "sign new certificates with your external CA; `kubeadm certs generate-csr` writes the requests"
        message = f"expired certificates cannot be renewed, because {ca}.key is not on this node"
        yield finding("blocker", "certificate-authority", node.name, message, fix)


def _cannot_try(survey: Survey, restore: Restore, size: int) -> Iterator[PreflightEntry]:
    """Yield what prevents or endangers the trial restore, which runs on the node with the newest copy."""
    node = survey.nodes[min(restore.copies, key=lambda copy: (-copy.revision, copy.node)).node]
    if sockets := node.limits.abstract_sockets:
        message = f"the trial's private network cannot reach the KMS plugin at the abstract socket {some_of(sockets)}"
        fix = "add --no-trial; the repair then cannot verify in advance that the Secrets can be decrypted"
        yield finding("blocker", "restore-source", node.name, message, fix)
    # the snapshot, and what try-restore.sh asks for
    needed, free, threshold = size * 21 // 10 // _MIB + 512, node.limits.free_mib, node.limits.threshold_mib
    if free is None or free - needed >= threshold:
        return
    message = f"the trial needs {needed} MiB in /var/lib/upgrade-cp, and {free} MiB are free"
    fix = f"free up {needed + threshold - free} MiB there, or add --no-trial, which restores the data untested"
    if free < needed:
        yield finding("blocker", "free-space", node.name, message, fix)
    else:
        message += f"; below {threshold} MiB, the kubelet deletes unused images and may evict pods"
        yield finding("warn", "free-space", node.name, message, fix)


def cannot_replace_data(survey: Survey, etcd: EtcdRepair, size: int) -> Iterator[PreflightEntry]:
    """Yield what prevents the repair on each node: too little free space, a small quota, or unsupported settings.

    `size` is that of etcd's database, in bytes.
    """
    sources = {copy.node for copy in etcd.restore.copies} if etcd.restore else set()
    if etcd.restore and etcd.restore.trial:
        yield from _cannot_try(survey, etcd.restore, size)
    for node in survey.control_planes:
        replaced = bool(etcd.restore) or node.name in etcd.rejoin
        if replaced and node.etcd and node.etcd.unsupported:
            message = f"the data of an etcd that runs with {some_of(node.etcd.unsupported)} cannot be replaced"
            yield finding("blocker", "static-pods", node.name, message, "remove the setting, or repair etcd by hand")
        if node.name in etcd.rejoin and not etcd.defragment and node.limits.quota and node.limits.quota < size:
            message = (
                f"etcd's quota is {node.limits.quota // _MIB} MiB here, but the database has {size // _MIB} MiB, "
                "so this member would make the whole cluster read-only"
            )
            fix = "set --quota-backend-bytes in /etc/kubernetes/manifests/etcd.yaml as on the other control planes"
            yield finding("blocker", "etcd-space", node.name, message, fix)
        needs = {
            "data": size + 256 * _MIB if replaced else 0,
            "work": 2 * size + 640 * _MIB if node.name in sources else 0,
            "backups": 2 * size + 128 * _MIB if node.name in etcd.healthy[:1] else 0,
        }
        for purpose, (free, directory) in node.services.free.items():
            if free < needs.get(purpose, 0):
                message = f"the repair needs {needs[purpose] // _MIB} MiB in {directory}, but {free // _MIB} are free"
                yield finding("blocker", "free-space", node.name, message, "free up space there")
