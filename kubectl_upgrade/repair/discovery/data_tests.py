"""Tests whether the data of etcd's members is intact.

Neither a member that does not run nor the member ID in an alarm proves that its data is damaged.
"""

import asyncio
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

from kubectl_upgrade.facts.hosts.lines import Lines, read
from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.repair.discovery.etcd_state import Etcd, KeyHash, parse_copy, parse_hash
from kubectl_upgrade.repair.discovery.survey import Survey
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import World
from kubectl_upgrade.world.pending import track_wait


async def verify_data(world: World, survey: Survey) -> None:
    """Record in the survey which members have damaged data, and which could not be tested."""
    tests = _DataTests(world, survey)
    silent = [
        name
        for name, member in tests.members.items()
        if (member.data or member.unreadable) and member.has_log and not member.answers
    ]
    await asyncio.gather(*(tests.open_copy(name) for name in silent if not survey.nodes[name].services.held))
    if any("CORRUPT" in member.alarms for member in tests.members.values()):
        await tests.compare_running_members()


@dataclass(frozen=True, slots=True)
class _DataTests:
    world: World
    survey: Survey

    @property
    def members(self) -> dict[str, Etcd]:
        return {node.name: node.etcd for node in self.survey.control_planes if node.etcd}

    async def open_copy(self, name: str) -> None:
        """Start etcd on a copy of a member's data, and record whether it is intact, damaged or could not be tested."""
        copy = await self._probe(name, "repair-data", parse_copy, f"opening a copy of etcd's data on {name}")
        if isinstance(copy, Unknown):
            self._record(name, unverified=copy.reason)
        elif copy.error:
            self._record(name, damage=f"etcd cannot open a copy of its data: {copy.error}")
        else:
            member = self.members[name]
            data = member.data
            # etcd may open what the fact cannot read. Revision 1 is that of a member that has never had a key.
            if member.unreadable and copy.hash and copy.hash.revision > 1:
                data = replace(member.unreadable, revision=copy.hash.revision)
            if data:
                self._record(name, data=replace(data, members=copy.members))
            if data and copy.hash:
                await self._compare_copy(name, copy.hash)

    async def compare_running_members(self) -> None:
        """Record as damaged the members whose hash differs from the majority's.

        During the alarm CORRUPT, etcd applies no write and no compaction, so intact members are identical.
        """
        hashes = await self._hashes(0)
        expected, majority = self._majority(hashes)
        self.survey.hashes_agree = expected is not None
        for name, actual in hashes.items():
            if isinstance(actual, Unknown):
                self._record(name, unverified=actual.reason)
            elif expected and actual != expected:
                self._record(name, damage=_differs(expected, majority))

    async def _compare_copy(self, name: str, actual: KeyHash) -> None:
        """Record the member as damaged if its copy's hash differs from the majority's at the same revision.

        Hashes are comparable only after the same compaction. With kubeadm's settings, etcd makes this comparison when
        it starts, and exits if it fails.
        """
        expected, majority = self._majority(await self._hashes(actual.revision))
        if expected and expected.compacted == actual.compacted < actual.revision and expected.value != actual.value:
            self._record(name, damage=_differs(expected, majority))

    async def _hashes(self, revision: int) -> dict[str, Maybe[KeyHash]]:
        """Return the hash of each member with quorum at this revision, by node.

        0 means each member's current revision.
        """

        async def hash_of(name: str) -> Maybe[KeyHash]:
            key_hash = await self._probe(name, f"repair-hash {revision}", parse_hash, f"hashing etcd's data on {name}")
            return (
                key_hash if isinstance(key_hash, Unknown) else replace(key_hash, revision=revision or key_hash.revision)
            )

        names = [name for name, member in self.members.items() if member.quorum]
        return dict(zip(names, await asyncio.gather(*map(hash_of, names)), strict=True))

    def _majority(self, hashes: dict[str, Maybe[KeyHash]]) -> tuple[KeyHash | None, list[str]]:
        """Return the hash that a majority of etcd's members has, and their nodes; `(None, [])` if there is none."""
        for candidate, count in Counter(
            key_hash for key_hash in hashes.values() if isinstance(key_hash, KeyHash)
        ).items():
            if count >= self.survey.majority:
                return candidate, [name for name in hashes if hashes[name] == candidate]
        return None, []

    async def _probe[T](self, name: str, fact: str, parse: Callable[[Lines], T], doing: str) -> Maybe[T]:
        try:
            with track_wait(doing, None, routine=True):
                outputs = await self.world.nodes.probe(self.survey.nodes[name].machine, [fact])
        except AccessError as error:
            return Unknown(error.message)
        return read(outputs[fact.partition(" ")[0]], parse)

    def _record(self, name: str, **fields: Any) -> None:
        """Replace these fields of the node's `Etcd` in the survey."""
        self.survey.nodes[name] = replace(self.survey.nodes[name], etcd=replace(self.members[name], **fields))


def _differs(expected: KeyHash, majority: list[str]) -> str:
    return f"etcd's data differs from that of {some_of(majority)}, whose hashes agree at revision {expected.revision}"
