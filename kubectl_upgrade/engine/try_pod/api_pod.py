"""Runs a test pod that is judged only by its status in the API, so that no action has to run on its node."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.try_pod.manifest import pod_manifest
from kubectl_upgrade.engine.try_pod.scheduling import NoPodError, PodScheduling, UnschedulableError
from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.host.try_pod import PodTest
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.steps.targets import NodeTarget, machine
from kubectl_upgrade.workloads.regressions.node_record import blocking_taints

_LIFETIME_SECONDS = 300


async def sandbox_image(run: Run, node: NodeTarget) -> Maybe[str]:
    """The image of the node's test pods."""
    pod_test = (await probe_host(run.world.nodes, machine(node), "pod-test")).pod_test
    return pod_test.image if isinstance(pod_test, PodTest) else pod_test


@asynccontextmanager
async def scheduled_pod(
    run: Run, node: str, image: str, limit_seconds: int | None, *, pulls_for: str = ""
) -> AsyncIterator[tuple[PodScheduling, str]]:
    """Provide the requests for the pod and its namespace, then delete it. Raises NoPodError or UnschedulableError.

    Without `limit_seconds`, this does not wait for the scheduler.
    """
    scheduling = PodScheduling(
        cluster=run.cluster,
        clock=run.world.clock,
        short_run_id=run.short_id,
        node=node,
        pulls_for=pulls_for,
        progress=lambda _: None,
    )
    namespace = await scheduling.choose_namespace()
    manifest = pod_manifest(
        short_run_id=run.short_id,
        node=node,
        namespace=namespace,
        image=image,
        tolerated=blocking_taints(await scheduling.read_node()),
        lifetime_seconds=_LIFETIME_SECONDS,
        pulls_for=pulls_for,
    )
    try:
        if limit_seconds is None:
            await scheduling.create(manifest)
        else:
            await scheduling.schedule(manifest, limit_seconds)
        yield scheduling, namespace
    except NoPodError, UnschedulableError, UpgradeError:
        await scheduling.delete(namespace)
        raise
    await scheduling.delete(namespace)
