"""The outages that a run reports, beside those that a probe of the Services sees, and the whole output of that run."""

import json
import sys
import time
from datetime import datetime
from itertools import pairwise

import pytest

from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.figures import figure, show
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab import readiness, small_site
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A moved single replica and outages between two applies are reported within 5 s of what a probe sees.",
    "nodes": ["1+3"],
    "versions": "v1.33 to v1.34",
    "alone": True,
}

TOLERANCE_SECONDS = 5
MOST_LINES = 80
DAY = 24 * 3600


def apply(operator, plan, *flags, code=0):
    """Returns the lines that `apply` has printed without a terminal, and its longest silence in seconds."""
    process = operator.start("apply", str(plan), "--yes", *flags)
    lines, times = [], [time.monotonic()]
    for line in process.stderr:
        times.append(time.monotonic())
        lines.append(line.rstrip("\n"))
        sys.stdout.write(line)
    times.append(time.monotonic())
    lines += operator.end(process, code).stdout.splitlines()
    return lines, max(later - earlier for earlier, later in pairwise(times))


def replace_pod(lab, application):
    """Delete the only pod, and wait until its replacement serves."""
    (pod,) = small_site.pods(lab, application)
    lab.api.must("DELETE", f"{small_site.CORE}/pods/{pod['metadata']['name']}", {})
    small_site.wait(lab)


def kill_container(lab, application):
    """Kill the only container, and wait until the API shows that."""
    (pod,) = small_site.pods(lab, application)
    container = pod["status"]["containerStatuses"][0]["containerID"].removeprefix("containerd://")
    lab.run(pod["spec"]["nodeName"], f"ctr -n k8s.io tasks kill --signal SIGKILL {container}")

    def missing():
        return "" if readiness.pods({"items": small_site.pods(lab, application)}) else "it is still Ready"

    until(f"the end of {application}", 30, missing)


def seconds_after(since, clock):
    """From a time in the report to a time of day of the probe, which is local."""
    began = since.astimezone()
    hours, minutes, seconds = map(int, clock.split(":"))
    difference = (hours - began.hour) * 3600 + (minutes - began.minute) * 60 + seconds - began.second
    return (difference + DAY // 2) % DAY - DAY // 2


def side_by_side(periods, outages):
    """The start of each reported period, its seconds, and those of the probe. Then what only the probe has seen."""
    left = list(outages)
    for period in periods:
        since, seconds = datetime.fromisoformat(period["since"]), period["seconds"]
        within = [outage for outage in left if -TOLERANCE_SECONDS <= seconds_after(since, outage.clock) <= seconds + 1]
        left = [outage for outage in left if outage not in within]
        yield f"{since.astimezone():%H:%M:%S}", seconds, sum(outage.seconds for outage in within)
    yield from ((outage.clock, 0, outage.seconds) for outage in left)


def test_the_result_agrees_with_a_probe_from_outside(tmp_path):
    with new_cluster("outages beside a probe", 1, 3, **DOWNLOADED_HOP) as lab:
        small_site.deploy(lab, "w1")
        assert [pod["spec"]["nodeName"] for pod in small_site.pods(lab, "solo")] == ["w1"]
        operator, colleague = Operator(lab, tmp_path / "state"), Operator(lab, tmp_path / "colleague")
        plan = operator.plan(tmp_path / "p.yaml", *WAIVER)

        with small_site.probing(lab) as requests:
            first, first_silence = apply(operator, plan, "--only", "w1", code=8)
            small_site.wait(lab)
            # One outage is over before the next apply. The other one is not, because db needs 20 s to start.
            replace_pod(lab, "files")
            kill_container(lab, "db")
            status = json.loads(colleague.run("status", "-o", "json").stdout)
            second, second_silence = apply(operator, plan)
            small_site.wait(lab)

        downtime = json.loads(operator.run("report", "-o", "json").stdout)["downtime"]
        reported = {workload["name"].removeprefix("default/"): workload["periods"] for workload in downtime}
        rows = [
            (name, *row) for name in requests for row in side_by_side(reported.get(name, ()), requests[name].outages)
        ]
        for name, clock, seconds, probed in rows:
            show(f"{name:<6} from {clock}: reported {seconds:5.1f} s, probed {probed:5.1f} s")
        error = max(abs(seconds - probed) for _, _, seconds, probed in rows)
        figure("outages-largest-error", round(error, 1), "s", f"at most {TOLERANCE_SECONDS}")
        figure("upgrade-output", len(first + second), "lines of two applies", f"at most {MOST_LINES}")
        figure("upgrade-longest-silence", round(max(first_silence, second_silence), 1), "s", "at most 30")

        assert lines_with("\n".join(first), "Down during the run", "default/solo", "default/db", "default/files")
        assert lines_with(second[-1], "Upgraded 4 nodes", "default/solo", "default/db", "default/files")
        assert [workload["name"] for workload in status["down"]] == ["default/db"]
        assert (len(reported["files"]), len(reported["db"])) == (2, 2), "the drain of w1, and between the applies"
        assert error <= TOLERANCE_SECONDS
        assert len(first + second) <= MOST_LINES
