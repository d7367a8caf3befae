"""Measure the memory of `apply DIR` on simulated fleets of several sizes (Linux).

The plugin's processes are real, and build their real clients from a kubeconfig with one context per cluster. The
simulated clusters are in this process, so they are not counted; neither are TLS sessions and ssh processes.
"""

import argparse
import re
import resource
import sys
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.figures import log, print_figure
from tests.waves.fleet import Fleet

_PARALLEL = 8
# One cluster in so many is upgraded. The others are at the target, so their processes only run the checks and take the
# lock: that costs the parent as much memory, and takes a third of the time to simulate.
_UPGRADED = 50


def main(words: Sequence[str] = ()) -> None:
    """Apply a wave of each size, and print the figures."""
    parser = argparse.ArgumentParser(prog="python -m bench.wave", description=__doc__)
    parser.add_argument("clusters", type=int, nargs="*", default=[100, 1000])
    sizes: list[int] = parser.parse_args(words).clusters
    # each simulated cluster has an event loop, with three file descriptors
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    parents, plan_kib = [], 0.0
    for size in sizes:
        with TemporaryDirectory() as home, closing(Fleet(Path(home))) as fleet:
            for number in range(size):
                fleet.add(f"c{number}", "no-steps" if number % _UPGRADED else "upgrade")
            plan_kib = sum(file.stat().st_size for file in fleet.plans.iterdir()) / size / 1024
            log(f"applying {size} plans")
            parents.append(_measure(fleet))
    if sizes[-1] > sizes[0]:
        growth = 1024 * (parents[-1] - parents[0]) / (sizes[-1] - sizes[0])
        print_figure("wave-parent-memory-per-plan", growth, "KiB", f"<= {plan_kib:.1f}, the size of a plan file")


def _measure(fleet: Fleet) -> float:
    """Apply the fleet's plans and print the figures. Returns the parent's peak memory."""
    peaks: dict[int, float] = {}

    def sample(pid: int) -> None:
        with suppress(OSError):  # it has exited
            found = re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{pid}/status").read_text())
            if found:
                peaks[pid] = int(found[1]) / 1024

    def at_call(pid: int, _: str, call: str) -> None:
        if call == "cluster.close":  # a child's last call
            sample(pid)

    def sample_parent() -> None:
        if not fleet.connected:
            sample(program.pid)

    fleet.on_call = at_call
    size = len(fleet.sites)
    program = fleet.start("apply", fleet.plans, "--campaign=bench", "--yes", f"--parallel={_PARALLEL}")
    fleet.serve(program, until=sample_parent)
    fleet.finish(program).check_returncode()
    parent = peaks.pop(program.pid)
    survey, *clusters = peaks.values()
    print_figure(f"wave-{size}-parent-memory", parent, "MiB", "")
    print_figure(f"wave-{size}-survey-memory", survey, "MiB", "")
    print_figure(f"wave-{size}-cluster-memory", max(clusters), "MiB", "<= 150")
    return parent


if __name__ == "__main__":
    main(sys.argv[1:])
