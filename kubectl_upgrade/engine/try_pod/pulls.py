"""Verifies that a node which could pull an image before its reboot can still do so afterwards.

A timeout or a failed lookup looks the same whether the node or the registry is at fault. A node is therefore blamed
only if another one, the *witness*, pulls the same image both before and after its last attempts. The *baseline* is the
node's own pull before its drain.
"""

import re
from contextlib import suppress
from dataclasses import dataclass
from typing import Literal, NamedTuple

from kubectl_upgrade.causes.last_error import summarize_log_line
from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.run_state.retry import until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.try_pod.api_pod import sandbox_image, scheduled_pod
from kubectl_upgrade.engine.try_pod.manifest import CONTAINER
from kubectl_upgrade.engine.try_pod.scheduling import NoPodError, UnschedulableError
from kubectl_upgrade.model.errors import ApiError, StepError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.stages.targets import node_targets
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.world import Json

# A pull that works takes seconds. One that fails may first wait for the timeout of each mirror.
_BASELINE_SECONDS, _PULL_SECONDS = 30, 120
# after a boot, a node's resolver, proxy or mirror may still be starting
_RETRY_SECONDS, _RETRY_EVERY_SECONDS = 60, 15
# if the first nodes cannot pull, the cluster has no registry
_MOST_FAILED_BASELINES = 3
_MOST_WITNESSES = 2
# An overloaded registry may serve one node and refuse the next, and rate limits apply to each address.
_OVERLOADED = re.compile(
    r"too ?many ?requests|rate.?limit|QPS exceeded|Internal Server Error|Bad Gateway|Service Unavailable"
    r"|Gateway Time-?out|status(?: code)?:? (?:429|5\d\d)\b",
    re.IGNORECASE,
)


class _Pull(NamedTuple):
    result: Literal["pulled", "failed", "inconclusive"]
    why: str = ""


@dataclass(slots=True)
class _Baselines:
    """How many nodes could not pull even before their drain, in this apply."""

    failed: int = 0


async def take_pull_baseline(drain: StepCall[Step]) -> None:
    """Record that a node can pull. This precedes its drain, because updates can break pulls before the reboot does."""
    run, name, subject = drain.run, drain.target.name, str(drain.stage_target)
    if not drain.stage_target.stage.steps_of(RebootStep) or subject in run.history.pulled_images:
        return
    if drain.past.has_started_after(drain.planned):
        return  # an earlier apply has begun to change the node
    baselines = run.state(_Baselines)
    if baselines.failed >= _MOST_FAILED_BASELINES and not run.history.pulled_images:
        run.notify_once("image pulls are not tested on the remaining nodes, because no node has passed that test")
        return
    run.note(f"{name}: testing an image pull before its reboot")
    image = await sandbox_image(run, drain.node)
    if isinstance(image, Unknown):
        why = image.reason
    else:
        result, why = await _pull(drain, name, image, _BASELINE_SECONDS)
        if result == "pulled":
            await run.history.record(journal_event.ImagePulled(subject, image=image))
            return
    baselines.failed += 1
    run.note(f"{name}: no image pull is required after its reboot, because the test already fails: {why}")


async def require_pull_after_boot(call: StepCall[Step]) -> None:
    """Raise StepError if the node has lost its ability to pull. Warns if the fault may be the registry's."""
    name, image = call.target.name, call.run.history.pulled_images.get(str(call.stage_target))
    if image is None:
        return
    pull = await _pull(call, name, image)
    if pull.result == "failed":
        call.run.note(f"{name} cannot pull {image}: testing whether other nodes can")
        if witness := await _find_witness(call, image):
            pull = await _retry(call, image)
            if pull.result == "failed" and (await _pull(call, witness, image)).result == "pulled":
                raise StepError(
                    f"{name} can no longer pull {image}, although it could before its drain, and {witness} still "
                    f"can: {pull.why}",
                    fix=f"check DNS, the CA certificates, and the container runtime's proxy and mirrors on {name}, "
                    "then run apply again. To uncordon the node as it is, run `kubectl upgrade-cp abort`",
                )
    if pull.result != "pulled":
        why = pull.why
        if pull.result == "failed":
            why = f"no other node has pulled it either, so the registry may be down: {why}"
        call.run.note(f"warning: {name} has not pulled {image} after its reboot, and the run continues: {why}")
        call.recorded.append(Tag.NOT_TRIED.line(f"pulling an image: {why}"))


async def _find_witness(call: StepCall[Step], image: str) -> str:
    """Another node of the plan that pulls the image now; empty if none does."""
    for name in (await _idle_nodes(call.run, call.target.name))[:_MOST_WITNESSES]:
        if (await _pull(call, name, image)).result == "pulled":
            return name
    return ""


async def _idle_nodes(run: Run, tested: str) -> list[str]:
    """Return the plan's other nodes that are Ready and not cordoned. Those that the run reaches last come first."""
    usable = {node.name for node in await run.api(run.node_list.fresh) if node.ready and not node.cordoned} - {tested}
    return [node.name for node in reversed(node_targets(run.plan)) if node.name in usable]


async def _retry(call: StepCall[Step], image: str) -> _Pull:
    """Repeat the pull until it stops failing or time runs out. Each attempt has a new pod, which avoids back-off."""
    pull, clock = _Pull("inconclusive"), call.run.world.clock

    async def failure() -> str | None:
        nonlocal pull
        pull = await _pull(call, call.target.name, image)
        return pull.why if pull.result == "failed" else None

    with suppress(StepError):
        await until(clock, "a pull", _RETRY_SECONDS, failure, every_seconds=_RETRY_EVERY_SECONDS, conclusive=True)
    return pull


async def _pull(call: StepCall[Step], node: str, image: str, seconds: int = _PULL_SECONDS) -> _Pull:
    """Let the kubelet pull for a pod, so that its credentials and the runtime's mirrors and proxy all apply."""
    run = call.run
    pull: _Pull | None = None
    try:
        async with scheduled_pod(run, node, image, seconds, pulls_for=call.target.name) as (scheduling, namespace):

            async def undecided() -> str | None:
                nonlocal pull
                run.raise_if_stopped(str(call.stage_target), call.target.name)
                try:
                    pull = _judge(await scheduling.read_pod(namespace))
                except ApiError as error:
                    pull = _Pull("inconclusive", error.message)
                return None if pull else "it has not started"

            with suppress(StepError):
                await until(run.world.clock, "the test pod", seconds, undecided, conclusive=True)
    except (NoPodError, UnschedulableError) as error:
        return _Pull("inconclusive", f"the test pod was not scheduled: {visible(str(error))}")
    except ApiError as error:
        return _Pull("inconclusive", error.message)
    return pull or _Pull("inconclusive", f"timed out after {seconds} s waiting for the test pod to start")


def _judge(pod: Json) -> _Pull | None:
    """Return the result of the pod's pull, or None until the kubelet has reported it.

    A bare ImagePullBackOff is no result, because it does not say whose fault it is.
    """
    status = pod.get("status", {})
    if status.get("phase") == "Failed":
        return _Pull("inconclusive", visible(f"the kubelet has rejected the test pod: {status.get('reason')}"))
    states = {container.get("name"): container.get("state") for container in status.get("containerStatuses") or ()}
    state = states.get(CONTAINER) or {}
    if "running" in state or "terminated" in state:
        return _Pull("pulled")
    reason, message = (state.get("waiting", {}).get(key, "") for key in ("reason", "message"))
    if not re.search("ErrImagePull|RegistryUnavailable", f"{reason} {message}"):
        return None
    why = visible(summarize_log_line(message or reason))
    if _OVERLOADED.search(message):
        return _Pull("inconclusive", f"the registry is overloaded, or limits requests: {why}")
    return _Pull("failed", why)
