"""Reads and patches the target's Node and the kubeadm-config ConfigMap."""

from collections.abc import Awaitable, Callable

from kubectl_upgrade.facts.kubeadm.cluster_configuration import PATH
from kubectl_upgrade.model.errors import ConflictError, StepError
from kubectl_upgrade.steps.base import Permission, StepContext
from kubectl_upgrade.world import Json

PATCH_KUBEADM_CONFIG = Permission(verb="patch", resource="configmaps", namespace="kube-system", name="kubeadm-config")
EDIT_KUBEADM_CONFIG = "kubectl -n kube-system edit cm kubeadm-config"
_TRIES = 10


async def read_node(context: StepContext) -> Json:
    """Read the Node. Raises StepError if it was replaced by another Node of the same name after planning."""
    node = await context.cluster.get(_node_path(context))
    uid = node["metadata"]["uid"]
    if uid != context.node.uid:
        raise StepError(
            f"{context.node.name}: the Node was replaced since the plan was made (uid {context.node.uid}, now {uid})",
            fix="create a new plan",
            resumable=False,
        )
    return node


async def change_node(context: StepContext, decide: Callable[[Json], Json | None]) -> bool:
    """Read the Node and apply the patch that `decide` returns for it; return False when that is None."""
    return await change_object(context, _node_path(context), lambda: read_node(context), decide)


async def change_kubeadm_config(context: StepContext, decide: Callable[[Json], Json | None]) -> bool:
    """Like `change_node`, for the kubeadm-config ConfigMap."""
    return await change_object(context, PATH, lambda: context.cluster.get(PATH), decide)


async def change_object(
    context: StepContext, path: str, read: Callable[[], Awaitable[Json]], decide: Callable[[Json], Json | None]
) -> bool:
    """Read the object and apply the patch that `decide` returns for it. Return False if it returns None.

    The patch is conditional on the resourceVersion that was read. After a conflict, the object is read again.
    """
    for _ in range(_TRIES):
        current = await read()
        patch = decide(current)
        if patch is None:
            return False
        preconditions = {key: current["metadata"][key] for key in ("uid", "resourceVersion")}
        metadata = {**patch.get("metadata", {}), **preconditions}
        try:
            await context.cluster.patch(path, {**patch, "metadata": metadata})
        except ConflictError as error:
            last = error
        else:
            return True
    kind, name = current.get("kind", "object"), current["metadata"]["name"]
    raise StepError(
        f"patching the {kind} {name} failed {_TRIES} times because another client keeps changing it: {last.message}",
        "run apply again",
    )


def _node_path(context: StepContext) -> str:
    return f"/api/v1/nodes/{context.node.name}"
