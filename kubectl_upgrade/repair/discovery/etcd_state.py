"""The state of one etcd member, from the facts repair-etcd, repair-snapshot, repair-data and repair-hash."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import urlsplit

from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.model.cluster.etcd import etcd_version

_ALARMS = {1: "NOSPACE", 2: "CORRUPT"}


@dataclass(frozen=True, slots=True, order=True)
class Member:
    """An entry in etcd's member list."""

    id: str
    learner: bool
    peer_url: str
    name: str

    @property
    def host(self) -> str:
        return urlsplit(self.peer_url).hostname or ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Data:
    """A database or snapshot whose first pages are readable."""

    revision: int
    size: int
    written: int
    members: tuple[Member, ...]
    removed: frozenset[str] = frozenset()
    """the IDs of former members"""
    fingerprint: str | None = None


@dataclass(frozen=True, slots=True)
class KeyHash:
    """The hash of a member's keys, from its last compaction up to a revision."""

    revision: int
    compacted: int
    value: int


@dataclass(frozen=True, slots=True)
class OpenedCopy:
    """The result of starting etcd on a copy of a member's data."""

    error: str = ""
    """empty if the data is intact"""
    members: tuple[Member, ...] = ()
    hash: KeyHash | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Etcd:
    """A node's stacked etcd member."""

    id: str
    """empty if the member does not answer, and its write-ahead log is unreadable"""
    cluster_id: str
    peer_url: str
    """in its manifest; the member list may have another one"""
    endpoint: str
    data: Data | None
    """None if the database is missing or unreadable, or if the member has founded an empty cluster"""
    directory: str
    unreadable: Data | None
    """the size and time of a database whose first pages could not be read"""
    running: bool
    answers: bool
    empty: bool
    """it has started without its data, and has formed an empty cluster"""
    quorum: bool
    leader: bool
    alarms: frozenset[str]
    tag: str
    """the tag of its image"""
    has_log: bool
    """its write-ahead log exists"""
    initial_members: tuple[Member, ...]
    """from the manifest, so possibly outdated, and without IDs"""
    unsupported: tuple[str, ...]
    backup_revisions: Mapping[str, int]
    """the etcd revision in each of the node's newest backups, by the backup's name"""
    damage: str = ""
    """the proof that its data is damaged, although its files exist"""
    unverified: str = ""
    """why a copy of its data could not be opened, or its hash could not be read"""

    @property
    def can_start(self) -> bool:
        """Whether it is safe to start. Without its database or its write-ahead log, a member forms a new cluster."""
        return self.data is not None and self.has_log

    @property
    def minor(self) -> int:
        """6 for etcd 3.6; 0 if the tag does not say."""
        version = etcd_version(self.tag)
        return version.minor if version else 0

    def is_member(self, member: Member) -> bool:
        """Is this its entry in a member list? The peer URL decides only if the ID is lost with the data."""
        return member.id == self.id if self.id and self.data else member.peer_url == self.peer_url


def _id(value: int | str) -> str:
    """Return a member or cluster ID, given as a number or in hexadecimal, as etcdctl prints it; "" for none."""
    return f"{int(value, 16) if isinstance(value, str) else value:x}" if value else ""


def _member(member_id: int | str, url: str, name: str, *, learner: bool = False) -> Member:
    if not urlsplit(url).hostname:
        raise ValueError(f"{url!r} is not a peer URL")
    return Member(_id(member_id), learner, url, name)


def _members(lines: Lines) -> tuple[Member, ...]:
    """Parse the member list, from the JSON in `peers` or from the lines `member ID IS_LEARNER PEER_URL NAME`.

    Only a running etcd is believed about learners: a database that etcd 3.5 has written may lack their promotion.
    """
    if peers := lines.first("peers"):
        members = [
            _member(peer["id"], peer["peerURLs"][0], str(peer.get("name", "-")), learner=bool(peer.get("isLearner")))
            for peer in json.loads(peers)
        ]
    else:
        listed_by_etcd = bool(lines.all("alarms"))
        members = [
            _member(member_id, url, name, learner=listed_by_etcd and learner == "true")
            for member_id, learner, url, name in map(str.split, lines.all("member"))
        ]
    return tuple(sorted(members))


def parse_data(lines: Lines) -> Data | None:
    """Parse the facts about a database or a snapshot. Returns None if it has no revision, or is an empty cluster's."""
    status = json.loads(lines.first("status") or '[{"Status": {"header": {}}}]')[0]["Status"]
    revision = int(status["header"].get("revision") or lines.first("revision") or 0)
    if not revision or lines.all("empty"):
        return None
    return Data(
        revision=revision,
        size=int(status.get("dbSize") or lines.one("bytes")),
        written=int(lines.first("written") or 0),
        members=_members(lines),
        removed=frozenset(map(_id, lines.all("removed"))),
        fingerprint=lines.first("fingerprint") or None,
    )


def parse_hash(lines: Lines) -> KeyHash:
    """The response to etcd's HashKV."""
    response = json.loads(lines.one("hash"))
    return KeyHash(int(response["header"]["revision"]), int(response.get("compact_revision", 0)), int(response["hash"]))


def parse_copy(lines: Lines) -> OpenedCopy:
    """The output of repair-data."""
    if not lines.all("intact"):
        return OpenedCopy(error=lines.one("damaged") or "it exits without a message")
    return OpenedCopy(members=_members(lines), hash=parse_hash(lines) if lines.all("hash") else None)


@parser
def etcd(lines: Lines) -> Etcd | None:
    """A node's member; None on a worker, or with an external etcd."""
    if not lines.all("peer-url"):
        return None
    status = json.loads(lines.one("status"))[0]["Status"] if lines.all("status") else {"header": {}}
    alarms = json.loads(lines.first("alarms") or "{}").get("alarms") or ()
    client = urlsplit(lines.one("client-url"))
    initial = (line.partition("=") for line in lines.all("initial-member"))
    backups = (line.partition(" ") for line in lines.all("backup-revision"))
    files = (map(int, line.split()) for line in lines.all("unreadable"))
    return Etcd(
        id=_id(status["header"].get("member_id") or lines.first("member-id")),
        cluster_id=_id(status["header"].get("cluster_id") or lines.first("cluster-id")),
        peer_url=lines.one("peer-url"),
        endpoint=f"{client.hostname}:{client.port}",
        data=parse_data(lines),
        directory=lines.first("directory"),
        unreadable=next((Data(revision=0, size=size, written=time, members=()) for size, time in files), None),
        running=bool(lines.all("running")),
        answers=bool(lines.all("status") and lines.all("running")),
        empty=bool(lines.all("empty")),
        # etcd lists its alarms, even none, only if it has quorum
        quorum=bool(lines.all("alarms")) and not lines.all("empty"),
        leader=status.get("leader", 0) == status["header"].get("member_id"),
        alarms=frozenset(_ALARMS[alarm["alarm"]] for alarm in alarms),
        tag=lines.first("tag"),
        has_log=not lines.all("no-log"),
        initial_members=tuple(_member("", url, name) for name, _, url in initial),
        unsupported=lines.all("unsupported"),
        backup_revisions={name: int(revision) for revision, _, name in backups},
    )
