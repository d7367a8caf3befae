"""The files in a node's directory of static pod manifests."""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from kubectl_upgrade.facts.hosts.files import NodeFile, files
from kubectl_upgrade.facts.hosts.lines import Lines, UnreadableError, parser
from kubectl_upgrade.model.facts import ManifestFiles

# fields by which a pod refers to an API object (HasAPIObjectReference in pkg/api/pod/util.go)
_REFERENCE = re.compile(
    r"serviceAccount(Name|Token)?|imagePullSecrets|resourceClaims|(configMap|secret)(Ref|KeyRef)?|secretName"
    r"|persistentVolumeClaim|ephemeral|csi|glusterfs|azureFile|clusterTrustBundle"
)
_IMAGE = re.compile(r"[!-~]{1,500}")
_POD_NAME = re.compile(r"[A-Za-z0-9.-]{1,253}")


@parser
def manifests(lines: Lines) -> ManifestFiles:
    """Static pod manifests on a node. Only images, names and hashes are kept: the rest may be secret."""
    if not lines.all("directory"):
        # only the end of a long output arrives
        raise UnreadableError(
            "the files in /etc/kubernetes/manifests are too large: move out those that are not pod manifests"
        )
    # The lines `hash NAME HASH` name the control plane components, and `patches`. The components' own files are popped
    # from `others` below, which leaves the files that kubeadm does not manage.
    hashes = dict(line.split(" ") for line in lines.all("hash"))
    others = {file.path.rpartition("/")[2]: file for file in files(lines, "manifest")}
    refers = {name: field for name, file in others.items() if (field := next(_references(_part(file, "spec")), ""))}
    images = {name: _image(others.pop(f"{name}.yaml"), name) for name in hashes if name != "patches"}
    names = {name: _pod_name(file) for name, file in others.items()}
    always_pull = tuple(name for name, file in others.items() if _always_pulls(file))
    return ManifestFiles(hashes=hashes, images=images, others=names, refers=refers, always_pull=always_pull)


def container_of(manifest: NodeFile, component: str) -> dict[str, Any]:
    """The container that is named like the component; a manifest may have sidecars."""
    for container in manifest.object(manifest.mapping().get("spec")).get("containers") or ():
        if manifest.object(container).get("name") == component:
            return manifest.object(container)
    raise UnreadableError(f"{manifest.path} has no container named {component}")


def _image(manifest: NodeFile, component: str) -> str:
    image = container_of(manifest, component).get("image")
    if not isinstance(image, str) or not _IMAGE.fullmatch(image):
        raise UnreadableError(f"the container {component} in {manifest.path} has no valid image")
    return image


def _part(file: NodeFile, key: str) -> object:
    """A top-level field; None if the file is not a manifest, since that directory may contain any file."""
    with suppress(UnreadableError):
        return file.mapping().get(key)
    return None


def _always_pulls(file: NodeFile) -> bool:
    spec = _part(file, "spec")
    containers = spec.get("containers") if isinstance(spec, dict) else None
    return isinstance(containers, list) and any(
        isinstance(container, dict) and container.get("imagePullPolicy") == "Always" for container in containers
    )


def _pod_name(file: NodeFile) -> str:
    metadata = _part(file, "metadata")
    name = metadata.get("name") if isinstance(metadata, dict) else None
    return name if isinstance(name, str) and _POD_NAME.fullmatch(name) else ""


def _references(value: object) -> Iterator[str]:
    """The fields that refer to an API object."""
    if isinstance(value, dict | list):
        children = value.items() if isinstance(value, dict) else enumerate(value)
        for key, below in children:
            if below and _REFERENCE.fullmatch(str(key)):
                yield str(key)
            yield from _references(below)
