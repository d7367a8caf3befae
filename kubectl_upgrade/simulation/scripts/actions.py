"""Simulates what each action in node/actions does to a node, with durations from the lab.

Every action is in `ACTIONS` or in `WITHOUT_EFFECT`, except those of `repair`, which cannot be rehearsed. An action that
changes what facts or other actions read needs a function, the model, and an entry in `ACTIONS`.
"""

import asyncio
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from datetime import timedelta
from functools import cache

from kubectl_upgrade.facts.hosts import RECORDED
from kubectl_upgrade.model.names import PREPARE_RUN_ID
from kubectl_upgrade.model.run.ended_work import ENDED_ON_REQUEST
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.node import bundle
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import start_kubelet
from kubectl_upgrade.simulation.faults import UnplannedError
from kubectl_upgrade.simulation.helper import Unit
from kubectl_upgrade.simulation.node import ActionRecord, Node, PassedTrial
from kubectl_upgrade.simulation.releases import release, unknown_flags
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.scripts import (
    backups,
    containerd,
    documents,
    kubeadm,
    maintenance,
    one_restart,
    packages,
    rollback,
    try_pod,
)
from kubectl_upgrade.simulation.scripts.facts import observe
from kubectl_upgrade.simulation.scripts.one_restart import HOLD
from kubectl_upgrade.simulation.scripts.quorum import require_quorum
from kubectl_upgrade.simulation.scripts.running_action import REFUSED, Action, ActionFailedError


async def restart_kubelet(action: Action, version: str, _family: str) -> None:
    """Restart the kubelet and wait until it is healthy. If it does not become healthy, restore the previous version."""
    node, wanted = action.node, Version.parse(version)
    if node.packages["kubelet"] != wanted:
        raise ActionFailedError(REFUSED, f"the kubelet on disk is {node.packages['kubelet']}, not {wanted}")
    async with action.phase("restart"):
        if node.kubelet.version.line != wanted.line:
            await require_quorum(action, "restart the kubelet, which recreates the static pods")
        await action.takes(1)
        refusal = start_kubelet(action.cluster, node)
    async with action.phase("healthy"):
        if refusal is not None:
            await action.takes(60)
            message = "\n".join(("the kubelet does not stay up:", *node.kubelet.log))
            if node.kept_kubelet is None or node.kept_kubelet >= wanted:
                raise ActionFailedError(REFUSED, message)
            node.packages["kubelet"], node.stepped_back = node.kept_kubelet, True
            await action.takes(10)
            again = "is" if start_kubelet(action.cluster, node) is None else "is not"
            raise ActionFailedError(REFUSED, f"{message}\nkubelet {node.kept_kubelet} is back, and {again} healthy")
        await action.takes(3)
        action.log(f"kubelet {wanted} is active, its healthz ok")


async def clean_kubelet_flags(action: Action, *flags: str) -> None:
    """Remove flags from kubeadm's file. The running kubelet keeps the flags that it was started with."""
    kubelet = action.node.kubelet
    async with action.phase("clean"):
        await action.takes(0.2)
        left = [flag for flag in kubelet.kubeadm_flags if flag.partition("=")[0].removeprefix("--") not in flags]
        message = "is cleaned" if left != kubelet.kubeadm_flags else "is clean"
        kubelet.kubeadm_flags = left
        action.log(f"/var/lib/kubelet/kubeadm-flags.env {message}")


async def kubelet_via_endpoint(action: Action, host: str, port: str) -> None:
    """Point the kubelet at the cluster's endpoint, unless that is this node or does not answer."""
    node, kubelet = action.node, action.node.kubelet
    async with action.phase("look"):
        await action.takes(0.5)
        if not node.kept_server and (kubelet.conf_via_endpoint or host == node.address or not action.cluster.serving()):
            action.log(
                f"kubelet.conf is unchanged: the kubelet already uses {host}:{port}, or that endpoint is unreachable"
            )
            return
        node.kept_server = True
    async with action.phase("restart"):
        kubelet.conf_via_endpoint = True
        start_kubelet(action.cluster, node)
        await action.takes(2)
        action.log(f"the kubelet talks to https://{host}:{port} until kubeadm is done here")


async def kubelet_via_own_apiserver(action: Action) -> None:
    """Point the kubelet back at its own API server, if this run has changed that."""
    node = action.node
    if not node.kept_server:
        action.log("nothing to restore: this run did not change which server the kubelet talks to")
        return
    async with action.phase("restart"):
        node.kubelet.conf_via_endpoint = False
        start_kubelet(action.cluster, node)
        await action.takes(3)
    node.kept_server = False
    action.log(f"the kubelet talks to https://{node.address}:6443")


async def try_control_plane(action: Action, version: str, *further: str) -> None:
    """Run the new components alongside the old ones, unless the same settings have passed recently."""
    if action.node.why_no_trial:
        action.log(Tag.NOT_TRIED.line(action.node.why_no_trial))
        return
    node, cluster = action.node, action.cluster
    is_rollback = any(re.fullmatch(_BACKUP, word) for word in further)
    async with action.phase("try"):
        now = cluster.epoch + timedelta(seconds=cluster.now)
        settings, passed = _trial_settings(action, version, further), node.passed_trial
        if passed and not is_rollback and passed.settings == settings and now - passed.at < _TRIAL_VALIDITY:
            await action.takes(0.5, 1.5)
            reads = passed.has_read_objects
            result = [Tag.TRIED.line(f"the same settings passed on {passed.at:%Y-%m-%d at %H:%M} UTC")]
        else:
            reads = not any(re.fullmatch(_READ_ELSEWHERE, word) for word in further)
            await (action.takes(8, 12) if reads else action.takes(5, 7))
            node.passed_trial = PassedTrial(settings=settings, at=now, has_read_objects=reads)
            etcd = "" if cluster.configuration.etcd == "external" else "etcd, "
            result = [Tag.TRIED.line(f"{etcd}API server, controller manager and scheduler of {version} start")]
            if reads and not is_rollback:
                result.append(Tag.OBJECTS_READ.line("5a1e5a1e5a1e5a1e:1345:0:1114926135:10"))
        if not is_rollback and not any(re.fullmatch(_EMULATED, word) for word in further):
            config_maps = reads and "add-ons=stay" not in further
            documents.report_control_plane(action, Version.parse(version), config_maps=config_maps)
        node.prepared_version = version if PREPARE_RUN_ID.startswith(action.short_run_id) else ""
        for line in result:
            action.log(line)


def _trial_settings(action: Action, version: str, further: Sequence[str]) -> tuple[object, ...]:
    """What has to be the same for an earlier trial to count: its arguments, the manifests and kubeadm's ConfigMaps."""
    return (
        version,
        [word for word in further if not re.fullmatch(f"keep-snapshot|{_READ_ELSEWHERE}", word)],
        [pod.manifest_hash for pod in action.node.static_pods.values()],
        action.node.patches_hash,
        objects.config_maps(action.cluster.configuration),
    )


async def forecast_drains(action: Action, _version: str) -> None:
    """Take as long as on a small cluster, and forecast nothing."""
    async with action.phase("try"):
        await action.takes(10, 14)
        action.log(
            Tag.NOT_TRIED.line("the simulation has no scheduler; for a forecast, run `kubectl upgrade-cp prepare`")
        )


async def try_kubelet(action: Action, version: str, _patches: str) -> None:
    """Check this node's flags and configuration with the new kubelet."""
    node, wanted = action.node, Version.parse(version)
    async with action.phase("try"):
        await action.takes(1, 2)
        refusal = " ".join(unknown_flags(wanted, node.kubelet.extra_flags)) or node.why_cgroup_refused(wanted)
        if refusal:
            raise ActionFailedError(REFUSED, f"the kubelet of {version} would not start on this node: {refusal}")
        documents.report_kubelet(action, wanted)
        action.log(Tag.TRIED.line(f"the kubelet of {version} accepts this node's flags and configuration"))


async def change_nothing(action: Action, *args: str) -> None:
    """The model of the actions in `WITHOUT_EFFECT`."""
    async with action.phase("run"):
        await action.takes(1)
        action.log(f"done: {' '.join(args)}")


type Model = Callable[..., Awaitable[None]]

_TRIAL_VALIDITY = timedelta(days=7)
_ARGUMENT = re.compile(r"[A-Za-z0-9][A-Za-z0-9._,:=+/-]{0,255}")
_SPEED_UPS = r"apiserver-grace=([5-9]|[12][0-9])|nudge-kubelet=yes"
_EMULATED = r"emulated=1\.[0-9]{1,4}"
_READ_ELSEWHERE = r"read-elsewhere=[0-9a-f]{16}(:[0-9]{1,19}){4}"
_MAY_LOSE = r"may-lose=[a-z0-9-]+\.[a-z0-9.-]+"
_PINS = rf"{_SPEED_UPS}|{_EMULATED}"
_REPOSITORY = r"[a-z0-9._/:-]+"
_BARE = r"[0-9]+\.[0-9]+\.[0-9]+"
_VERSION = rf"v{_BARE}"
_BACKUP = rf"[0-9a-f]{{8}}-{_VERSION}"
_REMOVED = rf"{_BACKUP}(-[0-9A-Za-z.-]+)?(\.partial)?|repair-[a-z]+-[0-9a-fT-]+"
_PATCHES = r"none|standard"
_ERRORS = r"[A-Za-z][A-Za-z0-9,-]*"
_NEW_MANIFEST = r"(etcd|kube-[a-z-]+)=sha256:[0-9a-f]{64}"
_FILE = rf"kubelet|certificates|names|{_NEW_MANIFEST}"

_FAMILIES = ("apt", "dnf", "zypper", "binary")
_INSTALLING = ("fetch-packages", "install-kubeadm", "install-kubelet")
# action → its model, and the pattern of each argument
ACTIONS: Mapping[str, tuple[Model, tuple[str, ...]]] = {
    **{f"{family}-fetch-packages": (packages.fetch_packages, (_BARE, r"v1\.[0-9]+")) for family in _FAMILIES},
    **{f"{family}-install-kubeadm": (packages.install_kubeadm, (_BARE, r"v1\.[0-9]+")) for family in _FAMILIES},
    **{f"{family}-install-kubelet": (packages.install_kubelet, (_BARE,)) for family in _FAMILIES},
    "allow-etcd-downgrade": (rollback.allow_etcd_downgrade, (r"3\.[0-9]{1,3}",)),
    "backup-etcd": (backups.backup_etcd, (_VERSION,)),
    "clean-kubelet-flags": (clean_kubelet_flags, ("pod-infra-container-image",)),
    "end-replacement": (one_restart.end_replacement, ("keep|revert",)),
    "fetch-containerd": (containerd.fetch_containerd, (_BARE,)),
    "fetch-updates": (maintenance.fetch_updates, ("security|all",)),
    "forecast-drains": (forecast_drains, (_VERSION,)),
    "install-containerd": (containerd.install_containerd, (_BARE,)),
    "install-updates": (maintenance.install_updates, ("security|all",)),
    "kubeadm-apply": (kubeadm.apply, (_VERSION, _PATCHES, _ERRORS)),
    "kubeadm-preflight": (kubeadm.preflight, (_VERSION, _ERRORS)),
    "kubeadm-node": (kubeadm.node, (_PATCHES, _ERRORS)),
    "kubelet-via-endpoint": (kubelet_via_endpoint, (r"[A-Za-z0-9][A-Za-z0-9.:-]{0,252}", r"[1-9][0-9]{0,4}")),
    "kubelet-via-own-apiserver": (kubelet_via_own_apiserver, ()),
    "prepare-kubelet": (kubeadm.prepare_kubelet, (_VERSION, _PATCHES, r"[a-z]+", _ERRORS)),
    "pull-images": (packages.pull_images, (_VERSION, _REPOSITORY, r"[A-Za-z0-9_.-]+", r"control-plane|worker")),
    "reboot-node": (maintenance.reboot_node, ("needed|always",)),
    "remove-backups": (backups.remove_backups, (_REMOVED,)),
    "renew-files": (one_restart.renew_files, (_PATCHES, _FILE)),
    "replace-control-plane": (one_restart.replace_control_plane, (_VERSION, _PATCHES, r"[a-z]+")),
    "replace-etcd": (one_restart.replace_etcd, (r"3\.[0-9]{1,3}\.[0-9]{1,3}-[0-9]{1,3}",)),
    "replace-kubelet": (one_restart.replace_kubelet, (_VERSION,)),
    "restore-control-plane": (one_restart.restore_control_plane, (_BACKUP, _VERSION, r"[a-z]+")),
    "restore-kubelet-settings": (rollback.restore_kubelet_settings, (_BACKUP,)),
    "restore-manifests": (one_restart.restore_manifests, (_BACKUP, _VERSION)),
    "restore-objects": (rollback.restore_objects, (_BACKUP,)),
    "rewrite-manifests": (kubeadm.rewrite_manifests, (_VERSION, _PATCHES)),
    "restart-kubelet": (restart_kubelet, (_VERSION, r"[a-z]+")),
    "take-pod-baseline": (try_pod.take_pod_baseline, ()),
    "try-control-plane": (try_control_plane, (_VERSION,)),
    "try-kubelet": (try_kubelet, (_VERSION, _PATCHES)),
    "try-pod": (try_pod.try_pod, (r"[1-9][0-9]{0,5}",)),
    "upgrade-add-ons": (kubeadm.upgrade_add_ons, (_VERSION, _PATCHES)),
    "upload-files": (packages.upload_files, (_VERSION, "offer|offer-back|import")),
}

# These actions succeed and leave the simulated cluster as it is.
WITHOUT_EFFECT = (
    "cancel-etcd-downgrade",  # the simulated etcd does not record that a downgrade is enabled
    "clean-up",  # simulated nodes keep their images, and their free space is constant
    "give-settings-back",  # only a real kubeadm that was interrupted leaves settings to restore
    "keep-open-file-limit",  # simulated containers have no limits
    "keep-settings",  # later actions read its arguments from the node's units; see kept_settings.py
    "prepare-control-plane",  # the simulated replace-control-plane writes the files itself
    "refresh-repository-key",  # the simulated package manager verifies no signatures
    "remove-leftovers",  # only helper.sh runs it
    "try-containerd",  # a trial, which always passes
    "try-restart",  # only other actions run it, for a changed file; simulated components read no files
)

# action → the pattern of optional arguments at the end
_OPTIONAL = {
    "upload-files": r"[a-z0-9]+|[0-9a-f]{64},[0-9]+,.+|(image|package)=.+",
    "backup-etcd": r"[0-9a-f]{8}|[1-9][0-9]?|all|unwatched",
    "fetch-containerd": r"sha256:[0-9a-f]{64}",
    **dict.fromkeys(("fetch-updates", "install-updates"), "except-containerd"),
    "pull-images": rf"(etcd|dns)-repository={_REPOSITORY}|dns-tag=[A-Za-z0-9_.-]+|(dns|proxy)=disabled",
    "kubeadm-apply": rf"{_PINS}|preflight=done",
    "kubeadm-node": _PINS,
    "remove-backups": _REMOVED,
    "renew-files": rf"{_FILE}|{HOLD}",
    "replace-control-plane": rf"{_EMULATED}|{HOLD}",
    "replace-etcd": HOLD,
    "restore-control-plane": rf"etcd=3\.[0-9]{{1,3}}\.[0-9]{{1,3}}-[0-9]{{1,3}}|{HOLD}",
    "restore-manifests": rf"etcd=3\.[0-9]{{1,3}}\.[0-9]{{1,3}}-[0-9]{{1,3}}|{HOLD}",
    "rewrite-manifests": _SPEED_UPS,
    "take-pod-baseline": r"\S+",
    "try-pod": r"\S+",
    "try-control-plane": (
        rf"{_BACKUP}|{_EMULATED}|{_MAY_LOSE}|{_NEW_MANIFEST}|add-ons=stay|keep-snapshot|{_READ_ELSEWHERE}"
    ),
    **{f"{family}-{action}": "back" for family in _FAMILIES for action in _INSTALLING},
}


@cache
def known_actions() -> tuple[str, ...]:
    """Names of all files in node/actions."""
    paths = [path.removesuffix(".sh").partition("/") for path in bundle()]
    return tuple(name for directory, _, name in paths if directory == "actions")


def model_of(action: str, args: Sequence[str]) -> Model:
    """Return the model of an action; UnplannedError if it has none, or for an invalid argument."""
    if action not in known_actions():
        raise UnplannedError(f"there is no action {action}")
    if action in WITHOUT_EFFECT:
        return change_nothing
    if action not in ACTIONS:
        raise UnplannedError(f"the simulation does not model the action {action}; see simulation/scripts/actions.py")
    model, patterns = ACTIONS[action]
    more = len(args) - len(patterns) if action in _OPTIONAL else 0
    wanted = [*patterns, *[_OPTIONAL.get(action, "")] * more]
    fit = (
        len(args) == len(wanted)
        and all(map(re.fullmatch, wanted, args, strict=True))
        and all(map(_ARGUMENT.fullmatch, args))
    )
    if not fit:
        raise UnplannedError(f"{action} does not take the arguments {' '.join(map(repr, args))}")
    for arg in args:
        if re.fullmatch(rf"(?!v?3\.)v?{_BARE}", arg) and not action.endswith("-containerd"):  # 3.x is etcd
            release(Version.parse(arg))
    return model


async def run_unit(cluster: ModelCluster, node: Node, unit: Unit, model: Model) -> None:
    """Run an action to its end, and record what it did."""
    recorded = RECORDED if cluster.traces_facts else ()
    before, started = observe(cluster, node, recorded), cluster.now
    action = Action(cluster, node, unit)
    code: int | None = None
    try:
        await model(action, *(arg for arg in unit.args if arg != HOLD))
        code = 0
    except ActionFailedError as error:
        code = error.exit_code
        action.log(error.text)
    except asyncio.CancelledError:
        if unit.asked_to_stop:
            code = ENDED_ON_REQUEST
            action.log(Tag.ENDED.line("the client has asked for it"))
        else:
            action.log("Connection to the machine was lost")
    finally:
        unit.exit_code = code
        unit.ended.set()
    cluster.trace.append(
        ActionRecord(
            node=node.name,
            unit=unit.name,
            action=unit.action,
            args=unit.args,
            started=started,
            duration=cluster.now - started,
            exit_code=code,
            output=unit.output.decode(),
            before=before,
            after=observe(cluster, node, recorded),
        )
    )
