"""Compare `plan` with `kubectl get`, on a real API server with 5,000 nodes and 50,000 pods simulated by kwok."""

import argparse
import json
import statistics
import sys
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.figures import MIB, Usage, exit_on_sigterm, log, print_figure, run_measured
from bench.scale.control_plane import KWOK_LOG, ControlPlane, build, run_control_plane
from bench.scale.fill import fill
from bench.scale.plan_once import FROM
from bench.upgrade.commits import REPOSITORY, source_of
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, NODES, PODS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.world import RealClock
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.place import Place
from tests.lab.timings import Timings
from tests.lab.until import until
from tests.lab.versions import Version

_VERSION = Version.parse("v1.37.3")  # the lab builds it too, so it is often in the cache
_CONTROL_PLANES = 3
# kube-proxy and a log agent run on each node. The others are 4 static pods of each control plane, 2 CoreDNS pods and
# 3 pods that have a PodDisruptionBudget.
_DAEMONS_PER_NODE, _OTHER_PODS = 2, 4 * _CONTROL_PLANES + 5
_BUDGETS = 50
_QUIET_SECONDS = 60


def main(words: Sequence[str] = ()) -> None:
    """Fill a cluster, then time `kubectl get -o json`, `kubectl get --raw` and `plan` in turn."""
    args = _parser().parse_args(words)
    place = Place.default()
    cache = Cache(place.cache, Timings(place.timings))
    programs = build(cache, _VERSION)
    other = source_of(args.commit, cache) if args.commit else None
    log(f"{programs.versions}")
    workers = args.nodes - _CONTROL_PLANES
    pods_per_worker = (args.pods - _OTHER_PODS - _DAEMONS_PER_NODE * args.nodes) // workers
    with TemporaryDirectory(dir="/var/tmp") as scratch, run_control_plane(programs, Path(scratch)) as control_plane:
        fill(control_plane, _add_budgets(sample(_CONTROL_PLANES, workers, FROM, pods_per_worker=pods_per_worker)))
        until("all pods run", 1800, lambda: _pending_pods(control_plane), every=5)
        until("kwok is idle", 1800, lambda: _kwok_busy(Path(scratch) / KWOK_LOG), every=5)
        _compare(control_plane, Path(scratch), args.rounds, other)


def _add_budgets(model: ModelCluster) -> ModelCluster:
    """Spread the pods of the namespace `shop` over many PodDisruptionBudgets."""
    for number, pod in enumerate(list(model.store.within(PODS, "shop"))):
        pod["metadata"]["labels"] = {**pod["metadata"]["labels"], "shard": str(number % _BUDGETS)}
    for shard in range(_BUDGETS):
        budget = objects.budget(f"web-{shard}", "shop", labels={"shard": str(shard)}, max_unavailable=1)
        model.store.add(BUDGETS, budget)
    return model


def _compare(control_plane: ControlPlane, folder: Path, rounds: int, other: Path | None) -> None:
    """`other`: the source of another commit, whose `plan` is timed in the same rounds."""
    plans, others, jsons, raws = [], [], [], []
    file = folder / "plan.yaml"
    queries = (["nodes", "-o=json"], ["pods", "-A", "-o=json"], ["pdb", "-A", "-o=json"])
    for _ in range(rounds):
        jsons.append(_kubectl(control_plane, *queries))
        raws.append(_kubectl(control_plane, *(["--raw", path] for path in (NODES, PODS, BUDGETS))))
        if other:
            others.append(_plan(control_plane, other, file))
        plans.append(_plan(control_plane, REPOSITORY, file))
    ours, json_, raw = (statistics.median(e.seconds for e in taken) for taken in (plans, jsons, raws))
    print_figure("plan-to-kubectl-json", ours / json_, "ratio", "<= 0.5")
    print_figure("plan-to-kubectl-raw", ours / raw, "ratio", "<= 2")
    print_figure("plan-seconds", ours, "s", f"<= {0.5 * json_:.1f}")
    print_figure("plan-cpu-seconds", statistics.median(e.cpu_seconds for e in plans), "s", "")
    print_figure("kubectl-json-seconds", json_, "s", "")
    print_figure("kubectl-raw-seconds", raw, "s", "")
    print_figure("plan-memory", max(e.mib for e in plans), "MiB", "<= 300")
    print_figure("kubectl-json-memory", max(e.mib for e in jsons), "MiB", "")
    print_figure("plan-size", file.stat().st_size / MIB, "MiB", "<= 2")
    if others:
        theirs = statistics.median(e.seconds for e in others)
        print_figure("other-commit-seconds", theirs, "s", "")
        print_figure("other-commit-cpu-seconds", statistics.median(e.cpu_seconds for e in others), "s", "")
        print_figure("plan-to-other-commit", ours / theirs, "ratio", "<= 1.1")


def _plan(control_plane: ControlPlane, source: Path, file: Path) -> Usage:
    argv = [sys.executable, "-P", "-m", "bench.scale.plan_once", str(control_plane.kubeconfig)]
    return run_measured(argv, file, env={"PYTHONPATH": f"{source}:{REPOSITORY}"})


def _kubectl(control_plane: ControlPlane, *queries: Sequence[str]) -> Usage:
    """Run `kubectl get` for each query. Returns the sum of their times and the highest memory."""
    base = [str(control_plane.kubectl), f"--kubeconfig={control_plane.kubeconfig}", "get"]
    used = [run_measured([*base, *words]) for words in queries]
    return Usage(sum(u.seconds for u in used), sum(u.cpu_seconds for u in used), max(u.mib for u in used))


def _pending_pods(control_plane: ControlPlane) -> str:
    """Report how many pods are not running yet."""
    selector = "status.phase%21%3DRunning"
    argv: list[str | Path] = [control_plane.kubectl, f"--kubeconfig={control_plane.kubeconfig}", "get", "--raw"]
    answer = json.loads(run([*argv, f"{PODS}?fieldSelector={selector}&limit=500"]).out)
    left = len(answer["items"])
    return f"{left} or more pods do not run yet" if left else ""


def _kwok_busy(log_file: Path) -> str:
    """Report whether kwok is still busy. On a slow machine, that takes minutes and would distort the measurement."""
    quiet = RealClock().now().timestamp() - log_file.stat().st_mtime
    return f"it last logged something {quiet:.0f} s ago" if quiet < _QUIET_SECONDS else ""


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m bench.scale_plan", description=__doc__)
    parser.add_argument("--nodes", type=int, default=5000)
    parser.add_argument("--pods", type=int, default=50_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--commit", help="also time `plan` of this commit")
    return parser


if __name__ == "__main__":
    exit_on_sigterm()
    main(sys.argv[1:])
