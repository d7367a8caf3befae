"""Compare methods of upgrading lab clusters. Run as root: `python -m bench.upgrade`."""

import argparse
import json
import shutil
import sys
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from itertools import product
from pathlib import Path

from bench.figures import exit_on_sigterm, log, print_figure
from bench.upgrade import clients, machine, verify, workload
from bench.upgrade.ansible import ansible, installed
from bench.upgrade.cluster import Cluster, created
from bench.upgrade.commits import REPOSITORY, is_commit, revision, source_of
from bench.upgrade.documented import documented
from bench.upgrade.figures import ANSIBLE, DOCUMENTED, NO_HOLD, OURS, PREPARED, figures
from bench.upgrade.ours import ours, roll_back
from bench.upgrade.results import Key, Measured, Result, Results, Rollback, Size
from bench.upgrade.run import Run
from bench.upgrade.versions import FROM, TO
from tests.lab.errors import LabError
from tests.lab.host import run as run_program
from tests.lab.place import Place
from tests.lab.probe import FIRST_FAILURES, LIGHT

UPGRADES: dict[str, Callable[[Run], Measured]] = {
    DOCUMENTED: documented,
    ANSIBLE: ansible,
    OURS: ours,
    NO_HOLD: partial(ours, hold=False),
    PREPARED: partial(ours, prepare=True),
}
# In smaller clusters workers are upgraded one at a time, so that the others can run the pods.
TWO_WORKERS_AT_ONCE_FROM = 4


def main(words: Sequence[str]) -> int:
    """Measure what has no saved result yet, and print all figures. Returns 1 if an upgrade failed."""
    args = _parser().parse_args(words)
    args.results = args.results.resolve()  # some commands run in another directory
    args.results.mkdir(parents=True, exist_ok=True)
    results = Results(args.results / "results.json")
    failed: list[str] = []
    single = args.control_planes == 1
    ways = args.ways or ([OURS, NO_HOLD, DOCUMENTED] if single else [DOCUMENTED, ANSIBLE, OURS])
    workers = args.workers or ([1] if single else [2, 6])
    sizes = [Size(args.control_planes, count, mib) for count, mib in product(workers, args.etcd_mib)]
    for size in sizes:
        # the methods take turns, so that other load on the machine affects all of them equally
        keys = [
            (size, way, number)
            for number, way in product(range(1, args.rounds + 1), ways)
            if way == OURS or number == 1 or not args.others_once
        ]
        missing = [key for key in keys if args.again or key not in results]
        if missing:
            failed += _measure_cluster(size, missing, results, args)
    known = results.of(sizes, ways)
    for result in known:
        log(f"{_name(result.key)} was measured at {result.at}, revision {result.revision}")
    for figure in figures(known):
        print_figure(*figure)
    return 1 if failed else 0


def _measure_cluster(size: Size, missing: Sequence[Key], results: Results, args: argparse.Namespace) -> list[str]:
    """Create a cluster and measure these upgrades. Returns the names of those that failed."""
    done: list[Key] = []
    try:
        with created(size, args.source, keep=args.keep) as cluster:
            if any(way == ANSIBLE for _, way, _ in missing):
                installed(cluster.lab.cache)
            if size.control_planes == 1:
                clients.build_client(cluster.lab.cache)
            for key in missing:
                results.forget(key)
                if _measure_upgrade(cluster, key, results, args):
                    done.append(key)
    except LabError as error:  # the lab failed, not an upgrade; a cluster of another size may still work
        log(json.dumps({"name": f"{size}-failed", "value": str(error)}))
    return [_name(key) for key in missing if key not in done]


def _measure_upgrade(cluster: Cluster, key: Key, results: Results, args: argparse.Namespace) -> bool:
    """Measure one upgrade and save the result. Returns False if it failed, so that others can follow."""
    size, way, number = key
    name = _name(key)
    folder = args.results / name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    log(f"{name}: starting from the snapshot; logs in {folder}")
    try:
        source = source_of(way, cluster.lab.cache) if is_commit(way) else None
        run = Run(cluster.fresh(), folder, at_once=2 if size.workers >= TWO_WORKERS_AT_ONCE_FROM else 1, source=source)
        result = measure(run, key, old_syn_timing=number == args.old_syn_round)
        results.keep(result)
        _log_result(result)
        if args.rollback and way == OURS:
            rollback = measure_rollback(run)
            results.keep(replace(result, rollback=rollback))
            log(f"{name}: rollback in {rollback.seconds:.0f} s; {rollback.writes.line()}")
    except (LabError, OSError, ValueError) as error:
        log(json.dumps({"name": f"{name}-failed", "value": f"{type(error).__name__}: {error}"}))
        with suppress(LabError, OSError):  # the upgrade's own error is logged already
            cluster.lab.logs(folder / "nodes")
        return False
    return True


def measure(run: Run, key: Key, *, old_syn_timing: bool) -> Result:
    """Upgrade the cluster while clients measure the API. Fails unless every node is upgraded afterwards."""
    lab, (size, way, number) = run.lab, key
    probe = in_cluster = None
    with ExitStack() as stack:
        if size.control_planes == 1:
            in_cluster = stack.enter_context(clients.running(lab, run.folder, old_syn_timing=old_syn_timing))
        else:
            probe = stack.enter_context(lab.probe(LIGHT))
        load = stack.enter_context(machine.measuring(lab.place.disk))
        measured = UPGRADES[OURS if is_commit(way) else way](run)
    verify.wait(lab, TO)
    workload.wait(lab)
    return Result(
        workers=size.workers,
        etcd_mib=size.etcd_mib,
        way=way,
        round=number,
        control_planes=tuple(run.control_planes),
        measured=measured,
        reads=probe.read if probe else None,
        writes=probe.write if probe else None,
        in_cluster=in_cluster,
        load=load,
        at=datetime.now(UTC).isoformat(timespec="seconds"),
        revision=revision(),
    )


def measure_rollback(run: Run) -> Rollback:
    """Roll the upgrade back while a probe measures the API. Fails unless every node has the old version afterwards."""
    with run.lab.probe(LIGHT) as probe, machine.measuring(run.lab.place.disk) as load:
        seconds = roll_back(run)
    verify.wait(run.lab, FROM, with_etcd=False)
    workload.wait(run.lab)
    return Rollback(seconds=seconds, reads=probe.read, writes=probe.write, load=load)


def _log_result(result: Result) -> None:
    name = _name(result.key)
    log(f"{name}: {result.measured.seconds:.0f} s, kubeadm {result.kubeadm:.0f} s of it on control planes")
    if result.load:
        log(f"{name}: CPUs {result.load.busy:.0%} busy, {result.load.stolen:.0%} stolen by the hypervisor")
    if result.in_cluster:
        log(f"{name}: operator restarts: {result.in_cluster.operator_restarts}")
        for client, seen in result.in_cluster.clients.items():
            log("\n    ".join([f"{name}: {client}: {seen}", *seen.failures[:FIRST_FAILURES]]))


def _name(key: Key) -> str:
    size, way, number = key
    return f"{size}-{way}-{number}"


def _way(word: str) -> str:
    """Refuse an unknown commit before a cluster is created."""
    verify_commit = ["git", "rev-parse", "--quiet", "--verify", f"{word}^{{commit}}"]
    if word in UPGRADES or (is_commit(word) and run_program(verify_commit, cwd=REPOSITORY, check=False).out):
        return word
    raise argparse.ArgumentTypeError(f"{word} is not one of {', '.join(UPGRADES)}, or a commit of this repository")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m bench.upgrade", description=__doc__)
    parser.add_argument("--control-planes", type=int, choices=(1, 3), default=3)
    parser.add_argument("--workers", type=int, nargs="+", help="default: 2 and 6, or 1 with one control plane")
    parser.add_argument("--etcd-mib", type=int, nargs="+", default=[0], help="amounts of data to add to etcd")
    ways = (
        f"{', '.join(UPGRADES)}, or the hash of a commit of this tool; "
        f"default: {OURS}, {DOCUMENTED}, and {NO_HOLD} with one control plane or {ANSIBLE} with three"
    )
    parser.add_argument("--ways", nargs="+", type=_way, help=ways)
    parser.add_argument("--rounds", type=int, default=3, help="how often each way is measured")
    parser.add_argument("--others-once", action="store_true", help=f"after the first round, measure only {OURS}")
    old_syn = "with one control plane: in this round, clients repeat a SYN as Linux does before 6.5"
    parser.add_argument("--old-syn-round", type=int, metavar="ROUND", help=old_syn)
    parser.add_argument("--rollback", action="store_true", help=f"also measure the rollback after {OURS}")
    parser.add_argument("--again", action="store_true", help="also measure what has a saved result")
    parser.add_argument(
        "--source", default="", metavar="v1.N", help="build both versions from this minor's source: quicker"
    )
    parser.add_argument("--keep", action="store_true", help="leave the last cluster up")
    default = Place.default().root / "bench-upgrade"
    parser.add_argument("--results", type=Path, default=default, metavar="FOLDER", help=f"default: {default}")
    return parser


if __name__ == "__main__":
    exit_on_sigterm()
    sys.exit(main(sys.argv[1:]))
