"""Forecast the drains of 200 nodes with 5,000 pods, on a real etcd, kube-apiserver and kube-scheduler."""

import argparse
import re
import resource
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.figures import exit_on_sigterm, log, print_figure
from bench.scale.fill import furnish_node, furnish_pod
from kubectl_upgrade.forecast.drains import Drains, DrainStage
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.forecast import ForecastDrains
from tests.forecast.objects import HOSTNAME, Objects, node, one_per_node, pod
from tests.forecast.real_copy import RealCopy, real_copy

_REPLICAS = 10
_TICKS_PER_SECOND = 100  # of CPU times in /proc


def main(words: Sequence[str] = ()) -> None:
    """Fill a cluster, start its components again as the step does, and rehearse with a tenth of the nodes at once."""
    args = _parser().parse_args(words)
    nodes = [f"w{number}" for number in range(args.nodes)]
    drains = Drains(stages=[DrainStage(nodes, max(args.nodes // 10, 1))], limit_seconds=args.limit)
    with TemporaryDirectory(dir="/var/tmp") as scratch:
        with real_copy(Path(scratch)) as copy:
            _fill(copy, nodes, args.pods)
        log("the cluster is filled")
        began, cpu_before = time.monotonic(), _cpu_seconds()
        with real_copy(Path(scratch)) as copy, copy.scheduler():
            started, trial_mib, client_before = time.monotonic(), _components_mib(), time.process_time()
            forecast = copy.forecast(drains)
            ended, node_mib, cpu = time.monotonic(), _components_mib(), _cpu_seconds() - cpu_before
    log(forecast.summary())
    client_mib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print_figure("forecast-seconds", ended - began, "s", "<= 120")
    print_figure("forecast-start-seconds", started - began, "s", "")
    print_figure("forecast-drains-rehearsed", forecast.rehearsed, "drains", "")
    print_figure("forecast-node-cpu-seconds", cpu, "s", "")
    print_figure("forecast-client-cpu-seconds", time.process_time() - client_before, "s", "")
    print_figure("forecast-memory-beyond-trial", node_mib - trial_mib + client_mib, "MiB", "<= 1024")
    print_figure("forecast-node-memory", node_mib, "MiB", "")
    print_figure("forecast-client-memory", client_mib, "MiB", "")


def _fill(copy: RealCopy, nodes: Sequence[str], pods: int) -> None:
    """Deployments of 10 replicas. Every fifth has a PDB, every tenth anti-affinity; 1 % of the pods are pinned."""

    def create_node(name: str) -> None:
        manifest = node(name)
        furnish_node(manifest)
        objects.nodes(manifest)

    def create_pod(number: int) -> None:
        deployment, replica = divmod(number, _REPLICAS)
        name, place = f"app{deployment}", nodes[(deployment * 7 + replica * (len(nodes) // _REPLICAS + 1)) % len(nodes)]
        manifest = pod(name, replica) | {"status": {}}
        furnish_pod(manifest)
        if deployment % 10 == 0:
            manifest["spec"]["affinity"] = one_per_node(name)
        if deployment % 100 == 1:
            manifest["spec"]["nodeSelector"] = {HOSTNAME: place}
        objects.run(manifest, place)
        if deployment % 5 == 0 and replica == 0:
            objects.pdb(name, _REPLICAS)

    with closing(Objects(copy)) as objects, ThreadPoolExecutor(4) as pool:
        list(pool.map(create_node, nodes))
        list(pool.map(create_pod, range(pods)))


def _components() -> list[Path]:
    """The processes of etcd, kube-apiserver and kube-scheduler, in /proc."""
    children = (pid for task in Path("/proc/self/task").iterdir() for pid in (task / "children").read_text().split())
    return [Path("/proc", pid) for pid in children]


def _components_mib() -> float:
    """The sum of their peak memory."""
    status = "".join((process / "status").read_text() for process in _components())
    return sum(map(int, re.findall(r"VmHWM:\s+(\d+)", status))) / 1024


def _cpu_seconds() -> float:
    """CPU time of the components, and of the processes that have ended, such as the relay."""
    fields = ((process / "stat").read_text().rpartition(")")[2].split() for process in _components())
    ended = resource.getrusage(resource.RUSAGE_CHILDREN)
    return sum(int(one[11]) + int(one[12]) for one in fields) / _TICKS_PER_SECOND + ended.ru_utime + ended.ru_stime


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m bench.forecast", description=__doc__)
    parser.add_argument("--nodes", type=int, default=200)
    parser.add_argument("--pods", type=int, default=5000)
    default = ForecastDrains(version=Version.parse("v1.37.3")).limit_seconds
    parser.add_argument("--limit", type=int, default=default, help="the step's limitSeconds")
    return parser


if __name__ == "__main__":
    exit_on_sigterm()
    main(sys.argv[1:])
