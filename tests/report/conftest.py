"""Journals of simulated runs: one with a crash and a failure, and one of a single control plane."""

import pytest

from tests.support.simulated_runs import SimulatedRun, simulate_run

HOSTILE = "<script>alert(1)</script> \x1b[31m @all [x](javascript:1) ``` |"


@pytest.fixture(scope="session")
def interrupted_run() -> SimulatedRun:
    """The client was killed while kubeadm ran on cp2. Then w3 failed, with hostile output."""
    run = simulate_run(
        3,
        3,
        "client-kill,node=cp2,action=kubeadm-node,phase=etcd",
        "action-fails,node=w3,action=prepare-kubelet,phase=preflight,exit-code=4",
    )
    for entry in run.entries:
        if "message" in entry:
            entry["message"] += f"\n{HOSTILE}"
    return run


@pytest.fixture(scope="session")
def single_control_plane_run() -> SimulatedRun:
    """The API is away while the only control plane is upgraded."""
    return simulate_run(1, 1)
