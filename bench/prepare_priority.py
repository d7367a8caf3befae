"""Measure `prepare` beside a saturated API server on 1 + 1 nodes, with normal and with low priority for its actions."""

import argparse
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http import HTTPStatus
from pathlib import Path

from bench.figures import exit_on_sigterm, log, print_figure
from bench.upgrade import cluster, machine
from bench.upgrade.figures import REPORTED
from bench.upgrade.ours import command, make_plan
from bench.upgrade.results import Size
from bench.upgrade.run import Run
from tests.lab.api import Api
from tests.lab.errors import CommandError, LabError
from tests.lab.lab import Lab
from tests.lab.probe import LIGHT, OBJECTS, Request, report

CLIENTS = 8
BASELINE_SECONDS = 10
SLICE = "background.slice"
# Weights only compare siblings, so the slice has to be at the top, beside the pods. It is started for both priorities:
# with cgroup v1, that also gives system.slice the weight that it always has with cgroup v2.
_SET_PRIORITY = f"""
set -eu
cd /run/systemd/system
printf '[Slice]\\nCPUWeight=10\\nIOWeight=10\\nCPUAccounting=yes\\n' >{SLICE}
mkdir -p upgrade-cp-.service.d
printf '[Service]\\nSlice=%s\\n' "$slice" >upgrade-cp-.service.d/priority.conf
systemctl daemon-reload
systemctl start {SLICE}
systemd-run --quiet --pipe --unit=upgrade-cp-priority-test grep -E '[:,]cpu[:,]' /proc/self/cgroup </dev/null
"""


def main(words: Sequence[str]) -> None:
    """Alternate between the priorities. Every run starts from the same snapshot."""
    args = _parser().parse_args(words)
    with cluster.created(Size(1, 1), args.source) as made:
        logs = made.lab.place.root / "bench-prepare"
        shutil.rmtree(logs, ignore_errors=True)
        logs.mkdir()
        plan = None
        for number in range(1, args.rounds + 1):
            for priority, unit_slice in (("normal", "system.slice"), ("low", SLICE)):
                lab = made.fresh()
                plan = plan or make_plan(Run(lab, logs, at_once=1))
                measure(Run(lab, logs / f"{priority}-{number}", at_once=1), plan, unit_slice, args.limit)


def measure(run: Run, plan: Path, unit_slice: str, limit: float) -> None:
    """Print the API's figures before and during one `prepare`."""
    lab, name = run.lab, run.folder.name
    run.folder.mkdir()
    cgroup = lab.run("cp1", f"slice={unit_slice}{_SET_PRIORITY}").out.strip()
    if unit_slice not in cgroup:
        raise LabError(f"the priority has no effect: actions on cp1 run in {cgroup}, not in {unit_slice}")
    log(f"{name}: actions on cp1 run in {cgroup}; logs in {run.folder}")
    _create_config_maps(lab.api)
    with _saturated(lab, f"before-prepare-{name}"):
        time.sleep(BASELINE_SECONDS)  # noqa: TID251 - the length of a measurement
    with _saturated(lab, f"during-prepare-{name}"):
        began, outcome = time.monotonic(), "finished"
        try:
            command(run, "prepare", plan, limit=limit)
        except CommandError as error:  # starving the actions is a result, too
            log(str(error))
            outcome = "unfinished" if isinstance(error.__cause__, subprocess.TimeoutExpired) else "failed"
        print_figure(f"prepare-{outcome}-after-{name}", time.monotonic() - began, "s", REPORTED)


def _create_config_maps(api: Api) -> None:
    """Many small keys make a list expensive for the server, and cheap for a client that does not parse it."""
    data = {f"k{number}": "" for number in range(2000)}
    for number in range(20):
        api.must("POST", OBJECTS, {"metadata": {"name": f"load-{number}"}, "data": data})


@contextmanager
def _saturated(lab: Lab, name: str) -> Iterator[None]:
    """List ConfigMaps without a pause within this context, beside the usual probe. Then print the figures."""
    ended, began = threading.Event(), time.monotonic()
    with lab.probe(LIGHT) as probe, machine.measuring(lab.place.disk) as load, ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(_list_until, ended, lab.api) for _ in range(CLIENTS)]
        try:
            yield
        finally:
            ended.set()
    lists = report("list", sorted(request for client in clients for request in client.result()))
    print_figure(f"lists-{name}", (lists.requests - lists.failures) / (time.monotonic() - began), "1/s", REPORTED)
    print_figure(f"processors-busy-{name}", 100 * load.busy, "%", REPORTED)
    for requests in (lists, probe.write):
        print_figure(f"{requests.kind}s-p50-{name}", 1000 * requests.p50, "ms", REPORTED)
        print_figure(f"{requests.kind}s-p99-{name}", 1000 * requests.p99, "ms", REPORTED)
        print_figure(f"{requests.kind}s-failed-{name}", requests.failures, "requests", REPORTED)


def _list_until(ended: threading.Event, api: Api) -> list[Request]:
    requests = []
    while not ended.is_set():
        began = time.monotonic()
        try:
            code = api.exchange("GET", f"{OBJECTS}?resourceVersion=0", None, {})[0]
            failure = "" if code == HTTPStatus.OK else str(code)
        except (OSError, LabError) as error:
            failure = repr(error)
        requests.append(Request(began, time.monotonic() - began, failure))
    return requests


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m bench.prepare_priority", description=__doc__)
    parser.add_argument("--rounds", type=int, default=1, help="how often each priority is measured")
    parser.add_argument("--limit", type=float, default=110, metavar="SECONDS", help="stop a `prepare` after this time")
    parser.add_argument("--source", default="", metavar="v1.N", help="build both versions from this minor's source")
    return parser


if __name__ == "__main__":
    exit_on_sigterm()
    main(sys.argv[1:])
