"""A node's containerd, which is a package. The trial always passes, because no configuration is modeled."""

from kubectl_upgrade.model.host.containerd import containerd_version
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.scripts.quorum import require_quorum
from kubectl_upgrade.simulation.scripts.running_action import REFUSED, Action, ActionFailedError

_OFFERED = ("1.7.24", "2.2.1", "2.3.0", "2.3.8")


def fact(_cluster: ModelCluster, node: Node, requested: str = "") -> list[str]:
    """The output of containerd.sh."""
    version = containerd_version(node.runtime)
    lines = [f"version {version or 'none'}"]
    if version and requested:
        lines += ["package containerd", f"installed {version}", *(f"offered {offer}" for offer in _OFFERED)]
    return lines


async def fetch_containerd(action: Action, version: str, *_checksums: str) -> None:
    """Download the package."""
    async with action.phase("fetch"):
        await action.takes(2, 4)
        action.node.fetched_containerd = version


async def install_containerd(action: Action, version: str) -> None:
    """Replace containerd. A failure in the phase `replace` leaves the old version, and a later one the new version."""
    node = action.node
    running = containerd_version(node.runtime)
    if running in {None, version}:
        return
    if node.fetched_containerd != version:
        raise ActionFailedError(REFUSED, f"containerd {version} was not downloaded")
    async with action.phase("replace"):
        await require_quorum(action, "replace containerd", services=True)
        await action.takes(6, 10)
    node.runtime, node.old_shims_boot = f"containerd://{version}", node.boot_id
    action.cluster.store.touch(action.cluster.node_object(node))
    async with action.phase("install"):
        await action.takes(4, 8)
    action.log(Tag.UPDATE.line(f"containerd {running} {version}"))
