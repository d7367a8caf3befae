"""Completes what kubeadm's dry run says about the kubelet's files.

The dry run renders config.yaml, but never edits kubeadm-flags.env, and that of v1.34 assumes containerd's socket. The
real phase cannot run in its place, because it also changes the Node.
"""

from typing import Any

from kubectl_upgrade.model.versions import Version

CONFIG, FLAGS, INSTANCE_CONFIG = (
    f"/var/lib/kubelet/{name}" for name in ("config.yaml", "kubeadm-flags.env", "instance-config.yaml")
)
_ENDPOINT, _ENDPOINT_FLAG = "containerRuntimeEndpoint", "--container-runtime-endpoint"
_MOVES_ENDPOINT, _REMOVES_PAUSE_FLAG = (1, 34), (1, 35)


def new_files(version: Version, rendered: Any, flags: list[str], instance: Any) -> tuple[Any, list[str], Any]:
    """config.yaml, the flags and instance-config.yaml after the upgrade, from the dry run and the node's own files."""
    minor = (version.major, version.minor)
    if minor >= _REMOVES_PAUSE_FLAG:
        flags = _split(flags, "--pod-infra-container-image")[1]
    # the rendered endpoint is empty if the feature gate NodeLocalCRISocket is off
    if not rendered.get(_ENDPOINT) or (instance is None and minor < _MOVES_ENDPOINT):
        return rendered, flags, instance
    if instance is None:
        endpoint, flags = _split(flags, _ENDPOINT_FLAG)
        instance = {_ENDPOINT: endpoint}
    return {**rendered, _ENDPOINT: instance.get(_ENDPOINT, "")}, flags, instance


def _split(words: list[str], flag: str) -> tuple[str, list[str]]:
    """The flag's value, and the other words."""
    value, others, rest = "", [], iter(words)
    for word in rest:
        name, equals, given = word.partition("=")
        if name == flag:
            value = given if equals else next(rest, "")
        else:
            others.append(word)
    return value, others
