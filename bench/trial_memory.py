"""Compare the memory of a trial with the node's estimate, on a new control plane node for each kind of data."""

import argparse
import re
import sys
from collections.abc import Sequence
from contextlib import redirect_stdout

from bench.figures import exit_on_sigterm, log, print_figure
from bench.upgrade.figures import REPORTED
from tests.e2e.support.actions import FENCE, act, one_control_plane
from tests.e2e.support.operator import FROM, TO
from tests.e2e.support.trial_processes import watching_trials
from tests.lab import etcd_data
from tests.lab.errors import LabError
from tests.lab.lab import Lab


def main(words: Sequence[str]) -> None:
    """Measure an empty cluster, and then each kind of data."""
    parser = argparse.ArgumentParser(prog="python -m bench.trial_memory", description=__doc__)
    parser.add_argument("--pods", type=int, default=60, metavar="MIB", help="data in pods of 4 KiB; 0 skips them")
    parser.add_argument("--secrets", type=int, default=400, metavar="MIB", help="the same for Secrets of 256 KiB")
    args = parser.parse_args(words)
    cases = [(shape, mib) for shape, mib in (("small", args.pods), ("large", args.secrets)) if mib]
    for number, (shape, mib) in enumerate(cases):
        resource = etcd_data.SHAPES[shape].resource
        with one_control_plane("the memory of a trial", control_plane_mib=0) as lab:
            if number == 0:
                measure(lab, "empty", TO)
            log(f"creating {mib} MiB of {resource}")
            etcd_data.fill(lab.api, mib, shape)
            measure(lab, resource, TO)
            # A rollback's trial runs two API servers. Here both have the current version, which saves an upgrade.
            with redirect_stdout(sys.stderr):
                act(lab, "backup-etcd", TO)
            measure(lab, f"{resource}-rollback", FROM, f"{FENCE.run[:8]}-{TO}")


def measure(lab: Lab, name: str, *arguments: str) -> None:
    """Run one trial, and sample the anonymous memory of its processes from outside the node."""
    lab.run("cp1", "rm -f /var/lib/upgrade-cp/keep-*/tried-*")
    with watching_trials(lab, "cp1") as trials, redirect_stdout(sys.stderr):
        code, output = act(lab, "try-control-plane", *arguments)
    estimate = re.search(r"database has (\d+) MiB, .* need (\d+) MiB", output)
    if code != 0 or estimate is None or "Tried: " not in output:
        raise LabError(f"the trial with {name} data did not pass: {output}")
    print_figure(f"database-{name}", int(estimate[1]), "MiB", REPORTED)
    print_figure(f"trial-memory-{name}", trials.peak_mib, "MiB", f"at most the estimate of {estimate[2]}")


if __name__ == "__main__":
    exit_on_sigterm()
    main(sys.argv[1:])
