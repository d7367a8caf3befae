"""Chooses the repair of etcd that loses least."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from kubectl_upgrade.model.text import several, some_of
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import image_version
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.repair.blockers import cannot_replace_data, stopped_kubelet, too_old_to_join
from kubectl_upgrade.repair.discovery import Survey
from kubectl_upgrade.repair.findings import Check, finding, timestamp
from kubectl_upgrade.repair.node_state import Data, Etcd, NodeState
from kubectl_upgrade.repair.plan import MEMBERS, DataCopy, EtcdRepair, Restore

# A member that is further behind than this many revisions had stopped before the outage. It is never a fallback for a
# damaged copy, because that would lose more than the review says.
_STALE_REVISIONS = 1000
_NETWORK = "check the network and firewalls between the control planes (port 2380), and etcd's log in /var/log/pods"


@dataclass(slots=True)
class EtcdDiagnosis:
    """Each method returns a repair, or None if there is none, and adds its reasons to `findings`."""

    survey: Survey
    findings: list[PreflightEntry]
    members: dict[str, Etcd] = field(init=False)
    """by the name of their node"""

    def __post_init__(self) -> None:
        self.members = {node.name: node.etcd for node in self.survey.control_planes if node.etcd}

    @property
    def has_quorum(self) -> bool:
        return any(member.quorum for member in self.members.values())

    @property
    def needs_restore(self) -> bool:
        """Would etcd lack quorum even with valid certificates, running kubelets and a working network?"""
        voters = {member.peer_url for member in self.survey.members if not member.learner}
        viable = [n for n in self.survey.control_planes if n.etcd and n.etcd.peer_url in voters and _is_viable(n)]
        return bool(self.members) and not self.has_quorum and len(viable) <= len(voters) // 2

    def without_restore(self, gone: tuple[str, ...]) -> EtcdRepair | None:
        """Replace or remove members, or shrink the database."""
        nodes = self.survey.control_planes
        if not self.members:
            serving = tuple(node.name for node in nodes if node.serves)
            return EtcdRepair(healthy=serving, gone=gone) if gone and serving else None
        alarms = {alarm for member in self.members.values() if member.quorum for alarm in member.alarms}
        corrupt = {member.peer_url for member in self.survey.members if ("CORRUPT", member.id) in alarms}
        healthy = {name: one for name, one in self.members.items() if one.quorum and one.peer_url not in corrupt}
        kept = {member.peer_url for member in healthy.values()}
        if self.has_quorum and not self._is_one_cluster(alarms, kept):
            return None
        rejoin = tuple(n.name for n in nodes if n.etcd and n.name not in healthy and self._is_broken(n, corrupt))
        if full := any(alarm == "NOSPACE" for alarm, _ in alarms):
            message = "etcd's database has reached its quota (NOSPACE), so it rejects all writes"
            self.findings.append(finding("warn", "etcd-space", "", message, "the plan compacts and defragments it"))
        remove = tuple(member.id for member in self.survey.members if member.peer_url not in kept)
        if not healthy or not (rejoin or remove or alarms or gone):
            return None
        order = tuple(sorted(healthy, key=lambda name: healthy[name].leader))
        repair = EtcdRepair(healthy=order, defragment=full, remove_members=remove, rejoin=rejoin, gone=gone)
        return self._completed(repair, filter(None, (member.data for member in healthy.values())))

    def from_members(self, gone: tuple[str, ...], *, trial: bool) -> EtcdRepair | None:
        """Restore quorum from the newest data that has survived."""
        for node in self.survey.control_planes:
            if node.etcd and not _is_viable(node):
                self.findings.append(finding("warn", "etcd-member", node.name, _fault(node, node.etcd)))
        readable = {name: member.data for name, member in self.members.items() if member.data}
        if not readable:
            fix = f"if there are other control planes, name them with --host; otherwise {self._backups()}"
            self._block("etcd-quorum", f"the cluster's etcd data is lost on {some_of([*self.members])}", fix)
            return None
        newest = max(data.revision for data in readable.values())
        copies = {name: data for name, data in readable.items() if newest - data.revision <= _STALE_REVISIONS}
        fix = "the plan restores it from the newest intact data"
        self.findings.append(finding("warn", "etcd-quorum", "", "etcd has lost its quorum", fix))
        written = max(data.written for data in copies.values())
        if any(backup.made > written for node in self.survey.control_planes for backup in node.backups):
            message = "a backup was taken after the surviving data was last written"
            self.findings.append(finding("warn", "restore-source", "", message, self._backups()))
        return self._restore(MEMBERS, copies, gone, trial=trial)

    def from_snapshot(self, source: str, gone: tuple[str, ...], *, trial: bool) -> EtcdRepair | None:
        """Restore the backup or file that the operator has chosen."""
        nodes = self.survey.control_planes
        if len(self.members) < len(nodes):
            self._block("restore-source", "an external etcd is never changed", "restore it as docs/recovery.md says")
            return None
        for node in nodes:
            if isinstance(node.snapshot, Unknown):
                self.findings.append(finding("warn", "restore-source", node.name, node.snapshot.reason))
        copies = {node.name: node.snapshot for node in nodes if isinstance(node.snapshot, Data)}
        if not copies:
            self._block("restore-source", f"no reachable control plane has a usable {source}", self._backups())
            return None
        self._require_readable_version(source)
        behind = max((m.data.revision for m in self.members.values() if m.data), default=0)
        if behind > max(data.revision for data in copies.values()):
            state = "etcd is working, and has" if self.has_quorum else "an etcd member still has"
            message, fix = f"{state} newer data than {source}", "to keep that data, plan without --restore"
            self.findings.append(finding("warn", "restore-source", "", message, fix))
        return self._restore(source, copies, gone, trial=trial)

    def _restore(self, source: str, copies: dict[str, Data], gone: tuple[str, ...], *, trial: bool) -> EtcdRepair:
        # any member can join the cluster of the oldest etcd
        lowest = min(member.minor for member in self.members.values())
        oldest = {name: data for name, data in copies.items() if self.members[name].minor == lowest}
        needed = max(data.revision for data in copies.values()) if source == MEMBERS else 0
        copies = oldest if any(data.revision >= needed for data in oldest.values()) else copies
        listed = tuple(
            DataCopy(node=name, revision=data.revision, written=timestamp(data.written), fingerprint=data.fingerprint)
            for name, data in copies.items()
        )
        restore = Restore(source=source, copies=listed, trial=trial, despite_quorum=not self.needs_restore)
        return self._completed(EtcdRepair(restore=restore, gone=gone), copies.values())

    def _completed(self, repair: EtcdRepair, data: Iterable[Data]) -> EtcdRepair:
        self.findings += cannot_replace_data(self.survey, repair, max((one.size for one in data), default=0))
        self.findings += too_old_to_join(self.survey, repair)
        return replace(repair, members=tuple(member.id for member in self.survey.members))

    def _is_one_cluster(self, alarms: set[tuple[str, str]], healthy: set[str]) -> bool:
        """Is it certain which members have the right data? `healthy`: their peer URLs."""
        data = {name: member.data for name, member in self.members.items() if member.data}
        clusters: dict[object, list[str]] = {}
        for name in filter(lambda name: self.members[name].quorum, data):
            clusters.setdefault((self.members[name].cluster_id, data[name].members), []).append(name)
        newest = max((data[name].revision for names in clusters.values() for name in names), default=0)
        groups = [*clusters.values(), *([n] for n in data if data[n].revision > newest + _STALE_REVISIONS)]
        if len(groups) > 1:
            sides = "; ".join(f"{some_of(names)} at revision {data[names[0]].revision}" for names in groups)
            fix = "choose the data to keep: save a snapshot of it as docs/recovery.md says, and use --restore PATH"
            self._block("etcd-quorum", f"the control planes have the data of different etcd clusters: {sides}", fix)
            return False
        voters = sum(not member.learner for member in self.survey.members)
        if ("CORRUPT", "0") in alarms or (any(kind == "CORRUPT" for kind, _ in alarms) and len(healthy) <= voters // 2):
            self._block("etcd-quorum", "etcd's data differs between members, without a majority", self._backups())
            return False
        return True

    def _is_broken(self, node: NodeState, corrupt: set[str]) -> bool:
        """Report a member that is not healthy. True if new data can repair it."""
        member = self.members[node.name]
        own = {one.id for one in member.data.members if one.peer_url == member.peer_url} if member.data else set()
        is_voter = any(one.id in own and not one.learner for one in self.survey.members)
        if is_voter and _is_viable(node) and member.peer_url not in corrupt:
            peers = (one.etcd for one in self.survey.control_planes if _is_viable(one))
            if not member.running:
                self.findings.append(stopped_kubelet(node))
            elif self.has_quorum or all(peer and peer.running for peer in peers):
                message = "etcd is running, but has no leader"
                self.findings.append(finding("blocker", "etcd-member", node.name, message, _NETWORK))
            return False
        fault = "its data differs from the other members' (CORRUPT)" if member.quorum else _fault(node, member)
        fix = "the plan replaces the member, and no data is lost" if self.has_quorum else ""
        self.findings.append(finding("warn", "etcd-member", node.name, fault, fix))
        return True

    def _require_readable_version(self, source: str) -> None:
        """The manifests stay, and an API server reads only the data of its own minor version and the previous one."""
        for node in self.survey.control_planes:
            images = (one.images.get("kube-apiserver", "") for one in node.backups if one.name == source)
            then, now = image_version(next(images, "")), node.services.version
            if then and now and not 0 <= now.minor - then.minor <= 1:
                message = f"{source} has the data of {then}, which the API server {now} does not support"
                fix = "choose another backup, or first restore its manifests and kubelets as docs/recovery.md says"
                self.findings.append(finding("blocker", "restore-source", node.name, message, fix))

    def _backups(self) -> str:
        made = {one.name: one.made for node in self.survey.control_planes for one in node.backups}
        own = "copy your own snapshot to a control plane and add --restore /PATH"
        if not made:
            return f"the nodes have no backup; {own}"
        listed = [f"{name} from {timestamp(made[name])}" for name in sorted(made, key=lambda name: -made[name])]
        return f"add --restore NAME, or {own}. The nodes have {several(len(made), 'backup')}: {some_of(listed)}"

    def _block(self, check: Check, message: str, fix: str) -> None:
        self.findings.append(finding("blocker", check, "", message, fix))


def _is_viable(node: NodeState) -> bool:
    """Does the member have data, and either run or have a reason not to that has nothing to do with its data?"""
    if node.etcd is None or not node.etcd.can_start or node.services.held:
        return False
    return node.etcd.running or node.services.kubelet != "active" or bool(node.expired())


def _fault(node: NodeState, member: Etcd) -> str:
    if node.services.held:
        return "an unfinished repair has stopped this control plane"
    if member.empty:
        return "etcd has started without its data, and has formed an empty cluster of its own"
    if member.data is None:
        return "etcd's database is missing or unreadable"
    if not member.has_log:
        return "etcd's write-ahead log is missing"
    if member.running:
        return "etcd is running, but is not a voting member of the cluster"
    return f"etcd is not running: {member.error or 'its log shows no error'}"
