"""Records a lab's cluster for as long as it exists, and judges the recording at the end."""

import json
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.planfile.read import load_checked
from tests.effects.judge import judge
from tests.effects.recorder import READY
from tests.lab import audit
from tests.lab.lab import Lab
from tests.lab.until import until

_ROOT = Path(__file__).parents[2]
_DIRECTORIES: dict[Path, Path] = {}
"""the lab that is being recorded → the directory of its recording"""


@contextmanager
def recorded(lab: Lab, purpose: str) -> Iterator[None]:
    """Fail at the end if the plugin has changed anything that `show --node` does not list."""
    directory = lab.place.effects / re.sub(r"\W+", "-", purpose)[:120]
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    with recorder(lab.place.disk, directory / "nodes.jsonl"):
        _DIRECTORIES[lab.place.root] = directory
        try:
            yield
        finally:
            save_requests(lab)
            del _DIRECTORIES[lab.place.root]
    verdict = judge(directory)
    sys.stdout.write(f"\n{verdict}\n")
    assert not verdict.missing, f"{verdict}\nTo judge it again: python -m tests.effects {directory}"


@contextmanager
def recorder(disk: Path, events: Path) -> Iterator[None]:
    """Run recorder.py, in its own session, so that Ctrl-C does not end it before the test."""
    program = [sys.executable, "-u", "-m", "tests.effects.recorder", disk]
    with events.open("w") as out:
        process = subprocess.Popen(program, cwd=_ROOT, stdin=subprocess.PIPE, stdout=out, start_new_session=True)
    try:
        until("the recorder", 120, lambda: "" if READY in events.read_text() or process.poll() else "it is starting")
        assert process.poll() is None, "the recorder has not started"
        yield
    finally:
        process.communicate()
    assert process.returncode == 0, f"the recorder has failed, so {events} is incomplete"


def keep(lab: Lab, name: str, text: str) -> None:
    """Save a file with the recording."""
    if directory := _DIRECTORIES.get(lab.place.root):
        (directory / name).write_text(text)


def seen_so_far(lab: Lab) -> set[tuple[str, str]]:
    """Each step with the kinds of its entries that have been confirmed. A recorder that sees nothing would pass."""
    save_requests(lab)
    return {(entry.step, entry.effect.kind) for entry in judge(_DIRECTORIES[lab.place.root]).seen}


def applying(lab: Lab, plan: bytes) -> None:
    """From now on, compare changes with this plan. A repair plan has no list, and an invalid plan changes nothing."""
    if b"kind: RepairPlan" in plan:
        without_list(lab)
        return
    try:
        load_checked(plan, "the plan")
    except PlanError:
        return
    _note(lab, plan)


def without_list(lab: Lab) -> None:
    """Until the next plan, the plugin's code is used in a way that has no list of changes."""
    _note(lab, b"")


def _note(lab: Lab, plan: bytes) -> None:
    if directory := _DIRECTORIES.get(lab.place.root):
        name = f"plan-{len(list(directory.glob('plan-*'))) + 1}.yaml" if plan else ""
        if plan:
            (directory / name).write_bytes(plan)
        with (directory / "plans.jsonl").open("a") as notes:
            notes.write(f"{json.dumps({'at': time.time_ns() / 1e9, 'plan': name})}\n")


def save_requests(lab: Lab) -> None:
    """Add the API servers' audit logs to the recording. Restoring a snapshot would revert them."""
    if directory := _DIRECTORIES.get(lab.place.root):
        file = directory / "api.jsonl"
        saved = file.read_text().splitlines() if file.exists() else []
        file.write_text("".join(f"{line}\n" for line in dict.fromkeys([*saved, *audit.lines(lab.place)])))
