"""Finds out from a pod's events why it does not start. Only they say why a sandbox or a volume is missing."""

from collections.abc import Sequence

from kubectl_upgrade.causes.last_error import summarize_log_line
from kubectl_upgrade.facts.pods.read import UNFINISHED
from kubectl_upgrade.facts.raw_objects import is_ready
from kubectl_upgrade.model.awaited import AwaitedPod, PodSelector
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.world import Cluster, Json


async def last_warnings(cluster: Cluster, pods: Sequence[AwaitedPod]) -> dict[AwaitedPod, str]:
    """The latest Warning event of each pod that has one, safe to print.

    The API server reads all events of a namespace for any selector, so each is listed only once. Never poll this.
    """
    uids = {pod.uid for pod in pods}
    latest: dict[str, Json] = {}

    def of_these_pods(event: Json) -> Json | None:
        return event if event.get("involvedObject", {}).get("uid") in uids else None

    for namespace in dict.fromkeys(pod.namespace for pod in pods):
        path = f"/api/v1/namespaces/{namespace}/events"
        events = await cluster.list_mapped(path, of_these_pods, fields="type=Warning")
        latest |= {event["involvedObject"]["uid"]: event for event in sorted(events, key=_time)}
    return {pod: _text(latest[pod.uid]) for pod in pods if pod.uid in latest}


def _text(event: Json) -> str:
    return visible(": ".join(summarize_log_line(event[key]) for key in ("reason", "message") if event.get(key)))


def _time(event: Json) -> str:
    """When the Event last occurred, as a timestamp that sorts as text; empty if it has none."""
    repeated = (event.get("series") or {}).get("lastObservedTime")
    return repeated or event.get("lastTimestamp") or event.get("eventTime") or ""


async def selected_pods(cluster: Cluster, selector: PodSelector) -> list[AwaitedPod]:
    """The selected pods that are not Ready."""
    path = f"/api/v1/namespaces/{selector.namespace}/pods"
    pods = await cluster.list_mapped(path, _unless_ready, labels=selector.labels, fields=UNFINISHED)
    return sorted(pods)


def _unless_ready(pod: Json) -> AwaitedPod | None:
    return None if is_ready(pod) else AwaitedPod.of(pod)
