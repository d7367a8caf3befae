"""Files that facts send whole: the kubelet's configuration, kubeadm's patches, and static pod manifests.

They may hold secrets. Parsers keep only names and harmless values, and no error quotes a file's content.
"""

import re
from base64 import b64decode
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from kubectl_upgrade.documents.guarded_yaml import all_documents, first_document
from kubectl_upgrade.facts.hosts.lines import Lines, UnreadableError
from kubectl_upgrade.text.parse_errors import ParseError

# what follows the target in the name of a patch (parseFilename in cmd/kubeadm/app/util/patches/patches.go)
_PATCH_NAME = r"[^.+]*(?:\+(?P<type>json|merge|strategic))?.*\.(?:json|yaml)"


def parsed_document(content: str | bytes, what: str) -> Any:
    """The first document of YAML or JSON. Raises UnreadableError, which names the file as `what`."""
    with _parsing(what):
        return first_document(content)


@contextmanager
def _parsing(what: str) -> Iterator[None]:
    try:
        yield
    except ParseError as error:
        raise UnreadableError(f"{what} is not valid YAML or JSON: {error}") from error


@dataclass(frozen=True, slots=True)
class NodeFile:
    """A YAML or JSON file on a node."""

    path: str
    content: bytes

    def documents(self) -> list[Any]:
        """All its documents, as kubeadm reads a patch."""
        with _parsing(self.path):
            return [document for document in all_documents(self.content) if document is not None]

    def mapping(self) -> dict[str, Any]:
        """Its first document, which must be an object; empty for an empty file."""
        document = parsed_document(self.content, self.path)
        return self.object({} if document is None else document)

    def object(self, value: object) -> dict[str, Any]:
        """Return a part of this file that must be an object."""
        if not isinstance(value, dict):
            raise UnreadableError(f"{self.path} has a list or a scalar where an object is expected")
        return value


def files(lines: Lines, kind: str) -> list[NodeFile]:
    """The files in lines `KIND BASE64 PATH`, in the order in which kubeadm and the kubelet walk a directory."""
    pairs = (line.split(" ", 1) for line in lines.all(kind))
    node_files = (NodeFile(path, b64decode(content.removeprefix("-"), validate=True)) for content, path in pairs)
    return sorted(node_files, key=lambda file: file.path.split("/"))


def patches(lines: Lines, target: str) -> Iterator[tuple[NodeFile, str]]:
    """The patches that kubeadm applies to a target such as `etcd`, each with its type: json, merge or strategic."""
    for file in files(lines, "patch"):
        name = re.fullmatch(re.escape(target) + _PATCH_NAME, file.path.rpartition("/")[2])
        if name:
            yield file, name["type"] or "strategic"


def kubelet_patches(lines: Lines) -> Iterator[tuple[NodeFile, dict[str, Any]]]:
    """kubeadm's patches of the KubeletConfiguration, in order, each as a merge patch: None removes a field."""
    for file, kind in patches(lines, "kubeletconfiguration"):
        for document in file.documents():
            if kind != "json":
                yield file, file.object(document)
            elif isinstance(document, list):
                yield from ((file, _as_merge_patch(file, file.object(operation))) for operation in document)
            else:
                raise UnreadableError(f"{file.path} is named as a JSON patch, but is not a list of operations")


def _as_merge_patch(file: NodeFile, operation: dict[str, Any]) -> dict[str, Any]:
    """Convert one operation of RFC 6902."""
    if operation.get("op") == "test":
        return {}
    if operation.get("op") not in {"add", "replace", "remove"}:
        raise UnreadableError(f"{file.path} has an operation other than add, replace, remove and test")
    value = None if operation["op"] == "remove" else operation.get("value")
    for key in reversed(str(operation.get("path")).split("/")[1:]):
        value = {key: value}
    return file.object(value)
