"""Finds the pods with persistent data that came back from their eviction with another image under the same tag."""

from collections.abc import Iterator
from datetime import datetime, timedelta
from functools import partial

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.pods.read import moving_pod
from kubectl_upgrade.facts.shapes import PodShape
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.workloads.health import STATEFUL_SET
from kubectl_upgrade.world import Json

# creation timestamps are rounded down to seconds, and clocks differ
_TOLERANCE_SECONDS = 5


async def record_changed_images(run: Run) -> None:
    """Record such pods in the journal. This makes no request unless the run has evicted one."""
    by_workload: dict[str, list[tuple[journal_event.PodImage, datetime]]] = {}
    ahead = timedelta(seconds=run.clocks_ahead.get("", 0) - _TOLERANCE_SECONDS)
    for image, evicted_at in run.history.losses.images_before.values():
        by_workload.setdefault(image["workload"], []).append((image, evicted_at + ahead))
    changed: dict[tuple[str, str], journal_event.ChangedImage] = {}
    # a workload is written as `KIND NAMESPACE/NAME`
    for namespace in sorted({workload.partition(" ")[2].partition("/")[0] for workload in by_workload}):
        path = f"/api/v1/namespaces/{namespace}/pods"
        for pod, created in await run.api(partial(run.world.cluster.list_mapped, path, _with_images, shape=PodShape)):
            earlier = [image for image, evicted_at in by_workload.get(pod.workload, ()) if created >= evicted_at]
            changed |= {(change["workload"], change["tag"]): change for change in _changes(pod, earlier)}
    images = [changed[key] for key in sorted(changed)]
    if images != run.history.losses.changed_images:
        await run.history.record(journal_event.ImagesChanged("", images=images))


def _with_images(raw: Json) -> tuple[MovingPod, datetime] | None:
    created = raw["metadata"].get("creationTimestamp")
    if not (created and raw["spec"].get("nodeName")):
        return None
    pod = moving_pod(raw, ())
    return (pod, datetime.fromisoformat(created)) if pod.images else None


def _changes(pod: MovingPod, earlier: list[journal_event.PodImage]) -> Iterator[journal_event.ChangedImage]:
    """Yield the pod's images whose tag now has another digest than in the pod that it replaces.

    `earlier` has the images of the workload's pods that were evicted before this one was created.
    """
    predecessors = [image for image in earlier if pod.kind != STATEFUL_SET or image["pod"] == str(pod)]
    for now in pod.images:
        same = (image for image in predecessors if (image["container"], image["tag"]) == (now.container, now.tag))
        if before := next((image["digest"] for image in same if image["digest"] != now.digest), ""):
            yield journal_event.ChangedImage(workload=pod.workload, tag=now.tag, before=before, after=now.digest)
