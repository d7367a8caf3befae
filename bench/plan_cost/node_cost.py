"""Measures the work that a command causes on a node through ssh, excluding that of pods and services."""

import time
from collections.abc import Callable
from dataclasses import dataclass

from tests.lab.lab import Lab

# Sessions inherit the cgroup of sshd. In the lab, systemd does not manage the cpuacct hierarchy.
COUNTERS = """
set -e
group=/sys/fs/cgroup/cpuacct/ssh-sessions
mkdir -p $group
systemctl show ssh --property=MainPID --value >$group/cgroup.procs
cat $group/cpuacct.usage /proc/sys/kernel/ns_last_pid /proc/sys/kernel/pid_max
"""


@dataclass(frozen=True)
class NodeCost:
    """The work of one command on one node."""

    cpu_seconds: float
    """of its ssh sessions and everything that they start"""
    pids: int
    """processes and threads that were started"""


def node_cost(lab: Lab, node: str, command: Callable[[], object]) -> NodeCost:
    """Run the command. An idle period of the same length is subtracted, which also removes the cost of measuring."""
    busy, seconds = _cost_during(lab, node, command)
    idle, _ = _cost_during(lab, node, lambda: time.sleep(seconds))  # noqa: TID251 - measures real time
    return NodeCost(busy.cpu_seconds - idle.cpu_seconds, busy.pids - idle.pids)


def _cost_during(lab: Lab, node: str, command: Callable[[], object]) -> tuple[NodeCost, float]:
    cpu_before, pid_before, _ = lab.run(node, COUNTERS).out.split()
    started = time.monotonic()
    command()
    seconds = time.monotonic() - started
    cpu, pid, pid_max = lab.run(node, COUNTERS).out.split()
    return NodeCost((int(cpu) - int(cpu_before)) / 1e9, (int(pid) - int(pid_before)) % int(pid_max)), seconds
