"""How long requests are repeated, and when a wait ends."""

import pytest

from kubectl_upgrade.engine.run_state.retry import retry_api, retry_ssh, until
from kubectl_upgrade.model.errors import ApiError, NodeUnreachableError, StepError
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world.pending import open_waits


@pytest.mark.parametrize(("seconds", "passes"), [(20, True), (100, False)])
async def test_a_starting_api_server_that_refuses_is_asked_again_for_a_minute(seconds: float, *, passes: bool) -> None:
    clock = simulated_world(sample(1, 0)).clock
    end = clock.monotonic() + seconds

    async def ask() -> str:
        if clock.monotonic() < end:
            raise ApiError("403 Forbidden", status=403, starting=True)
        return "well"

    if passes:
        assert await retry_api(clock, ask, 0) == "well"
    else:
        with pytest.raises(ApiError, match="403 Forbidden"):
            await retry_api(clock, ask)
        assert clock.monotonic() < end


@pytest.mark.parametrize("outage_begins", [0, 5], ids=["starts once", "exits and starts again"])
async def test_an_outage_does_not_use_up_the_minute_of_a_starting_api_server(outage_begins):
    clock = simulated_world(sample(1, 0)).clock
    began = clock.monotonic()

    async def ask():
        if began + outage_begins <= clock.monotonic() < began + 100:
            raise ApiError("no response", status=0)
        if clock.monotonic() < began + 110:
            raise ApiError("403 Forbidden", status=403, starting=True)
        return "ready"

    assert await retry_api(clock, ask) == "ready"


async def test_a_refusal_is_not_asked_again() -> None:
    clock = simulated_world(sample(1, 0)).clock

    async def ask() -> str:
        raise ApiError("403 Forbidden", status=403)

    with pytest.raises(ApiError, match="403 Forbidden"):
        await retry_api(clock, ask)
    assert clock.monotonic() == 0


async def test_a_wait_for_a_rebooting_node_says_so_with_the_last_error() -> None:
    clock = simulated_world(sample(1, 0)).clock
    told = []

    async def ask() -> None:
        told.extend(wait.what for wait in open_waits())
        raise NodeUnreachableError("no route to host")

    with pytest.raises(NodeUnreachableError, match=r"^no route to host$"):
        await retry_ssh(clock, ask, 2, expected="w1 is rebooting")
    assert told == ["w1 is rebooting; last attempt: no route to host"]


async def test_a_wait_outside_a_step_shows_its_last_failure() -> None:
    clock, told = simulated_world(sample(1, 0)).clock, []
    failures = ["cp2 is not Ready", "etcd has no leader"]

    async def missing() -> str | None:
        told.extend(wait.what for wait in open_waits())
        return failures.pop(0) if failures else None

    await until(clock, "the control plane", 60, missing, conclusive=True)
    assert told == [f"waiting for the control plane: {why}" for why in ("cp2 is not Ready", "etcd has no leader")]


@pytest.mark.parametrize(("answers", "seconds"), [("+++", 1), ("-+++", 3), ("+-+++", 3.5), ("++-++-+++", 7)], ids=str)
async def test_a_wait_ends_after_three_good_answers_in_a_row(answers: str, seconds: float) -> None:
    clock = simulated_world(sample(1, 0)).clock
    left = list(answers)

    async def answer() -> str | None:
        return None if left.pop(0) == "+" else "not yet"

    await until(clock, "rain", 60, answer, every_seconds=2)
    assert (left, clock.monotonic()) == ([], seconds)


@pytest.mark.parametrize(("answers", "seconds"), [("+", 0), ("-+++", 3)], ids=str)
async def test_one_good_answer_can_be_enough_if_none_was_bad(answers: str, seconds: float) -> None:
    clock = simulated_world(sample(1, 0)).clock
    left = list(answers)

    async def answer() -> str | None:
        return None if left.pop(0) == "+" else "not yet"

    await until(clock, "rain", 60, answer, every_seconds=2, at_first=1)
    assert (left, clock.monotonic()) == ([], seconds)


async def test_a_wait_that_fails_reports_the_last_answer() -> None:
    clock = simulated_world(sample(1, 0)).clock

    async def answer() -> str | None:
        return f"dry at {clock.monotonic():g}"

    with pytest.raises(StepError, match=r"timed out after 4 s waiting for rain: dry at 4$"):
        await until(clock, "rain", 4, answer, every_seconds=2)


async def test_a_wait_does_not_fail_on_an_answer_from_before_the_client_was_suspended() -> None:
    clock = simulated_world(sample()).clock
    answers = iter(["not yet", None, None, None])

    async def missing() -> str | None:
        answer = next(answers)
        await clock.sleep(1000 if answer else 0)
        return answer

    await until(clock, "a pod", 300, missing)
    assert next(answers, "all were used") == "all were used"


async def test_a_conclusive_answer_is_not_confirmed() -> None:
    clock = simulated_world(sample(1, 0)).clock
    left = ["not yet", "not yet", None]

    async def answer() -> str | None:
        return left.pop(0)

    await until(clock, "rain", 60, answer, conclusive=True)
    assert (left, clock.monotonic()) == ([], 2)


@pytest.mark.parametrize(("takes", "starts"), [(0.25, [0, 1, 2]), (3, [0, 3.5, 7])])
async def test_the_time_of_a_poll_counts_towards_the_interval(takes: float, starts: list[float]) -> None:
    """A slow poll is still followed by a pause: it may be slow because the node is busy."""
    clock = simulated_world(sample(1, 0)).clock
    asked = []

    async def answer() -> str | None:
        asked.append(clock.monotonic())
        await clock.sleep(takes)
        return "not yet" if len(asked) < len(starts) else None

    await until(clock, "rain", 60, answer, conclusive=True)
    assert asked == starts
