"""The real clock."""

from datetime import UTC, timedelta

from kubectl_upgrade.world import RealClock


async def test_the_clock_runs_in_utc() -> None:
    clock = RealClock()
    before, then = clock.monotonic(), clock.now()
    await clock.sleep(0.02)
    assert clock.monotonic() - before >= 0.02
    assert clock.now() - then < timedelta(seconds=5)
    assert then.tzinfo is UTC
