"""Steps that move a node to another version of containerd."""

from dataclasses import dataclass
from typing import Annotated

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.plan.types import ContainerdVersion, Sha256, Size
from kubectl_upgrade.model.run.tagged_lines import Tag, lines_with_tag
from kubectl_upgrade.steps.base import Action, Step, StepContext, step
from kubectl_upgrade.steps.effects import Effects, Site, command, file, only, other, packages
from kubectl_upgrade.steps.effects.restart import before_stop
from kubectl_upgrade.steps.targets import NodeTarget

_TARBALL = "if containerd was installed from a tarball"


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerdStep(Step):
    """A step that does nothing on a node that already has this version, or that has another container runtime."""

    containerd: ContainerdVersion
    """the version to install"""

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (self.containerd,), 1200)

    async def run(self, context: StepContext) -> None:
        for line in lines_with_tag((await context.act()).splitlines(), Tag.UPDATE, Tag.TRIED, Tag.NOT_TRIED):
            context.record(line)


@step(
    "download containerd",
    work="prepare",
    seconds=10,
    requires=None,
    undo="the download is deleted when the run ends",
    non_disruptive=True,
)
class FetchContainerd(ContainerdStep):
    """Download containerd in the form in which the node has it: the same package from the node's own repositories, or
    the release's tarball. The step fails if the package would change other packages.
    """

    checksums: Annotated[tuple[Sha256, ...], Size(0, 16)] = ()
    """a tarball must have one of these checksums; packages are verified by the package manager"""

    def effects(self, site: Site) -> Effects:
        yield from packages.download_containerd(site.packages)
        yield from only(_TARBALL, command("curl --output */containerd*.tar.gz"))

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (self.containerd, *self.checksums), 1800)


@step(
    "test the new containerd with the node's configuration",
    work="prepare",
    seconds=5,
    requires=None,
    undo="nothing to undo",
    non_disruptive=True,
)
class TryContainerd(ContainerdStep):
    """Start the new containerd beside the running one, with the same configuration and empty data directories. It must
    serve CRI and pull the pause image. Registries, credentials, runtime handlers, CNI directories, the snapshotter and
    the cgroup driver must keep their values, which are compared on the node.
    """

    def effects(self, site: Site) -> Effects:
        yield command("containerd [*]", "a second one, with empty directories")


@step(
    "keep the open-file limit of containers",
    work="rest",
    seconds=2,
    restarts=(),
    software="other",
    requires=None,
    changes=(),
    undo="delete /etc/systemd/system/containerd.service.d/00-open-file-limit.conf",
)
class KeepOpenFileLimit(ContainerdStep):
    """Write the current LimitNOFILE of containerd.service to a systemd drop-in, if the new package would change it. The
    unit of containerd 2 sets no limit, so containers would get a soft limit of 1024 open files.
    """

    def effects(self, site: Site) -> Effects:
        yield file("/etc/systemd/system/containerd.service.d/00-open-file-limit.conf")
        yield command("systemctl daemon-reload")


@step(
    "install containerd",
    work="rest",
    seconds=20,
    restarts={"services"},
    software="other",
    requires=None,
    changes=(),
    undo="plan --containerd with the previous version",
)
class InstallContainerd(ContainerdStep):
    """Stop the kubelet, replace containerd's binaries and unit, and restart it. It must serve CRI, find the node's
    images, pull the pause image and run a pod sandbox. Otherwise the node restores the previous files by itself, as it
    does after a power cut. The package is installed last; its hold and config.toml are kept.
    """

    def effects(self, site: Site) -> Effects:
        yield file("/var/backups/upgrade-cp-containerd.tar*", "the old files")
        if site.is_control_plane:
            yield from before_stop(site.configuration, restarts_components=False)
        yield command("systemctl daemon-reload")
        yield command("systemctl {stop,start} kubelet")
        yield file("*bin/{containerd*,ctr,runc}")
        yield file("*/systemd/system/containerd.service")
        yield command("systemctl {reset-failed,restart} containerd")
        yield other("pulls the pause image and runs a pod sandbox, through CRI")
        yield from packages.install_containerd(site.packages)
        yield file("/etc/containerd/config.toml", "restores yours")
