"""Updates of a node's operating system, and its planned reboot."""

import asyncio

from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.simulation.controllers.restarts import reboot
from kubectl_upgrade.simulation.scripts.quorum import require_quorum
from kubectl_upgrade.simulation.scripts.running_action import REFUSED, Action, ActionFailedError


async def fetch_updates(action: Action, *_take: str) -> None:
    """Download what the package sources offer."""
    node = action.node
    async with action.phase("fetch"):
        await action.takes(10, 40)
        node.fetched_updates = node.updates
        for update in node.updates:
            action.log(Tag.UPDATE.line(update))
        for update in node.held_updates:
            action.log(Tag.HELD.line(update))


async def install_updates(action: Action, *_take: str) -> None:
    """Install what was fetched, also a new kernel. It runs after the next boot."""
    node = action.node
    async with action.phase("install"):
        if node.fetched_updates is None:
            raise ActionFailedError(REFUSED, "no updates were fetched")
        if node.updates:
            await require_quorum(action, "install updates", services=True)
            await action.takes(30, 90)
            node.updates = tuple(update for update in node.updates if update not in node.fetched_updates)
        action.log("all updates that were fetched are installed")


async def reboot_node(action: Action, when: str) -> None:
    """Reboot the machine. After the boot, the action is started a second time and reports the result."""
    node = action.node
    if node.boot_before and node.boot_before != node.boot_id:
        action.log(Tag.KERNEL.line(f"{node.kernel_before} {node.kernel}"))
        action.log(Tag.DOWNTIME.line("60"))
        return
    if when == "needed" and node.next_kernel == node.kernel and node.old_shims_boot != node.boot_id:
        action.log("no reboot is needed")
        return
    async with action.phase("reboot"):
        await require_quorum(action, "reboot this node", services=True)
        node.boot_before, node.kernel_before = node.boot_id, node.kernel
        reboot(action.cluster, node)
        # the reboot cancelled this very task: let that take effect
        await asyncio.sleep(0)
