"""Simulates the Job and StatefulSet controllers of kube-controller-manager."""

from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import PODS, STATEFUL_SETS
from kubectl_upgrade.world import Json

# the API server's default
_BACKOFF_LIMIT = 6


def fail_job_pod(cluster: ModelCluster, job: Json) -> None:
    """Count a deleted pod as failed. The Job replaces it, or fails if that exceeds its backoffLimit."""
    status = job.setdefault("status", {})
    status["failed"] = status.get("failed", 0) + 1
    if status["failed"] > job["spec"].get("backoffLimit", _BACKOFF_LIMIT):
        status["conditions"] = [{"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded"}]
    else:
        cluster.workloads.start(job)


def update_revision(stateful_set: Json) -> str:
    """The name of the ControllerRevision of the current template."""
    digest = identity.digest(*objects.revision(stateful_set["spec"]["template"]))
    return f"{stateful_set['metadata']['name']}-{digest[:9]}"


def start_member(cluster: ModelCluster, stateful_set: Json, ordinal: int, node: str = "") -> Json:
    """Create a StatefulSet's pod from the current template. With `node`, it is Ready there at once."""
    name = f"{stateful_set['metadata']['name']}-{ordinal}"
    pod = cluster.workloads.start(stateful_set, node, name=name, at_once=bool(node))
    pod["metadata"]["labels"]["controller-revision-hash"] = update_revision(stateful_set)
    return pod


def sync_stateful_set(cluster: ModelCluster, stateful_set: Json) -> None:
    """Create the missing pods. Unless podManagementPolicy is Parallel, a pod waits until those before it are Ready."""
    metadata, spec = stateful_set["metadata"], stateful_set["spec"]
    if not cluster.store.holds(STATEFUL_SETS, stateful_set):
        return
    for ordinal in range(spec["replicas"]):
        pod = cluster.store.find(PODS, f"{metadata['name']}-{ordinal}", metadata["namespace"])
        pod = pod or start_member(cluster, stateful_set, ordinal)
        if spec.get("podManagementPolicy") != "Parallel" and not objects.is_ready(pod):
            return
