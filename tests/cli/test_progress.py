"""Progress of a run on terminals of any size, in a log, and as events for programs."""

import asyncio
import io
import json
import os
import pty
import subprocess
import sys
import termios
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from rich.console import Console

from kubectl_upgrade.cli.terminal.live_progress import LiveProgress
from kubectl_upgrade.cli.terminal.progress import JsonProgress, PlainProgress, Throttle, show_progress
from kubectl_upgrade.engine.run_state.events import (
    ApiAsked,
    Estimate,
    Event,
    Note,
    StageBegins,
    StepBegins,
    StepEnds,
    StepSays,
    StepWaits,
    TargetBegins,
    TargetEnds,
)
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.read import load_checked
from tests.support import golden

PLAN = load_checked((Path(__file__).parents[2] / "plans" / "canary-and-window.yaml").read_bytes(), "")
HOP = "v1.37.3"


@dataclass
class Watch:
    """A clock that the test sets."""

    seconds: float = 0.0

    def monotonic(self) -> float:
        return self.seconds

    def now(self) -> datetime:
        return datetime(2026, 1, 1, tzinfo=UTC) + timedelta(seconds=self.seconds)

    async def sleep(self, seconds: float) -> None:
        self.seconds += seconds


def _step(target: str, step: str = "drain-node", stage: str = "workers") -> StepId:
    return StepId(HOP, stage, target, step)


def _screen(width: int, height: int, events: list[tuple[float, Event]]) -> str:
    """Everything that is written to the terminal, without colours."""
    clock = Watch()
    file = io.StringIO()
    console = Console(file=file, width=width, height=height, force_terminal=True, color_system=None)
    live = LiveProgress(clock, PLAN, PlainProgress(clock, verbose=False), verbose=False, ticks=False, console=console)
    for at, event in events:
        clock.seconds = at
        live(event)
    live.draw()
    live.close()
    return file.getvalue()


def _batch(size: int) -> list[tuple[float, Event]]:
    names = tuple(f"w{number}" for number in range(1, size + 1))
    events: list[tuple[float, Event]] = [(0, StageBegins(HOP, "workers", names))]
    for name in names:
        events += [(1, TargetBegins(HOP, "workers", name)), (2, StepBegins(_step(name), "cordon and drain"))]
    return events


@pytest.mark.parametrize("width", [40, 80, 200])
def test_progress_fits_the_terminal(width: int) -> None:
    events = [
        *_batch(2),
        (3.0, StepWaits(_step("w1"), f"PDB shop/web allows 0 evictions now {'x' * 300}")),
        (20.0, ApiAsked("reads", answered=False, silent=7)),
    ]
    last = _screen(width, 24, events).rpartition("v1.37.3/workers, stage")[2]
    shown = last.partition("\x1b")[0]
    golden.check_lines(shown, "w1")
    golden.check_lines(shown, "18 s", "15 min")
    assert "waiting: PDB shop/web" in shown
    golden.check_lines(shown, "7 s")
    assert max(map(len, shown.splitlines())) <= width


def test_a_blocked_drain_shows_its_timeout_instead_of_its_estimate() -> None:
    blocked = [*_batch(1), (569.0, StepWaits(_step("w1"), "a PDB"))]
    shown = _screen(100, 24, blocked).rpartition("v1.37.3/workers, stage")[2].partition("\x1b")[0]
    golden.check_lines(shown, "left")
    golden.check_lines(shown, "9 min 27 s", "15 min", "2 h")
    assert "about" not in shown


def test_a_batch_of_200_leaves_room_for_the_rest() -> None:
    last = _screen(100, 30, _batch(200)).rpartition("v1.37.3/workers, stage")[2]
    shown = last.partition("\x1b")[0].splitlines()
    assert len(shown) < 30
    golden.check_lines(shown, "189")
    assert any("200 running" in line for line in shown)


def test_the_display_is_updated_without_events() -> None:
    clock = Watch()

    async def scenario() -> None:
        late = asyncio.Event()

        class Terminal(io.StringIO):
            def write(self, text: str) -> int:
                if "1 min 38 s" in text:
                    late.set()
                return super().write(text)

        console = Console(file=Terminal(), width=80, height=24, force_terminal=True, color_system=None)
        live = LiveProgress(clock, PLAN, PlainProgress(clock, verbose=False), verbose=False, console=console)
        for at, event in _batch(1):
            clock.seconds = at
            live(event)
        clock.seconds = 100
        await asyncio.wait_for(late.wait(), 30)
        live.close()

    asyncio.run(scenario())


def test_finished_steps_stay_on_the_terminal() -> None:
    events = [*_batch(1), (60.0, TargetEnds(HOP, "workers", "w1", "failed")), (61.0, Note("\x1b]0;pwned\x07"))]
    screen = _screen(100, 30, events)
    golden.check_lines(screen, "00:01:00", "59 s", "w1")
    assert "\\u001b]0;pwned\\u0007" in screen


def test_a_closed_terminal_does_not_end_the_run(capsys: pytest.CaptureFixture[str]) -> None:
    class Gone(io.StringIO):
        def write(self, _: str) -> int:
            raise OSError(5, "Input/output error")

    clock, console = Watch(), Console(file=Gone(), force_terminal=True, width=80)
    live = LiveProgress(clock, PLAN, PlainProgress(clock, verbose=False), verbose=False, ticks=False, console=console)
    for _, event in _batch(2):
        live(event)
    live(Note("noted"))
    live.close()
    output = capsys.readouterr().err
    assert output.count("switching to plain output") == 1
    assert "noted" in output


@pytest.mark.parametrize(
    ("results", "reported"),
    [("r w R w R w W", "r W"), ("r R w W", "r R"), ("w R w R W", "w W"), ("r R W w W", "r R w W")],
    ids=["writes-recover-later", "write-in-flight", "only-writes-fail", "two-outages"],
)
def test_an_outage_is_reported_once(results: str, reported: str) -> None:
    """Each letter is a read or a write, in upper case if it has succeeded."""
    events = {one: ApiAsked("reads" if one in "rR" else "writes", one.isupper(), 100) for one in "rRwW"}
    throttle = Throttle()
    assert [one for one in results.split() if throttle.api(events[one])] == reported.split()


def test_a_log_reports_long_waits_and_a_silent_api(capsys: pytest.CaptureFixture[str]) -> None:
    clock = Watch()
    progress = PlainProgress(clock, verbose=False)
    progress(StepBegins(_step("w1"), "cordon and drain"))
    for second in range(65):
        clock.seconds = second
        progress(StepWaits(_step("w1"), "a pod"))
        progress(ApiAsked("reads", answered=not 10 <= second < 20, silent=second - 9.0 if 10 <= second <= 20 else 1.0))
    progress(StepSays(_step("w1"), "chatter"))
    golden.check(capsys.readouterr().err.splitlines(), "00:00:14", "00:00:20", "00:00:45", "5 s", "11 s", "45 s")


def test_json_events_keep_their_fields(capsys: pytest.CaptureFixture[str]) -> None:
    """The fields are those listed in docs/reference/output.md."""
    progress = JsonProgress(Watch())
    step = _step("w1")
    estimate = {"seconds": 60, "line": "estimated", "others": {"drain-node": 6}}
    events: list[Event] = [
        Estimate(**estimate, control_planes={}),
        StageBegins(HOP, "workers", ("w1",)),
        TargetBegins(HOP, "workers", "w1"),
        StepBegins(step, "cordon and drain"),
        StepWaits(step, "a pod"),
        StepWaits(step, "a pod"),
        StepSays(step, "said"),
        StepEnds(step, "done", 1.23456),
        TargetEnds(HOP, "workers", "w1", "done"),
        ApiAsked("reads", answered=True, silent=1),
        ApiAsked("reads", answered=False, silent=7),
        Note("noted"),
    ]
    for event in events:
        progress(event)
    place = {"hop": HOP, "stage": "workers"}
    at_step = {**place, "target": "w1", "step": "drain-node"}
    found = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
    assert {entry.pop("time") for entry in found} == {"2026-01-01T00:00:00.000+00:00"}
    assert found == [
        {"event": "estimate", **estimate, "controlPlanes": {}},
        {"event": "stage-begins", **place, "targets": ["w1"]},
        {"event": "target-begins", **place, "target": "w1"},
        {"event": "step-begins", **at_step, "title": "cordon and drain"},
        {"event": "step-waits", **at_step, "missing": "a pod"},
        {"event": "step-says", **at_step, "line": "said"},
        {"event": "step-ends", **at_step, "how": "done", "seconds": 1.235},
        {"event": "target-ends", **place, "target": "w1", "how": "done"},
        {"event": "api-asked", "kind": "reads", "answered": False, "silent": 7},
        {"event": "note", "line": "noted"},
    ]
    documented = (Path(__file__).parents[2] / "docs/reference/output.md").read_text()
    assert [entry["event"] for entry in found if f"| `{entry['event']}` |" not in documented] == []


def test_the_last_event_says_how_the_run_ended(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(StepError), show_progress(Watch(), PLAN, "json"):
        raise StepError("w1 failed", fix="correct it")
    first, last = map(json.loads, capsys.readouterr().out.splitlines())
    assert (first["event"], first["to"]) == ("begins", "v1.37.3")
    assert (last["event"], last["exitCode"], last["message"], last["fix"]) == ("ends", 5, "w1 failed", "correct it")


@pytest.mark.slow
def test_a_whole_run_leaves_the_terminal_as_it_was() -> None:
    ours, its = pty.openpty()
    termios.tcsetwinsize(its, (30, 100))
    program = (Path(sys.executable).with_name("kubectl-upgrade_cp"), "rehearse", "--pace", "0")
    environment = os.environ | {"TERM": "xterm-256color", "NO_COLOR": "1", "COLUMNS": "100"}
    with subprocess.Popen(program, stdin=its, stdout=its, stderr=its, env=environment) as rehearsal:
        os.close(its)
        seen = b""
        with suppress(OSError):  # Linux reports this error when the other end is closed
            while part := os.read(ours, 1 << 16):
                seen += part
    os.close(ours)
    screen = seen.decode()
    assert rehearsal.returncode == 0
    assert "v1.37.3/workers, stage 10 of 11" in screen
    assert screen.rindex("\x1b[?25h") > screen.rindex("\x1b[?25l")  # the cursor is visible again
    assert "\x1b[3" not in screen  # because of NO_COLOR
    golden.check_lines(screen.rpartition("\x1b")[2], "v1.37.3")
    # a summary is shown in place of the plan's text
    assert "Upgrade of sample" in screen
    assert "apiVersion" not in screen
