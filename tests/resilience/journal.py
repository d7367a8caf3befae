"""Truncated and damaged journals: a valid beginning is read, and a run can go on from it.

`python -m tests.resilience.journal [--flips N] [--every N] [--cuts N]`
"""

import argparse
import asyncio
import contextlib
import json
import os
import sys
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import cache
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any

from bench.figures import print_error, print_figure
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.state import StoredRun
from kubectl_upgrade.world.state.directory import DirectoryState
from kubectl_upgrade.world.state.journal import JournalFile, read_entries
from tests.resilience.crash_matrix import undisturbed
from tests.resilience.world import cluster, difference, state_of
from tests.support.operator import Operator

UID = "3f2b7c1e-0000-4000-8000-0123456789ab"
# when the client is killed, as a share of an undisturbed run
SHARES = (0.3, 0.6, 0.97)


def prefix_case(share_and_length: tuple[float, int]) -> str:
    """Kill the client and truncate its journal. Returns why the next apply failed, or an empty string."""
    share, length = share_and_length
    expected = undisturbed(3).state

    async def scenario() -> str:
        operator, stored, plan = await _killed(share)
        del stored.entries[length:]
        await operator.apply(plan)
        await asyncio.sleep(600)
        repeated = _repeated_actions(operator)
        return repeated or difference(await state_of(operator.model), expected)

    try:
        return loop.run(scenario())
    except Exception as bug:  # noqa: BLE001 - a broken case must not hide the others
        return f"{type(bug).__name__}: {bug}"


def _repeated_actions(operator: Operator) -> str:
    done = [(record.node, record.action) for record in operator.model.trace if record.exit_code == 0]
    repeated = sorted({pair for pair in done if done.count(pair) > 1})
    return f"done twice: {repeated}" if repeated else ""


async def _killed(share: float) -> tuple[Operator, StoredRun, Any]:
    model = cluster()
    operator = Operator(model, model.folder)
    plan = await operator.plan()
    nth = int(len(undisturbed(3).points) * share)  # counted from now on
    model.faults.add(Fault(kind="client-kill", moment="", nth=nth))
    with contextlib.suppress(ClientKilled):
        await operator.apply(plan)
    ((stored,),) = operator.folder.runs.values()
    return operator, stored, plan


@cache
def entries(share: float) -> tuple[str, ...]:
    """The journal of a run that was killed at this point."""
    undisturbed(3)

    async def scenario() -> tuple[str, ...]:
        _, stored, _ = await _killed(share)
        return tuple(stored.entries)

    return loop.run(scenario())


def damaged(flips: int, cuts: int = 1, seed: int = 0) -> list[str]:
    """Truncate a run's journal at every `cuts`th byte and flip bits in it.

    Returns the cases in which more than a beginning of the journal was read.
    """
    random = Random(seed)  # noqa: S311 - reproducible, no secret
    written = [json.loads(text) for text in entries(SHARES[-1])]
    with TemporaryDirectory() as folder:
        whole = asyncio.run(_write(Path(folder), written))
        path = Path(folder) / "journal.jsonl"
        wrong = [
            f"cut at byte {size}"
            for size in range(0, len(whole), cuts)
            if not _is_read_in_part(path, whole[:size], written)
        ]
        for _ in range(flips):
            bit = random.randrange(len(whole) * 8)
            broken = bytearray(whole)
            broken[bit // 8] ^= 1 << bit % 8
            wrong += [] if _is_read_in_part(path, bytes(broken), written) else [f"bit {bit}"]
        for _ in range(flips // 10):
            at, size = random.randrange(len(whole)), random.randint(2, 64)
            broken = bytearray(whole)
            broken[at : at + size] = random.randbytes(size)
            wrong += [] if _is_read_in_part(path, bytes(broken), written) else [f"{size} bytes at {at}"]
        # once with the class that also opens the file for writing
        path.write_bytes(whole[: len(whole) // 2])
        lines = JournalFile(path)
        lines.close()
        wrong += [] if list(lines.entries) == written[: len(lines.entries)] else ["opened for writing"]
    return wrong


async def _write(folder: Path, written: Sequence[Any]) -> bytes:
    journal = await DirectoryState(folder).begin(UID, "sha256:0")
    for entry in written:
        await journal.append(entry)
    await journal.close()
    return (journal.folder / "journal.jsonl").read_bytes()


def _is_read_in_part(path: Path, content: bytes, written: Sequence[Any]) -> bool:
    path.write_bytes(content)
    found = list(read_entries(path))
    return found == written[: len(found)]


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.journal")
    parser.add_argument("--flips", type=int, default=10_000)
    parser.add_argument("--every", type=int, default=1, help="only every Nth length")
    parser.add_argument("--cuts", type=int, default=1, help="cut the file at every Nth byte only")
    args = parser.parse_args(words)
    cases = [(share, n) for share in SHARES for n in range(0, len(entries(share)) + 1, args.every)]
    with ProcessPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(prefix_case, cases, chunksize=4))
    wrong = [
        f"killed at {case[0]}, {case[1]} entries left: {failure}"
        for case, failure in zip(cases, results, strict=True)
        if failure
    ]
    misread = damaged(args.flips, args.cuts)
    for line in (*wrong, *misread):
        print_error(line)
    print_figure("journal-wrong-resumes", len(wrong), "lengths", "== 0")
    print_figure("journal-misread", len(misread), "damages", "== 0")
    print_figure("journal-lengths", len(cases), "lengths", ">= 100")
    print_figure("journal-flips", args.flips, "bits", ">= 10000")
    return 1 if wrong or misread else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
