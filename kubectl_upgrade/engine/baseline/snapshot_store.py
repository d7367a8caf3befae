"""Encodes the *snapshot*: the state of workloads and nodes before a run, with which its result is compared.

It is stored with the health baseline, so it survives a takeover.
"""

import zlib
from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache, partial
from itertools import accumulate, pairwise

import msgspec

from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.workloads.snapshots.snapshot import (
    FAILURES,
    PLACEMENTS,
    RESTARTS,
    Placement,
    Snapshot,
    State,
    Subject,
)

# limits decompression: anyone who can write the Lease could otherwise store data that expands a thousandfold
_LONGEST_UNPACKED = 32 * 2**20
_TOO_LARGE = "the earlier ones did not fit into the Lease from which this client took the run over"


class _Stored(msgspec.Struct):
    """The stored form of a `Snapshot`, which documents the fields. `boots` also serves as the list of nodes."""

    states: list[tuple[Subject, int, int, int, bool, str, int]]
    boots: dict[str, str]
    present: list[tuple[Subject, list[int]]]
    """with positions in `boots`, delta-encoded so that they compress well"""
    faulty: list[tuple[Subject, list[str]]]
    restarts: dict[int, int]
    failures: list[tuple[Subject, list[int]]]
    unread: dict[str, str]
    taken: float = 0
    ready: list[tuple[Subject, int]] | None = None
    stuck: tuple[Subject, ...] = ()
    placements: tuple[tuple[Subject, int, list[int]], ...] = ()
    devices: tuple[tuple[str, list[float]], ...] = ()
    """with an amount for each node in `boots`"""
    untainted: tuple[int, ...] = ()
    ready_once: tuple[int, ...] = ()


def pack(stored: msgspec.Struct) -> str:
    """Compressed JSON in Base64."""
    return b64encode(zlib.compress(msgspec.json.encode(stored))).decode()


def unpack(text: str) -> bytes:
    """The JSON in such a text. Raises ValueError or zlib.error."""
    return zlib.decompressobj().decompress(b64decode(text), _LONGEST_UNPACKED)


def encode_snapshot(snapshot: Snapshot) -> str:
    """What a later comparison needs of the snapshot."""
    position = {node: number for number, node in enumerate(snapshot.boots)}
    distances = partial(distances_of, position=position)
    states = [
        (subject, state.wanted, state.ready, state.restarting, state.failing, state.api_version, state.last_success)
        for subject, state in sorted(snapshot.states.items())
        if state.missing or state.restarting or state.failing or state.api_version
    ]
    stored = _Stored(
        states=states,
        boots=dict(snapshot.boots),
        present=[(subject, distances(nodes)) for subject, nodes in sorted(snapshot.present.items())],
        faulty=[(subject, sorted(nodes)) for subject, nodes in sorted(snapshot.faulty.items())],
        restarts=dict(snapshot.restarts),
        failures=[(subject, sorted(checksums)) for subject, checksums in sorted(snapshot.failures.items())],
        unread=dict(snapshot.unread),
        taken=snapshot.taken,
        ready=None if snapshot.ready is None else sorted(snapshot.ready.items()),
        stuck=tuple(sorted(snapshot.stuck)),
        placements=tuple(
            (subject, at.revision, distances(at.nodes)) for subject, at in sorted(snapshot.placements.items())
        ),
        devices=tuple(
            (device, [on.get(node, 0) for node in position]) for device, on in sorted(snapshot.devices.items())
        ),
        untainted=tuple(distances(snapshot.untainted)),
        ready_once=tuple(sorted(snapshot.ready_once)),
    )
    return pack(stored)


def decode_snapshot(text: str) -> Snapshot | None:
    """None if the text is not a snapshot."""
    try:
        stored = msgspec.json.decode(unpack(text), type=_Stored)
        nodes = [visible(name) for name in stored.boots]
        present = {_safe(subject): nodes_at(steps, nodes) for subject, steps in stored.present}
        placements = {
            _safe(subject): Placement(revision, nodes_at(steps, nodes))
            for subject, revision, steps in stored.placements
        }
        devices = {device: dict(zip(nodes, amounts, strict=True)) for device, amounts in stored.devices}
        untainted = nodes_at(stored.untainted, nodes)
    except ValueError, IndexError, zlib.error, msgspec.MsgspecError:
        return None
    return Snapshot(
        states={_safe(row[0]): State(*row[1:]) for row in stored.states},
        boots=stored.boots,
        present=present,
        faulty={subject: frozenset(names) for subject, names in stored.faulty},
        restarts=stored.restarts,
        failures={subject: frozenset(checksums) for subject, checksums in stored.failures},
        unread={visible(part): visible(why) for part, why in stored.unread.items()},
        taken=stored.taken,
        ready=None if stored.ready is None else dict(stored.ready),
        stuck=dict.fromkeys(stored.stuck, ""),
        placements=placements,
        devices=devices,
        untainted=untainted,
        ready_once=frozenset(stored.ready_once),
    )


@lru_cache(maxsize=1)
def shorten_snapshot(text: str, longest: int) -> str:
    """The snapshot without its restarts, failures and placements, in this order, until it fits. Empty if it never does.

    The numbers of Ready pods are always left out, because the health gate's baseline needs the space more. A pod that
    is starting then counts as missing.
    """
    snapshot = decode_snapshot(text)
    if snapshot is None:
        return ""
    snapshot = replace(snapshot, ready=None)
    text = encode_snapshot(snapshot)
    if len(text) > longest and snapshot.restarts:
        snapshot = replace(snapshot, restarts={}, unread={**snapshot.unread, RESTARTS: _TOO_LARGE})
        text = encode_snapshot(snapshot)
    if len(text) > longest and (snapshot.failures or snapshot.ready_once):
        unread = {**snapshot.unread, FAILURES: _TOO_LARGE}
        snapshot = replace(snapshot, failures={}, ready_once=frozenset(), unread=unread)
        text = encode_snapshot(snapshot)
    if len(text) > longest:
        snapshot = replace(snapshot, placements={}, devices={}, unread={**snapshot.unread, PLACEMENTS: _TOO_LARGE})
        text = encode_snapshot(snapshot)
    return text if len(text) <= longest else ""


def distances_of(nodes: Iterable[str], position: Mapping[str, int]) -> list[int]:
    """Return the positions of these nodes, each as the distance from the previous one, which compresses well.

    For example, the positions 2, 3 and 7 become `[2, 1, 4]`.
    """
    positions = sorted(position[node] for node in nodes if node in position)
    return [index - before for before, index in pairwise([0, *positions])]


def nodes_at(distances: Iterable[int], nodes: Sequence[str]) -> frozenset[str]:
    """The reverse of `distances_of`."""
    return frozenset(nodes[at] for at in accumulate(distances))


def _safe(subject: Subject) -> Subject:
    return visible(subject[0]), visible(subject[1])
