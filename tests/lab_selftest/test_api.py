"""The lab's API client repeats requests that a cluster under upgrade has lost, but no refused ones."""

from collections.abc import Callable

import pytest

from tests.lab.api import insist
from tests.lab.errors import LabError, TimedOutError

type Outcome = Exception | tuple[int, str]
LOST = ConnectionResetError("reset")


def _server(*outcomes: Outcome) -> Callable[[], tuple[int, str]]:
    """Give these answers in order. Any further request is an error."""
    left = iter(outcomes)

    def ask() -> tuple[int, str]:
        outcome = next(left)
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    return ask


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("method", "lost", "code"),
    [
        ("GET", [], 200),
        ("GET", [LOST, LabError("cut off"), (503, "starting")], 200),
        ("POST", [(500, "etcdserver: request timed out")], 201),
        ("POST", [LOST], 409),  # it exists because the lost request has created it
        ("DELETE", [LOST], 404),
        ("DELETE", [], 404),  # it never existed
    ],
)
def test_a_lost_request_is_sent_again(method: str, lost: list[Outcome], code: int) -> None:
    assert insist(method, "/it", _server(*lost, (code, "the last answer"))) == "the last answer"


@pytest.mark.parametrize(("method", "code"), [("GET", 404), ("POST", 409), ("POST", 403), ("PATCH", 404), ("PUT", 409)])
def test_a_refused_request_fails_at_once(method: str, code: int) -> None:
    with pytest.raises(LabError, match=f"{method} /it: {code}: no"):
        insist(method, "/it", _server((code, "no")))


def test_a_silent_server_is_reported_with_the_last_error() -> None:
    with pytest.raises(TimedOutError, match="GET /it: not within 0 s; last seen: ConnectionResetError: reset"):
        insist("GET", "/it", _server(LOST), patience=0)
