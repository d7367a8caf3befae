"""Confirms before a drain that the node still has its prepared images: a kubelet deletes unused ones to free space."""

from kubectl_upgrade.engine.handlers.step_call import StepCall, action_runner
from kubectl_upgrade.engine.handlers.uploads import run_upload
from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.software.binaries import PullImages
from kubectl_upgrade.steps.software.uploads import UploadFiles
from kubectl_upgrade.steps.targets import machine
from kubectl_upgrade.text.formatting import some_of


async def confirm_images(drain: StepCall[Step]) -> None:
    """Repeat the hop's pull-images if an image is missing. Raises StepError if one that the node needs stays so."""
    past = drain.past
    if past.has_started_after(drain.planned):
        return  # an earlier apply has drained the node, and its action may still be running
    pull = drain.other_step_of_hop(PullImages)
    if pull is None:
        return
    missing, last = await _missing_images(pull), past.attempt(pull.planned)
    is_pulling = last is not None and last.state == "running"
    if missing:
        pull.run.note(f"{pull.node.name}: pulling images again that were deleted from the node: {some_of(missing)}")
    upload = drain.other_step_of_hop(UploadFiles)
    earlier = past.attempt(upload.planned) if upload else None
    if upload and not is_pulling and (missing or (earlier and earlier.exit_code != 0)):
        await run_upload(upload)
    if missing or is_pulling:
        await _pull_again(pull, is_required=_is_required(pull, missing))


async def _missing_images(pull: StepCall[PullImages]) -> tuple[str, ...]:
    run, node = pull.run, pull.node
    version, _repository, etcd, *_ = pull.step.action(node, run.plan.cluster_configuration).args
    missing = (await probe_host(run.world.nodes, machine(node), f"prepared-images {version} {etcd}")).prepared_images
    if isinstance(missing, Unknown):
        run.note(f"{node.name}: could not confirm that it still has the images of {version}: {missing.reason}")
        return ()
    return missing


def _is_required(pull: StepCall[PullImages], missing: tuple[str, ...]) -> bool:
    """Whether the node's upgrade needs any of the missing images.

    kubeadm needs all of them to upgrade a control plane. Otherwise a node works without that of CoreDNS, and without
    kubeadm's pause image, which the kubelet does not delete if the container runtime uses it.
    """
    if pull.stage_target.stage.has(lambda step: "control-plane" in step.RESTARTS):
        return True
    return not all("/coredns:" in image or "/pause:" in image for image in missing)


async def _pull_again(pull: StepCall[PullImages], *, is_required: bool) -> None:
    async with action_runner(pull) as (runner, action):
        try:
            await runner(action)
        except StepError as error:
            if is_required or runner.exited is None:
                raise
            why = next(iter(Tag.FAILED.texts(runner.printed.lines)), error.message)
            pull.run.note(f"{pull.node.name}: continuing, because its upgrade does not need these images: {why}")
