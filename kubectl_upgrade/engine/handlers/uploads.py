"""Runs upload-files, which provides packages and images to a node that cannot download them.

The client first *offers* the node a list of files, and the node reports which of them it lacks. The client uploads
those, and the step's own action then imports the images.
"""

from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial

from kubectl_upgrade.engine.handlers.step_call import StepCall, action_runner, run_guarded
from kubectl_upgrade.engine.remote.actions import newest_attempt, unit_stem
from kubectl_upgrade.engine.run_state.retry import retry_api, retry_ssh
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import NodeUnreachableError, StepError, StoppedError, UsageError
from kubectl_upgrade.model.host.download_index import DEPENDENCIES, KUBERNETES_BINARIES, DownloadedFile, DownloadIndex
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.package_families import BINARY, FAMILIES
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.planfile.stages.targets import targets_of
from kubectl_upgrade.rules import etcd_repository, is_worker_image, needed_images
from kubectl_upgrade.steps.base import Action, Step
from kubectl_upgrade.steps.components.etcd import PullEtcd
from kubectl_upgrade.steps.software.binaries import FetchPackages
from kubectl_upgrade.steps.software.uploads import UploadFiles
from kubectl_upgrade.steps.targets import NodeTarget, machine
from kubectl_upgrade.text.formatting import several
from kubectl_upgrade.world import Downloads, Fence, World


def downloads_of(world: World, step: UploadFiles) -> Downloads:
    """Return the downloads directory that the step needs. Raises UsageError if the operator has named none."""
    if world.downloads is None:
        raise UsageError(
            f"the plan uploads the downloads with the digest {step.digest}, but no directory was given",
            fix="add --downloads-dir DIR, or set $UPGRADE_CP_DOWNLOADS_DIR",
        )
    return world.downloads


@dataclass(frozen=True, slots=True, kw_only=True)
class Uploader:
    """Does everything that precedes the step's own action, for `prepare` and for `apply`."""

    world: World
    plan: Plan
    hop: Hop
    target: NodeTarget
    fence: Fence
    stop: Stop
    act: Callable[[StepId, Action], Awaitable[str]]
    progress: Callable[[str], None]

    async def run(self, step: UploadFiles, step_id: StepId) -> None:
        downloads = downloads_of(self.world, step)
        index = (await downloads.verify(step.digest)).index
        node = await retry_api(self.world.clock, partial(read_node, self.world.cluster, self.target.name))
        if node is None:
            raise StepError(f"{step_id}: the Node no longer exists", f"run {self.stop.command} again")
        offered = dict((*self._packages(index, node), *self._images(index, node.architecture)))
        # two arguments for each file: `SHA256,SIZE,PATH`, and its use: `always`, `package=NAME,VERSION` or
        # `image=IMAGE`
        words = [word for file, use in offered.items() for word in (f"{file.sha256},{file.size},{file.path}", use)]
        mode = "offer-back" if self.plan.is_rollback else "offer"
        # The offer has its own ID, because a resumed run takes a successful action for the whole step.
        offer_id = StepId(step_id.hop, step_id.stage, step_id.target, f"{step_id.step}.offer")
        output = await self.act(offer_id, Action(step.NAME, (str(step.version), mode, node.architecture, *words), 900))
        numbers = Tag.LACKS.texts(output.splitlines())
        lacking = [file for number, file in enumerate(offered, 1) if str(number) in numbers]
        self.progress(f"uploading {several(len(lacking), 'file')}, {sum(file.size for file in lacking) >> 20} MiB")
        for file in lacking:
            if self.stop.reason:
                raise StoppedError(f"{step_id}: {self.stop.reason}", fix=f"run {self.stop.command} again to continue")
            await self._send(downloads, file)

    async def _send(self, downloads: Downloads, file: DownloadedFile) -> None:
        """Upload one file. The time for retries starts at the first failure, because a slow link needs minutes."""
        send = partial(self.world.nodes.upload, machine(self.target), self.fence, file, downloads.path(file))
        try:
            await send()
        except NodeUnreachableError as error:
            if error.final:
                raise
            self.progress(Tag.WARNING.line(f"trying again after a lost connection: {error.message}"))
            await retry_ssh(self.world.clock, send)

    def _packages(self, index: DownloadIndex, node: NodeObject) -> Iterator[tuple[DownloadedFile, str]]:
        """Yield each package for this node with its use, from which the node decides whether it needs the file."""
        fetching = (stage for stage in self.hop.stages if stage.steps_of(FetchPackages))
        if not any(target.name == node.name for stage in fetching for target in targets_of(self.plan, self.hop, stage)):
            return
        family = FAMILIES[self.target.packages]
        of_node = partial(index.packages, family.file_format, node.architecture)
        for file in of_node(self.hop.to, (*KUBERNETES_BINARIES, *DEPENDENCIES)):
            yield file, f"package={file.name},{file.version}" if file.name in DEPENDENCIES else "always"
        if family is not BINARY:  # it is restored if the new kubelet fails
            yield from ((file, "always") for file in of_node(node.kubelet, ("kubelet",)))

    def _images(self, index: DownloadIndex, architecture: str) -> Iterator[tuple[DownloadedFile, str]]:
        """Yield each image file for this node with its use."""
        config = self.plan.cluster_configuration
        images = list(needed_images(config, self.hop.to, index.image_tags.get(str(self.hop.to))))
        # the first drains move the previous CoreDNS, possibly to a node that has never run it
        previous = needed_images(config, self.hop.from_, index.image_tags.get(str(self.hop.from_)))
        images += (image for image in previous if "/coredns:" in image)
        if isinstance(self.target, ControlPlane):
            for pull in self.hop.steps_of(PullEtcd):
                pinned = replace(config, etcd_image_tag=pull.tag)
                images += needed_images(pinned, pull.version, index.image_tags.get(str(pull.version)))
            # only the node knows which etcd its backup names, or which can save its external etcd
            if self.plan.is_rollback or config.etcd == "external":
                images += (f"{etcd_repository(config)}:{tag}" for tag in index.tags("etcd", architecture))
        else:
            images = list(filter(is_worker_image, images))
        for image in images:
            if file := index.image(image, architecture):
                yield file, f"image={image}"


async def run_upload(call: StepCall[UploadFiles]) -> None:
    """Run upload-files as a step of `apply`. If its action is still running, only attach to that."""
    run = call.run
    async with action_runner(call) as (runner, action):

        async def act(step_id: StepId, offer: Action) -> str:
            last = newest_attempt(call.past.found, unit_stem(run.fence.run, step_id))
            return await run_guarded(call, replace(runner, id=step_id, last=last), offer)

        if runner.last is None or runner.last.state != "running":
            uploader = Uploader(
                world=run.world,
                plan=run.plan,
                hop=call.stage_target.hop,
                target=call.node,
                fence=run.fence,
                stop=run.stop,
                act=act,
                progress=runner.progress,
            )
            await uploader.run(call.step, call.id)
        await run_guarded(call, runner, action)


async def upload_again_after_failure(call: StepCall[Step]) -> None:
    """Repeat the upload before a failed download or pull is retried: the node may have lost a file or an image."""
    upload = call.other_step_of_hop(UploadFiles)
    if upload and (last := call.past.attempt(call.planned)) and last.exit_code:
        await run_upload(upload)
