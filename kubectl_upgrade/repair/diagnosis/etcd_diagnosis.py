"""Chooses the repair of etcd that loses the least data.

There are three: `without_restore` replaces single members while etcd has quorum, `from_members` restores quorum from a
surviving member's data, and `from_snapshot` restores a backup. In all of them, `gone` names the control planes that the
operator has declared lost for good, which the repair removes.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import image_version
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.repair.diagnosis.blockers import cannot_replace_data, too_old_to_join
from kubectl_upgrade.repair.diagnosis.findings import Check, finding, timestamp
from kubectl_upgrade.repair.diagnosis.member_findings import (
    cut_off_from,
    down_with_its_data,
    is_outsider,
    reason_to_replace,
)
from kubectl_upgrade.repair.discovery.etcd_state import Data, Etcd
from kubectl_upgrade.repair.discovery.node_state import NodeState
from kubectl_upgrade.repair.discovery.survey import Survey
from kubectl_upgrade.repair.plans.plan import MEMBERS, DataCopy, EtcdRepair, Restore
from kubectl_upgrade.text.formatting import several, some_of

# A member that is further behind than this many revisions had stopped before the outage. It is never a fallback for a
# damaged copy, because that would lose more than the review says.
_STALE_REVISIONS = 1000


@dataclass(slots=True)
class EtcdDiagnosis:
    """Plans a repair of etcd. Its methods append their reasons and blockers to the caller's list `findings`.

    The three public methods return None if no repair is needed or possible.
    """

    survey: Survey
    findings: list[PreflightEntry]
    members: dict[str, Etcd] = field(init=False)
    """the etcd member of each control plane that was inspected, by node name"""

    def __post_init__(self) -> None:
        self.members = {node.name: node.etcd for node in self.survey.control_planes if node.etcd}

    @property
    def needs_restore(self) -> bool:
        """Whether etcd would lack quorum even if every member that can keep its data were running."""
        viable = [name for name in self.members if not self._reason_to_replace(name)]
        return bool(self.members) and not self.survey.has_quorum and len(viable) < self.survey.majority

    def without_restore(self, gone: tuple[str, ...]) -> EtcdRepair | None:
        """Replace or remove members, or shrink the database."""
        nodes = self.survey.control_planes
        if not self.members:
            serving = tuple(node.name for node in nodes if node.serves)
            return EtcdRepair(healthy=serving, gone=gone) if gone and serving else None
        alarms = {alarm for member in self.members.values() if member.quorum for alarm in member.alarms}
        if not self._is_one_cluster() or ("CORRUPT" in alarms and not self._has_compared_hashes()):
            return None
        rejoin = tuple(node.name for node in nodes if node.etcd and self._needs_new_data(node, node.etcd))
        healthy = {name: member for name, member in self.members.items() if member.quorum and name not in rejoin}
        kept = {member.id for member in healthy.values()}
        if full := "NOSPACE" in alarms:
            message = "etcd's database has reached its quota (NOSPACE), so it rejects all writes"
            self.findings.append(finding("warn", "etcd-space", "", message, "the plan compacts and defragments it"))
        remove = tuple(member.id for member in self.survey.members if member.id not in kept)
        if not healthy or not (rejoin or remove or alarms or gone):
            return None
        order = tuple(sorted(healthy, key=lambda name: healthy[name].leader))
        repair = EtcdRepair(healthy=order, defragment=full, remove_members=remove, rejoin=rejoin, gone=gone)
        return self._completed(repair, filter(None, (member.data for member in healthy.values())))

    def from_members(self, gone: tuple[str, ...], *, trial: bool) -> EtcdRepair | None:
        """Restore quorum from the newest data that has survived."""
        if not self._is_one_cluster():
            return None
        for name in self.members:
            if reason := self._reason_to_replace(name):
                self.findings.append(finding("warn", "etcd-member", name, reason))
        readable = {name: member.data for name, member in self.members.items() if member.data}
        if not readable:
            fix = f"if there are other control planes, name them with --host; otherwise {self._backups()}"
            self._block("etcd-quorum", f"the cluster's etcd data is lost on {some_of([*self.members])}", fix)
            return None
        newest = max(data.revision for data in readable.values())
        copies = {name: data for name, data in readable.items() if newest - data.revision <= _STALE_REVISIONS}
        fix = "the plan restores it from the newest intact data"
        self.findings.append(finding("warn", "etcd-quorum", "", "etcd has lost its quorum", fix))
        if all(self.members[name].damage for name in copies):
            self._warn_of_damaged_copies({n: data for n, data in readable.items() if not self.members[n].damage})
        backups = [
            (revision, name) for member in self.members.values() for name, revision in member.backup_revisions.items()
        ]
        revision, backup = max(backups, default=(0, ""))
        if revision > newest:
            message = f"the backup {backup} has revision {revision}, which is newer than the surviving {newest}"
            self.findings.append(finding("warn", "restore-source", "", message, self._backups()))
        return self._restore(MEMBERS, copies, gone, trial=trial)

    def from_snapshot(self, source: str, gone: tuple[str, ...], *, trial: bool) -> EtcdRepair | None:
        """Restore the backup or file that the operator has chosen."""
        nodes = self.survey.control_planes
        if len(self.members) < len(nodes):
            fix = "restore it yourself; see `kubectl upgrade-cp explain guides/recovery/restore-an-external-etcd`"
            self._block("restore-source", "an external etcd is never changed", fix)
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
            state = "etcd is working, and has" if self.survey.has_quorum else "an etcd member still has"
            message, fix = f"{state} newer data than {source}", "to keep that data, plan without --restore"
            self.findings.append(finding("warn", "restore-source", "", message, fix))
        return self._restore(source, copies, gone, trial=trial)

    def _warn_of_damaged_copies(self, intact: dict[str, Data]) -> None:
        """Warn that all recent copies are damaged, and name the newest of the older, `intact` ones.

        This does not block: if only the write-ahead log is damaged, the database alone can still be restored.
        """
        fix = f"if `apply` finds it unusable, {self._backups()}"
        if intact:
            name = max(intact, key=lambda name: intact[name].revision)
            fix += (
                f". {name} has older data, from {timestamp(intact[name].written)}: copy its "
                f"{self.members[name].directory}/snap/db to /root/etcd.db, and use --restore /root/etcd.db"
            )
        self.findings.append(finding("warn", "restore-source", "", "the newest data is at least partly damaged", fix))

    def _restore(self, source: str, copies: dict[str, Data], gone: tuple[str, ...], *, trial: bool) -> EtcdRepair:
        """Build the restore from `source`. `copies` has the usable data of each node, by node name."""
        # A newer etcd can join the cluster of an older one, but not the reverse. So prefer the copies on the nodes with
        # the oldest etcd, unless that would lose revisions.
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
        """Add the current members' IDs to the repair, and report what would prevent it on the nodes."""
        self.findings += cannot_replace_data(self.survey, repair, max((copy.size for copy in data), default=0))
        self.findings += too_old_to_join(self.survey, repair)
        return replace(repair, members=tuple(member.id for member in self.survey.members))

    def _is_one_cluster(self) -> bool:
        """Whether it is certain which members have the right data. If not, add a blocker that lets the operator choose.

        It is uncertain if members with quorum belong to different clusters, if another member has much newer data than
        they have, or if at least as many nodes have intact data outside the member list as inside it.
        """
        survey = self.survey
        data = {name: member.data for name, member in self.members.items() if member.data}
        clusters: dict[object, list[str]] = {}
        for name in filter(lambda name: self.members[name].quorum, data):
            clusters.setdefault((self.members[name].cluster_id, data[name].members), []).append(name)
        groups = [*clusters.values()]
        listed = [name for name in data if survey.member_of(survey.nodes[name])]
        if groups:
            newest = max(data[name].revision for names in groups for name in names)
            # the revision in a damaged database can be any number
            credible = (name for name in data if not (name in listed and self.members[name].damage))
            groups += ([name] for name in credible if data[name].revision > newest + _STALE_REVISIONS)
        others = [name for name in data if is_outsider(survey, survey.nodes[name])]
        if not groups[1:] and 0 < len(listed) <= len(others):
            groups = [listed, others]
        if groups[1:]:
            sides = "; ".join(f"{some_of(names)} at revision {data[names[0]].revision}" for names in groups)
            fix = (
                "choose the data to keep: save a snapshot of it, and use --restore PATH; "
                "see `kubectl upgrade-cp explain guides/recovery/two-etcd-clusters`"
            )
            self._block("etcd-quorum", f"the control planes have the data of different etcd clusters: {sides}", fix)
        return not groups[1:]

    def _has_compared_hashes(self) -> bool:
        """Whether the members' hashes show which of them the alarm CORRUPT is about. If not, add blockers."""
        unknown = {
            name: member.unverified for name, member in self.members.items() if member.quorum and member.unverified
        }
        for name, reason in unknown.items():
            message = f"etcd has the alarm CORRUPT, and this member's data could not be hashed: {reason}"
            self.findings.append(finding("blocker", "etcd-member", name, message, "fix that, then plan again"))
        if not unknown and not self.survey.hashes_agree:
            message = "etcd has the alarm CORRUPT, and no majority of its members has the same data"
            down = [
                name for name, member in self.members.items() if not member.quorum and not self._reason_to_replace(name)
            ]
            self.findings += (down_with_its_data(self.survey, self.survey.nodes[n], self.members[n]) for n in down)
            self._block("etcd-quorum", message, f"start etcd on {some_of(down)}" if down else self._backups())
        return not unknown and self.survey.hashes_agree

    def _reason_to_replace(self, name: str) -> str:
        return reason_to_replace(self.survey, self.survey.nodes[name], self.members[name])

    def _needs_new_data(self, node: NodeState, member: Etcd) -> bool:
        """Whether the member has to be replaced. Also adds a finding if it is not healthy."""
        if reason := self._reason_to_replace(node.name):
            loss = "no data is lost"
            if is_outsider(self.survey, node):
                loss = f"objects that only it has remain only in {member.directory}.before-repair-TIME"
            fix = f"the plan replaces the member, and {loss}" if self.survey.has_quorum else ""
            self.findings.append(finding("warn", "etcd-member", node.name, reason, fix))
        elif not member.quorum and not self._waits_for_peers(node, member):
            self.findings.append(down_with_its_data(self.survey, node, member))
        return bool(reason)

    def _waits_for_peers(self, node: NodeState, member: Etcd) -> bool:
        """Does the member lack a leader only because others are down? Their findings then have the cause."""
        running = [name for name, peer in self.members.items() if peer.running and not self._reason_to_replace(name)]
        return member.running and len(running) < self.survey.majority and not cut_off_from(self.survey, node)

    def _require_readable_version(self, source: str) -> None:
        """Add a blocker for each API server that cannot read this backup.

        A restore keeps the manifests, and an API server reads only the data of its own minor version and the previous
        one.
        """
        for node in self.survey.control_planes:
            images = (backup.images.get("kube-apiserver", "") for backup in node.backups if backup.name == source)
            then, now = image_version(next(images, "")), node.services.version
            if then and now and not 0 <= now.minor - then.minor <= 1:
                message = f"{source} has the data of {then}, which the API server {now} does not support"
                fix = (
                    "choose another backup, or first restore its manifests and kubelets; "
                    "see `kubectl upgrade-cp explain guides/recovery/restore-etckubernetes`"
                )
                self.findings.append(finding("blocker", "restore-source", node.name, message, fix))

    def _backups(self) -> str:
        """Return the advice to restore a backup, with a list of those that the nodes have."""
        made = {backup.name: backup.made for node in self.survey.control_planes for backup in node.backups}
        own = "copy your own snapshot to a control plane and add --restore /PATH"
        if not made:
            return f"the nodes have no backup; {own}"
        listed = [f"{name} from {timestamp(made[name])}" for name in sorted(made, key=lambda name: -made[name])]
        return f"add --restore NAME, or {own}. The nodes have {several(len(made), 'backup')}: {some_of(listed)}"

    def _block(self, check: Check, message: str, fix: str) -> None:
        self.findings.append(finding("blocker", check, "", message, fix))
