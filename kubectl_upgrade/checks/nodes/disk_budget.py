"""The disk budget of each node: everything that the upgrade will still write there."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, systems
from kubectl_upgrade.model.cluster.etcd import Etcd
from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.system import BACKUPS_FOLDER, KUBEADM_FOLDER, PACKAGES_FOLDER, FreeSpace, System
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import KUBELET_MAY_LAG
from kubectl_upgrade.rules import is_worker_image, needed_images, unknown_images

# in MiB, as in backup-etcd.sh, and in trial-capacity.sh for the drain forecast, which needs more than the trial
_BACKUP_MARGIN, _TRIAL_MARGIN = 64, 1024
_TRIAL, _INSTALLATION, _KUBEADM_COPIES = "trial", "installation", "kubeadm's copies"


@Check(
    levels=(Level.BLOCKER, Level.WARN), reads=("kubeadm_config", "nodes"), on_nodes=("host", "etcd", "images", "system")
)
def disk_room(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every node has enough free disk space for everything that the upgrade will still write.

    If a disk fills up while etcd's data is copied, etcd stops. On the file systems of its own directory and of the
    images, the kubelet acts earlier, at its eviction threshold: by default, when 15% of a single disk are left. It
    reports DiskPressure, deletes unused images, and then evicts pods regardless of their PodDisruptionBudgets.
    Crossing the threshold blocks an upgrade if deleting those images would not be enough, and is otherwise a warning.
    With a downloads directory, deleted images cannot be pulled again, so the limit is where the kubelet's image garbage
    collection begins. Sizes are estimated from the node's own binaries, images and etcd data, without what `prepare`
    has downloaded. The amount to free includes a reserve and the space for the trial, whose lack is only a warning.
    Later hops reuse the space that the step clean-up frees.
    """
    for node, host, system in systems(facts):
        if not system.free_space:
            yield Finding(Level.WARN, "could not determine the free disk space: df did not respond", node.name)
        spaces = {space.folder: space for space in system.free_space}
        budgets = defaultdict[str, Counter[str]](Counter)
        for folder, what, mib in _writes(facts.kubeadm_config, context, node, host, system):
            if mib and folder in spaces:
                budgets[spaces[folder].mount][what] += mib
        for mount, space in {space.mount: space for space in system.free_space}.items():
            if mount in budgets:
                yield from _shortfall(node, space, budgets[mount], system.write_mib.get("reserve", 0), context)


def _writes(
    config: KubeadmConfig, context: CheckContext, node: NodeObject, host: HostFacts, system: System
) -> Iterator[tuple[str, str, int]]:
    """The directory, purpose and MiB of each write, at the peak of the upgrade."""
    sizes = Counter(system.write_mib)
    hops = max(1, context.target.minors_above(config.kubernetes_version))
    if not context.same_version and node.kubelet != context.target:
        yield PACKAGES_FOLDER, "packages", sizes["packages"]
        yield system.programs[0], _INSTALLATION, sizes["installation"]
        sets = _image_sets(node, host, hops, context)
        images = [sizes[name] for name in _images_to_store(config, context, node, system, sets)]
        ours = {PACKAGES_FOLDER, KUBEADM_FOLDER, BACKUPS_FOLDER, *system.programs}
        yield from ((space.folder, "images", sum(images)) for space in system.free_space if space.folder not in ours)
        if context.uploads:
            # a second copy of the packages, and the archive that is being imported
            yield PACKAGES_FOLDER, "uploads", sizes["packages"] * 2 // 5 + max(images, default=0) // 2
    if isinstance(host.etcd, Etcd) and context.restarts_control_planes:
        # bytes to MiB, rounded up
        database = -(-host.etcd.db_size >> 20)
        yield BACKUPS_FOLDER, "backups", hops * (database + _BACKUP_MARGIN)
        if not context.same_version:
            # kubeadm copies etcd's data directory, including the write-ahead log, before each change of its version
            copies = 1 if context.cleans_up else hops + sum(isinstance(tag, str) for tag in context.etcd_tags.values())
            yield KUBEADM_FOLDER, _KUBEADM_COPIES, copies * max(database, sizes["etcd-data"])
            yield PACKAGES_FOLDER, _TRIAL, database * 9 // 4 + _TRIAL_MARGIN


def _images_to_store(
    config: KubeadmConfig, context: CheckContext, node: NodeObject, system: System, sets: int
) -> list[str]:
    """The name of each image that the node adds to those that it has, once for each version."""
    first = context.target
    if node.control_plane or context.uploads:
        first = next((later for later in context.intermediate_versions if later > config.kubernetes_version), first)
    new = [*needed_images(config, first), *(f"{name}:unknown" for name in unknown_images(config, first))]
    # the first drains move the current CoreDNS, possibly to a node that has never run it
    earlier = [image for image in needed_images(config, config.kubernetes_version) if "/coredns:" in image]
    earlier += (f"etcd:{tag}" for tag in context.etcd_tags.values() if isinstance(tag, str))
    images = [image for image in {*new, *earlier} if image.rpartition("/")[2] not in system.images]
    if any(image.endswith(f":{first}") for image in system.images):
        # `prepare` has downloaded this version, including the images whose tags only its kubeadm knows
        images = [image for image in images if not image.endswith(":unknown")]
    images += new * (sets - 1)
    needed = (image for image in images if node.control_plane or is_worker_image(image))
    return [image.rpartition("/")[2].partition(":")[0] for image in needed]


def _image_sets(node: NodeObject, host: HostFacts, hops: int, context: CheckContext) -> int:
    """How many versions' images the node has to store at the same time.

    Without a cleanup every version stays, because kubelets delete old images only when the disk is nearly full.
    """
    if context.uploads:
        return hops
    if not node.control_plane:
        # a kubelet may be three minor versions behind, so workers are upgraded only in every third hop
        return -(-hops // KUBELET_MAY_LAG)
    # only `plan` asks the registries; other runtimes than containerd may lack a tool that removes images
    can_pull_again = isinstance(host.images, Unknown) or all(image.there for image in host.images.values())
    if context.cleans_up and can_pull_again and node.runtime.startswith("containerd"):
        # a hop adds its images to those of the running and the previous version, which have replaced the first
        return min(hops, 2)
    return hops


def _shortfall(
    node: NodeObject, space: FreeSpace, budget: Mapping[str, int], reserve: int, context: CheckContext
) -> Iterator[Finding]:
    """Report a file system that lacks the space for its `budget`, which maps each purpose to its MiB."""
    writes = {what: mib for what, mib in budget.items() if what != _TRIAL}
    needed = sum(writes.values())
    # the trial deletes its files before anything is installed
    for_trial = max(0, budget[_TRIAL] - budget[_INSTALLATION] - budget[_KUBEADM_COPIES])
    limit, limit_name = space.threshold_mib, "eviction threshold"
    if context.uploads and space.collection_mib > limit:
        limit, limit_name = space.collection_mib, "threshold for image garbage collection"
    to_free = limit + needed + for_trial + reserve - space.mib
    if to_free <= reserve // 2:  # logs start to use the reserve as soon as it has been freed
        return
    parts = ", ".join(f"{what} {mib}" for what, mib in writes.items())
    message = f"the file system {space.mount} has {space.mib} MiB free, and the upgrade writes {needed} MiB ({parts})"
    if limit:
        message += f"; the kubelet's {limit_name} is {limit} MiB"
    if space.mib - needed >= limit:
        level = Level.WARN
        outcome = "the trial or the drain forecast may be skipped" if for_trial else "little space will be left"
    else:
        level, outcome = _beyond_limit(space, needed, context)
    includes = f"{for_trial} MiB for the trial and the forecast, and " if for_trial else ""
    images = "" if context.uploads else "unused container images, "
    fix = (
        f"free up {to_free} MiB there, which includes {includes}a reserve of {reserve} MiB: delete {images}logs, and "
        "old backups made by kubeadm (/etc/kubernetes/tmp) or by this tool (`kubectl upgrade-cp backups prune`)"
    )
    yield Finding(level, f"{message}: {outcome}", node.name, fix)


def _beyond_limit(space: FreeSpace, needed: int, context: CheckContext) -> tuple[Level, str]:
    """What follows if the upgrade writes more than the kubelet tolerates, or more than fits."""
    if space.mib < needed:
        return Level.BLOCKER, "the disk would fill up"
    # A resumed run has already written a part, such as its backup. Its actions measure before they write.
    level = Level.WARN if context.same_version or context.rollback or context.short_run_id else Level.BLOCKER
    if context.uploads:
        return level, "the kubelet may evict pods, or delete images that cannot be pulled again"
    unused = space.unused_images_mib
    if unused is None:
        return Level.WARN, "the kubelet may evict pods; the container runtime did not list its unused images"
    if space.mib + unused - needed >= space.threshold_mib:
        return Level.WARN, f"the kubelet may report DiskPressure and delete {unused} MiB of unused images"
    return level, f"the kubelet may evict pods; unused images take only {unused} MiB"
