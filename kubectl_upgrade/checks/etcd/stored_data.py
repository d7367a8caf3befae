"""Checks that new API servers get the settings which they need to read the data in etcd."""

from collections.abc import Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, merge_nodes
from kubectl_upgrade.checks.configuration.manifest_edits import manifest_edits
from kubectl_upgrade.decisions.kept_settings import manifest_setting
from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.names import MANIFESTS_FOLDER
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version

_SERVER = "kube-apiserver"
# if one of these flags changes, the API server cannot find or cannot decrypt the data in etcd
_STORAGE_FLAGS = frozenset({"--encryption-provider-config", "--etcd-prefix"})
# Any of these may provide the encryption configuration, or the KMS plugin that it refers to.
_SUPPORTING_PARTS = ("mount ", "volume ", "container ")
_FIX = (
    "add the flag to apiServer.extraArgs, and the files that it needs to apiServer.extraVolumes: "
    "kubectl -n kube-system edit cm kubeadm-config"
)


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "nodes"),
    on_nodes=("flags", "rendered"),
    only_upgrades=True,
    reconfigures=True,
)
@merge_nodes
def stored_data_readable(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The new API servers can read the data in etcd.

    If encryption of Secrets was enabled only in kube-apiserver.yaml, `kubeadm upgrade` regenerates that file without
    --encryption-provider-config (https://github.com/kubernetes/kubeadm/issues/2867), and the new API server cannot read
    any encrypted Secret. An upgrade keeps the flag with its volumes, and a plan that drops them is invalid, so the
    check only warns about control planes that join later. It blocks if they cannot be kept: kubeadm-config sets other
    values, the manifests cannot be compared, or the plan rolls out kubeadm-config with `--reconfigure`.
    """
    if not context.restarts_control_planes:
        return
    for name, host in facts.control_plane_hosts.items():
        flags = sorted(_only_in_manifest(facts.kubeadm_config, host))
        if not flags:
            continue
        problem = f"kubeadm-config does not set {', '.join(flags)} to the value in kube-apiserver.yaml"
        if all(manifest_setting(_SERVER, flag) in context.storage_settings.get(name, ()) for flag in flags):
            message = f"{problem}; the plan keeps it, but a control plane that joins later could not read etcd's data"
            yield Finding(Level.WARN, message, name, f"before you add a control plane, {_FIX}")
        else:
            message = f"{problem}, so an API server that kubeadm configures could not read the data in etcd"
            yield Finding(Level.BLOCKER, message, name, _FIX, losses=tuple(f"{name}:{flag}" for flag in flags))


def storage_settings(facts: Facts, target: Version) -> dict[str, tuple[str, ...]]:
    """Control plane → the manual edits that its API server needs to read etcd's data, if an upgrade keeps them all."""
    settings_by_node = {}
    for name, host in facts.control_plane_hosts.items():
        flags = _only_in_manifest(facts.kubeadm_config, host)
        edits = next(
            (manifest for manifest in manifest_edits(facts, host, target) if manifest.component == _SERVER), None
        )
        if not flags or edits is None:
            continue
        present = (edit.what for edit in (*edits.kept, *edits.overwritten) if edit.now is not None)
        needed = flags | {what for what in present if what.startswith(_SUPPORTING_PARTS)}
        if needed <= {edit.what for edit in edits.kept}:
            settings_by_node[name] = tuple(manifest_setting(_SERVER, what) for what in sorted(needed))
    return settings_by_node


def _only_in_manifest(config: KubeadmConfig, host: HostFacts) -> set[str]:
    """Storage flags that the manifest has, and that kubeadm would write with another value or not at all."""
    on_node = () if isinstance(host.flags, Unknown) else host.flags
    given = [setting for setting in (*config.given, *on_node) if setting.component == _SERVER]
    here = {f"--{flag}" for setting in given if setting.place.startswith(MANIFESTS_FOLDER) for flag in setting.flags}
    configured = {
        f"--{flag}" for setting in given if not setting.place.startswith(MANIFESTS_FOLDER) for flag in setting.flags
    }
    differences = () if isinstance(host.rendered, Unknown) else host.rendered.differences.get(_SERVER, ())
    changed = {difference.what for difference in differences if difference.now is not None}
    return ((here - configured) | changed) & _STORAGE_FLAGS
