"""Upgrades a cluster with the commands of Kubernetes' documentation, in documented.sh."""

import time
from pathlib import Path

from bench.upgrade.program import kubeadm_times, run_logged
from bench.upgrade.results import Measured
from bench.upgrade.run import Run

SCRIPT = Path(__file__).with_suffix(".sh")


def documented(run: Run) -> Measured:
    """Upgrade the nodes one at a time."""
    nodes = (" ".join(run.control_planes), " ".join(run.workers))
    argv = ("sh", SCRIPT, run.lab.ssh_config, run.to, *nodes)
    began = time.monotonic()
    output = run_logged(argv, run.folder / "documented.log", run.environment)
    seconds = time.monotonic() - began
    return Measured(seconds=seconds, kubeadm=kubeadm_times(output, run.names))
