"""How the probe of Services turns requests into outages."""

from tests.lab.service_probe import EVERY, Outage, Request, Requests


def good(began, seconds=0.01):
    return Request(began, f"at {began}", seconds, "")


def refused(began):
    return Request(began, f"at {began}", 0.001, "refused")


def test_an_outage_lasts_until_the_next_good_request_however_few_were_sent():
    requests = Requests([good(0), refused(1), refused(9), good(21), good(22), refused(23), good(25)])
    assert requests.outages == [Outage("at 1", 20), Outage("at 23", 2)]
    assert (requests.sent, requests.failures) == (7, ["at 1 refused", "at 9 refused", "at 23 refused"])


def test_a_request_that_succeeds_only_with_a_repeated_syn_is_an_outage_but_no_failure():
    requests = Requests([good(0), good(1, seconds=3.1), good(3, seconds=1.02), good(4)])
    assert requests.outages == [Outage("at 1", 3)]
    assert requests.failures == []


def test_an_outage_at_the_end_counts():
    assert Requests([good(0), refused(1), refused(5)]).outages == [Outage("at 1", 4 + EVERY)]
