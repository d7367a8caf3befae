"""Finds out why a container crashes.

An add-on's log is quoted. An application's may be private, so it is never read.
"""

import shlex
from dataclasses import dataclass

from kubectl_upgrade.causes.last_error import last_error, summarize_log_line
from kubectl_upgrade.facts.pods.read import MIRROR
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.awaited import AwaitedPod
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import duration, visible
from kubectl_upgrade.world import Json, Machine, Nodes


@dataclass(frozen=True, slots=True, kw_only=True)
class Crash:
    """The last run of a container that has exited, and is not ready."""

    pod: AwaitedPod
    container: str
    restart_count: int
    """of that run; the kubelet names the log after it"""
    previous: bool
    """whether the kubelet regards that run as the previous one"""
    of_add_on: bool

    @property
    def logs_command(self) -> str:
        """The command that prints the log of that run."""
        command = shlex.join(("kubectl", "logs", "-n", self.pod.namespace, self.pod.name, "-c", self.container))
        return visible(f"{command} --previous" if self.previous else command)


def crash_of(pod: Json) -> Crash | None:
    """The pod's first container that has crashed. None for a static pod, whose log the fact `health` reads."""
    metadata, status = pod["metadata"], pod.get("status") or {}
    if MIRROR in (metadata.get("annotations") or {}) or metadata.get("deletionTimestamp"):
        return None
    # CNI plugins and CSI drivers often have a namespace of their own
    of_add_on = metadata["namespace"] == "kube-system" or pod["spec"].get("priorityClassName") == "system-node-critical"
    for container in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
        state, restarts = container.get("state") or {}, container.get("restartCount", 0)
        # after a reboot, every container has been restarted, and its previous run has the reason Unknown
        reason = container.get("lastState", {}).get("terminated", {}).get("reason")
        restarted = "running" in state and reason in {"Error", "OOMKilled"}
        backs_off = state.get("waiting", {}).get("reason") == "CrashLoopBackOff"
        if not container.get("ready") and (restarted or backs_off or "terminated" in state):
            return Crash(
                pod=AwaitedPod.of(pod),
                container=container["name"],
                restart_count=restarts - 1 if restarted else restarts,
                previous=restarted or backs_off,
                of_add_on=of_add_on,
            )
    return None


async def last_error_of(nodes: Nodes, node: Machine, crash: Crash) -> str:
    """Read the log over ssh, which also works if the API server cannot reach the kubelet. Empty without an error."""
    fact = f"container-log {crash.pod.uid} {crash.container} {crash.restart_count}"
    host = (await probe_hosts(nodes, [node], (fact,)))[node.name]
    log = host if isinstance(host, Unknown) else host.container_log
    error = None if isinstance(log, Unknown) else last_error(log)
    if error is None:
        return ""
    return visible(f"last error of {crash.pod}, {duration(error.age)} ago: {summarize_log_line(error.text)}")
