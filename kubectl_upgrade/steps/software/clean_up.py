"""The step that frees disk space after a hop."""

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration, ControlPlane
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import Action, Step, StepContext, step
from kubectl_upgrade.steps.effects import Effects, Site, command, file, only
from kubectl_upgrade.steps.targets import NodeTarget

# more than the limit that the action sets itself
_LIMIT_SECONDS = 180


@step(
    "delete old images and kubeadm's copies of etcd",
    work="rest",
    seconds=1,
    requires=None,
    undo="not needed: the images can be pulled again, and the hop's backup replaces kubeadm's copies",
    non_disruptive=True,
    tolerated_failure="not cleaned up",
)
class CleanUp(Step):
    """Delete the copies of etcd and of the manifests that this run's kubeadm has left in /etc/kubernetes/tmp, unless
    the hop has no backup. Remove the images of Kubernetes, etcd and CoreDNS that are older than those that a rollback
    of the hop needs. An image is kept if a container uses it, if it has another name too, or if no registry confirms
    that it has the same image. `pause` images are always kept. Older images that upload-files has pinned are unpinned.
    A failure is only a warning.
    """

    after: Version
    """the hop's target version"""
    keep_images_from: Version
    """the version that a rollback returns to; its images and all newer ones are kept"""

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (str(self.after), str(self.keep_images_from)), _LIMIT_SECONDS)

    def effects(self, site: Site) -> Effects:
        if site.is_control_plane:
            yield file("/etc/kubernetes/tmp/kubeadm-backup-{etcd,manifests}*/", "deleted, if this run has made them")
        note = f"of Kubernetes, etcd and CoreDNS, if older than those of {self.keep_images_from}"
        yield command("crictl rmi *", f"images {note}")
        yield from only("if the node lacks crictl", command("ctr images rm --sync *"))
        yield from only("if upload-files has pinned older images", command("ctr images label *", "unpins them"))

    async def run(self, context: StepContext) -> None:
        try:
            output = await context.act()
        except StepError as error:
            context.notify(self.failure_note(error.message))
            return
        for line in Tag.CLEANED.texts(output.splitlines()):
            context.record(Tag.CLEANED.line(line))
            # workers are many, and free little: their lines are shown with --verbose
            if isinstance(context.target, ControlPlane):
                context.notify(line)
