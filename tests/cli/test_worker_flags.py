"""Flags of `plan` that control how workers are upgraded."""

import subprocess
import sys
from pathlib import Path

import pytest

from kubectl_upgrade.cli.flags.workers import WorkerFlags, window_of
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.plan.window import Day, Window
from kubectl_upgrade.planner.options import PoolOptions, Selection
from tests.support import golden


@pytest.mark.parametrize(
    ("text", "days"),
    [
        ("22:00-04:00 Europe/Berlin", ()),
        ("Sat,Sun 22:00-04:00 Europe/Berlin", ("sat", "sun")),
        ("mon-wed,fri 22:00-04:00  Europe/Berlin ", ("mon", "tue", "wed", "fri")),
        ("sun-mon 22:00-04:00 Europe/Berlin", ("mon", "sun")),
    ],
)
def test_a_window_can_be_written_in_several_ways(text: str, days: tuple[Day, ...]) -> None:
    assert window_of(text) == Window(days=days, from_="22:00", to="04:00", zone="Europe/Berlin")


@pytest.mark.parametrize(
    "text",
    [
        "22:00-04:00",
        "at night",
        "22-04 UTC",
        "22:00-24:01 UTC",
        "24:00-04:00 UTC",
        "22:00-22:00 UTC",
        "22:00-04:00 Europe/Nowhere",
        "22:00-04:00 ../../etc/passwd",
        "someday 22:00-04:00 UTC",
        "mon-tue-wed 22:00-04:00 UTC",
        "mon- 22:00-04:00 UTC",
    ],
)
def test_invalid_windows_are_refused(text: str) -> None:
    with golden.raises(UsageError) as refused:
        window_of(text)
    assert refused.value.fix


def test_flags_become_options_of_the_planner() -> None:
    flags = WorkerFlags(
        canary=1,
        soak=600,
        pause_after_canary=True,
        max_failures=2,
        on_drain_timeout="skip-node",
        drain_limit=7200,
        select=["tier=web"],
        exclude=["w1"],
        window="22:00-04:00 UTC",
    )
    assert flags.pool_options() == PoolOptions(
        canary=1,
        soak_seconds=600,
        pause=True,
        max_failures=2,
        on_drain_timeout="skip-node",
        drain_limit_seconds=7200,
        window=Window(from_="22:00", to="04:00", zone="UTC"),
    )
    assert flags.selection() == Selection(select=("tier=web",), exclude=("w1",))


@pytest.mark.parametrize("flags", [WorkerFlags(soak=5), WorkerFlags(pause_after_canary=True)])
def test_a_soak_time_or_pause_needs_a_canary(flags: WorkerFlags) -> None:
    with pytest.raises(UsageError, match="need a canary"):
        flags.pool_options()


@pytest.mark.slow
def test_a_simulated_run_goes_on_when_the_window_opens(tmp_path: Path) -> None:
    """Simulated clusters start at midnight, UTC."""
    program, root = Path(sys.executable).with_name("kubectl-upgrade_cp"), Path(__file__).parents[2]
    plan = tmp_path / "p.yaml"
    plan.write_text((root / "plans/canary-and-window.yaml").read_text().replace('from: "22:00"', "from: 02:00"))
    words: list[str | Path] = [program, "rehearse", plan, "--pace", "0"]
    done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    golden.check_lines(done.stdout, "2026-01-01", "Europe/Berlin")
    golden.check_lines(done.stdout, "v1.37.3/canary")
    golden.check_lines(done.stdout, "v1.37.3", "locks")
