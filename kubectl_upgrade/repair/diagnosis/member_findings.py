"""Says what is wrong with one etcd member, and whether that justifies replacing its data."""

from collections.abc import Iterator
from dataclasses import replace
from urllib.parse import urlsplit

from kubectl_upgrade.causes.known import KILL_API_SERVER
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.repair.diagnosis.findings import finding, timestamp
from kubectl_upgrade.repair.diagnosis.node_causes import why_etcd_is_down
from kubectl_upgrade.repair.discovery.etcd_state import Etcd
from kubectl_upgrade.repair.discovery.node_state import NodeState
from kubectl_upgrade.repair.discovery.survey import Survey
from kubectl_upgrade.text.formatting import some_of


def proven_loss(node: NodeState, member: Etcd) -> str:
    """Return why the member cannot run with its data, whatever the others do, or "" if nothing proves that."""
    if node.services.held:
        return "an unfinished repair has stopped this control plane"
    if member.empty:
        return "etcd has started without its data, and has formed an empty cluster of its own"
    if member.data is None:
        state = "has no readable keys" if member.unreadable else "is missing"
        return member.damage or f"etcd's database {member.directory}/snap/db {state}"
    if not member.has_log and not member.quorum:
        return "etcd's write-ahead log is missing"
    return member.damage


def is_outsider(survey: Survey, node: NodeState) -> bool:
    """Does the node have the usable data of a removed member, or of another etcd cluster?"""
    return bool(node.etcd and node.etcd.id and not proven_loss(node, node.etcd) and not survey.member_of(node))


def outsiders_must_not_start(survey: Survey) -> Iterator[PreflightEntry]:
    """Yield a blocker for each node without quorum that has the data of a removed member or another cluster.

    Its kubelet has to be stopped first: fixing another blocker could revive an old cluster next to the current one.
    """
    for node in survey.control_planes:
        if node.etcd and not node.etcd.quorum and is_outsider(survey, node):
            fix = "before you fix anything else, run `systemctl stop kubelet` on the node, and leave it stopped"
            yield finding("blocker", "etcd-member", node.name, reason_to_replace(survey, node, node.etcd), fix)


def reason_to_replace(survey: Survey, node: NodeState, member: Etcd) -> str:
    """Return why the member has to rejoin with new data, or "" if it has to keep its data."""
    if loss := proven_loss(node, member):
        return loss
    if member.quorum:
        return ""
    if is_outsider(survey, node) and member.data:
        return (
            f"etcd has the data of the member {member.id} of the cluster {member.cluster_id}, last written at "
            f"{timestamp(member.data.written)}, but that member is not in the current member list"
        )
    listed = survey.member_of(node)
    return "etcd is a learner that has not finished joining" if listed and listed.learner else ""


def down_with_its_data(survey: Survey, node: NodeState, member: Etcd) -> PreflightEntry:
    """Return the blocker for a member that has no quorum, although nothing shows that its data is damaged."""
    cause = why_etcd_is_down(node)
    # The kubelet syncs etcd's mirror pod before it starts etcd, and an API server can take minutes to reconnect.
    unblock_kubelet = ""
    if not member.running and not node.serves and KILL_API_SERVER not in cause.fix:
        unblock_kubelet = f". Then run {KILL_API_SERVER}: it hangs without etcd, and the kubelet waits for it"
    discard_data = f"stop the kubelet, rename {member.directory}, and plan again"
    if peers := cut_off_from(survey, node):
        port = urlsplit(member.peer_url).port
        message = f"it cannot connect to port {port} of {some_of(peers)}, and {cause.message}"
        fix = f"allow TCP port {port} between all control planes, in both directions"
        if cause.check != "etcd-member":
            fix += f"; then {cause.fix}"
        elif not member.running:
            fix += "; then run `systemctl restart kubelet` on the node to skip etcd's back-off"
        cause = replace(cause, message=message, fix=fix + unblock_kubelet)
    elif not member.running and "tocommit" in cause.message:
        # etcd has panicked with "tocommit(N) is out of range [lastIndex(M)]".
        # The leader remembers entries that this member has lost, for example because its disk was rolled back.
        cause = replace(cause, fix=f"to replace its outdated data, {discard_data}")
    elif not member.running and member.unverified:
        fix = f"{cause.fix}{unblock_kubelet}. Only if the error shows that the data is damaged, {discard_data}"
        cause = replace(cause, fix=fix)
    elif node.cause and node.cause.link == "etcd":
        cause = replace(cause, fix=f"{cause.fix}{unblock_kubelet}")
    message = f"{cause.message.rstrip('.')}. {_why_data_is_kept(member)}"
    entry = finding("blocker", "etcd-member", node.name, message, cause.fix)
    return replace(entry, check=cause.check)


def _why_data_is_kept(member: Etcd) -> str:
    if member.answers:
        return "etcd has opened its data, so that is not replaced"
    if member.unverified:
        return f"etcd's data is not replaced, because it could not be tested: {member.unverified}"
    return "etcd's data is intact, so it is not replaced"


def cut_off_from(survey: Survey, node: NodeState) -> list[str]:
    """The control planes whose peer port is filtered for this node."""
    names = []
    for peer in survey.control_planes:
        if not peer.etcd or not (member := survey.member_of(peer)):
            continue
        connection = survey.connections.get((node.name, member.host))
        # A port at which no etcd listens refuses connections even without a filter.
        if connection == "silent" or (connection == "refused" and peer.etcd.answers):
            names.append(peer.name)
    return names


def wrong_peer_url(survey: Survey, node: NodeState) -> Iterator[PreflightEntry]:
    """Warn if the manifest and the member list have different peer URLs. Editing the one does not update the other."""
    listed = survey.member_of(node)
    if node.etcd and listed and listed.peer_url != node.etcd.peer_url:
        message = f"etcd's member list has the peer URL {listed.peer_url}, but its manifest has {node.etcd.peer_url}"
        fix = (
            f"if the manifest is right, run `etcdctl member update {listed.id} --peer-urls={node.etcd.peer_url}` "
            "(see `kubectl upgrade-cp explain guides/recovery/a-changed-peer-url`)"
        )
        yield finding("warn", "etcd-member", node.name, message, fix)
