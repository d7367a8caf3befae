"""The timing of the polling loop."""

import asyncio

import pytest

from kubectl_upgrade.world.polling import Polls


class CountingClock:
    now = 0.0

    def monotonic(self):
        return self.now

    async def sleep(self, seconds):
        self.now += seconds


def starts(limit, durations=(), confirmed=()):
    """When the polls of a wait begin that polls every 4 s, and never succeeds."""

    async def wait():
        clock, times = CountingClock(), []
        polls = Polls(clock, 4, limit)
        async for number in polls:
            times.append(clock.now)
            clock.now += dict(enumerate(durations)).get(number, 0)
            if number in confirmed:
                polls.again_soon()
        return times

    return asyncio.run(wait())


@pytest.mark.parametrize(("limit", "expected"), [(0, [0]), (8, [0, 4, 8]), (9, [0, 4, 8, 12])])
def test_the_last_poll_is_at_or_after_the_timeout(limit, expected):
    assert starts(limit) == expected


def test_a_slow_poll_shortens_the_pause_by_at_most_half():
    assert starts(12, durations=(1, 7)) == [0, 4, 13]


def test_a_success_is_confirmed_even_after_the_timeout():
    assert starts(4, confirmed={1}) == [0, 4, 4.5]


def test_only_the_first_suspension_of_the_client_extends_the_timeout():
    assert starts(4, durations=(500, 500)) == [0, 502]
