"""The step that uploads the files of a downloads directory to a node."""

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.plan.types import Sha256
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import Action, Step, step
from kubectl_upgrade.steps.effects import Effects, Site, command
from kubectl_upgrade.steps.targets import NodeTarget


@step(
    "upload packages and images",
    work="prepare",
    seconds=(30, 15),
    requires=None,
    undo="the files are deleted when the run ends; the cleanup of a later upgrade unpins the images",
    non_disruptive=True,
)
class UploadFiles(Step):
    """Upload what the node lacks from --downloads-dir over ssh. The node verifies each file, imports the images into
    containerd, and pins them, so that the kubelet does not delete them. fetch-packages then uses the uploaded packages
    instead of the node's repository. A worker whose kubelet skips the hop gets only kube-proxy, CoreDNS and pause.
    """

    version: Version
    digest: Sha256
    """of the directory, as `download` has printed it"""

    def effects(self, site: Site) -> Effects:
        yield command("ctr images import *", f"those of {self.version}")
        yield command("ctr images label *", "pins them")

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (str(self.version), "import"), 1800)
