"""Measure each application's outage through its Service during an upgrade. Run as root: `python -m bench.outages`.

The cases are one node, and 1 + 2 nodes with a neighbor that takes 120 s to stop on the database's node. The figures
also use the saved results of ways that are not measured this time. Each result's directory has the upgrade's output.
"""

import argparse
import json
import shutil
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import NamedTuple

import msgspec

from bench.figures import exit_on_sigterm, log, print_figure
from bench.outages.figures import NO_DRAIN, ONE_NODE, SLOW_NEIGHBOR, Result, figures
from bench.upgrade import machine, verify
from bench.upgrade.cluster import SNAPSHOT, Cluster, running
from bench.upgrade.commits import revision
from bench.upgrade.documented import documented
from bench.upgrade.figures import DOCUMENTED, OURS
from bench.upgrade.ours import command, ours
from bench.upgrade.results import Measured, Size
from bench.upgrade.run import Run
from tests.lab import small_site
from tests.lab.errors import LabError
from tests.lab.place import Place
from tests.lab.versions import Version


class Case(NamedTuple):
    """A cluster, and the ways in which it is upgraded."""

    workers: int
    ways: Sequence[str]
    neighbor_stop_seconds: int = 0


CASES = {
    ONE_NODE: Case(workers=0, ways=(DOCUMENTED, OURS, NO_DRAIN)),
    SLOW_NEIGHBOR: Case(workers=2, ways=(DOCUMENTED, OURS), neighbor_stop_seconds=120),
}
UPGRADES: dict[str, Callable[[Run], Measured]] = {
    DOCUMENTED: documented,
    OURS: ours,
    NO_DRAIN: partial(ours, plan_flags=("--no-drain",)),
}
RESULT = "result.json"


def main(words: Sequence[str]) -> int:
    """Measure, and print the figures. Returns 1 if an upgrade failed; a missed goal is not a failure."""
    args = _parser().parse_args(words)
    hop = (args.hop[0], args.hop[1])
    results = args.results.resolve() / f"{hop[0]}-{hop[1]}"
    succeeded = []
    for case in args.cases:
        folders = {way: results / f"{case}-{way}" for way in CASES[case].ways}
        if selected := {way: folder for way, folder in folders.items() if way in args.ways}:
            succeeded += _measure_case(CASES[case], hop, selected)
        for figure in figures(case, _saved(folders)):
            print_figure(*figure)
    return 0 if all(succeeded) else 1


def _measure_case(case: Case, hop: tuple[Version, Version], folders: Mapping[str, Path]) -> list[bool]:
    """Create a cluster, and upgrade it in each way from the same snapshot."""
    for folder in folders.values():
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
    with running(Size(1, case.workers), hop) as lab:
        # On the last node, the neighbor is evicted only once.
        node = lab.nodes[-1].name
        small_site.deploy(lab, node)
        if case.neighbor_stop_seconds:
            small_site.deploy_neighbor(lab, node, case.neighbor_stop_seconds)
        lab.snapshot(SNAPSHOT)
        cluster = Cluster(lab, small_site.wait)
        return [_measure_way(cluster, way, folder) for way, folder in folders.items()]


def _measure_way(cluster: Cluster, way: str, folder: Path) -> bool:
    """Measure one upgrade and save the result. Returns False if it failed, so that others can follow."""
    log(f"{folder.name}: starting from the snapshot; logs in {folder}")
    try:
        result = measure(Run(cluster.fresh(), folder, at_once=1), way)
    except (LabError, OSError, ValueError) as error:
        log(json.dumps({"name": f"{folder.name}-failed", "value": f"{type(error).__name__}: {error}"}))
        return False
    finally:
        with suppress(LabError, OSError):  # a cluster that an upgrade has broken may have no logs
            cluster.lab.logs(folder / "nodes")
    (folder / RESULT).write_bytes(msgspec.json.format(msgspec.json.encode(result)))
    for application, outages in result.outages.items():
        periods = ", ".join(f"{outage.seconds:.1f} s from {outage.clock}" for outage in outages)
        log(f"{folder.name}: {application} was down for {periods or '0 s'}")
    return True


def measure(run: Run, way: str) -> Result:
    """Upgrade the cluster, and probe until it is upgraded and every application is back."""
    with small_site.probing(run.lab) as requests, machine.measuring(run.lab.place.disk) as load:
        measured = UPGRADES[way](run)
        # the manual procedure ends before the last node's pods have started
        verify.wait(run.lab, run.to, with_etcd=False)
        small_site.wait(run.lab)
    return Result(
        outages={application: sent.outages for application, sent in requests.items()},
        reported=None if way == DOCUMENTED else _reported(run),
        seconds=measured.seconds,
        load=load,
        at=datetime.now(UTC).isoformat(timespec="seconds"),
        revision=revision(),
    )


def _reported(run: Run) -> dict[str, float]:
    """The outages in the tool's own report, by application."""
    report = run.folder / "report.json"
    command(run, "report", "-o", "json", out=report)
    downtime = json.loads(report.read_text())["downtime"]
    return {workload["name"].removeprefix("default/"): workload["seconds"] for workload in downtime}


def _saved(folders: Mapping[str, Path]) -> dict[str, Result]:
    saved = {}
    for way, folder in folders.items():
        if (folder / RESULT).exists():
            saved[way] = msgspec.json.decode((folder / RESULT).read_bytes(), type=Result)
            log(f"{folder.name} was measured at {saved[way].at}, revision {saved[way].revision}")
    return saved


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m bench.outages", description=__doc__)
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES), help="default: all")
    ways = f"default: all; only {ONE_NODE} has {NO_DRAIN}"
    parser.add_argument("--ways", nargs="+", choices=UPGRADES, default=list(UPGRADES), help=ways)
    hop = [Version(1, 33, 4), Version(1, 34, 3)]
    parser.add_argument(
        "--hop", nargs=2, type=Version.parse, default=hop, metavar=("FROM", "TO"), help=f"default: {hop[0]} {hop[1]}"
    )
    default = Place.default().root / "bench-outages"
    parser.add_argument("--results", type=Path, default=default, metavar="FOLDER", help=f"default: {default}")
    return parser


if __name__ == "__main__":
    exit_on_sigterm()
    sys.exit(main(sys.argv[1:]))
