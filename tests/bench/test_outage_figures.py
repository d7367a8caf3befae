"""The figures of `make bench-outages`."""

from bench.outages.figures import NO_DRAIN, ONE_NODE, SLOW_NEIGHBOR, Result, figures
from bench.upgrade.figures import DOCUMENTED, OURS, REPORTED
from bench.upgrade.machine import Load
from tests.lab.service_probe import Outage


def result(reported=None, **seconds):
    outages = {application: [Outage("12:00:00", each) for each in periods] for application, periods in seconds.items()}
    return Result(outages=outages, reported=reported, seconds=100, load=Load(), at="today", revision="abc")


def goals(case, ways):
    return {figure.name: (figure.value, figure.goal) for figure in figures(case, ways) if figure.goal != REPORTED}


def test_on_one_node_each_application_is_compared_with_the_manual_procedure_and_with_the_result():
    ways = {DOCUMENTED: result(web=[35], db=[34]), OURS: result({"db": 43}, web=[12], db=[30, 10])}
    assert goals(ONE_NODE, ways) == {
        "one-node-web-down-longer-than-documented": (-23, "at most 5"),
        "one-node-db-down-longer-than-documented": (6, "at most 5"),
        "one-node-ours-web-error-of-result": (-12, "between -10 and 10"),
        "one-node-ours-db-error-of-result": (3, "between -10 and 10"),
    }


def test_without_a_drain_the_goal_needs_no_other_way():
    assert goals(ONE_NODE, {NO_DRAIN: result({}, db=[2])}) == {
        "one-node-no-drain-db-down": (2, "at most 5"),
        "one-node-no-drain-db-error-of-result": (-2, "between -10 and 10"),
    }


def test_beside_a_slow_neighbor_the_database_has_a_ratio():
    ways = {DOCUMENTED: result(db=[160]), OURS: result({"db": 40}, db=[40])}
    assert goals(SLOW_NEIGHBOR, ways) == {
        "slow-neighbor-db-down-ratio-to-documented": (0.25, "at most 0.333"),
        "slow-neighbor-ours-db-error-of-result": (0, "between -10 and 10"),
    }
