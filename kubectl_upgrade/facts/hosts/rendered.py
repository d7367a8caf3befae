"""A node's static pod manifests, compared with what its kubeadm would write in their place."""

import base64
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from hashlib import sha256
from typing import Any

from kubectl_upgrade.decisions.kept_settings import manifest_setting
from kubectl_upgrade.facts.hosts.files import parsed_document
from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.model.host.configuration import Difference, Rendered
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.text.parse_errors import ParseError
from kubectl_upgrade.text.redaction import Redactor, mask

# kubeadm writes the members as they were when the node joined, and etcd reads these flags only if it has no data
_ONLY_FOR_NEW_MEMBERS = frozenset({"--initial-cluster", "--initial-cluster-state"})
# kubeadm mounts whichever CA certificate directories exist on a machine: caCertsExtraVolumePaths in
# phases/controlplane/volumes.go
_CA_DIRECTORIES = re.compile(r"(volume|mount) [/a-z-]*(ca-certificates|ca-certs|etc[/-]pki[/a-z-]*|ssl/certs)")
# only these values are shown: environment variables, annotations, probes and scripts may hold secrets
_SHOWN = re.compile(r"--|(volume|mount|port) |(image|imagePullPolicy|resources|hostNetwork)$")


@parser
def rendered(lines: Lines) -> Rendered:
    """A node's static pod manifests, compared with what its kubeadm would write in their place."""
    manifests, wanted = _texts(lines, "manifest"), _texts(lines, "rendered")
    if "kube-apiserver" not in manifests:
        raise ParseError("no manifest of kube-apiserver")
    kubeadm, cluster = Version.parse(lines.one("kubeadm")), Version.parse(lines.one("cluster"))
    skipped = " ".join(lines.all("skipped"))
    images = manifest_parts(manifests["kube-apiserver"], "kube-apiserver").get("image", ("",))
    if not skipped and wanted.keys() != manifests.keys():
        raise ParseError(f"kubeadm renders {_names(wanted)}, but the node has {_names(manifests)}")
    differences = {
        component: tuple(
            _differences(manifest_parts(manifests[component], component), manifest_parts(text, component), component)
        )
        if text != manifests[component]
        else ()
        for component, text in wanted.items()
    }
    differing = {manifest_setting(component, edit.what) for component, edits in differences.items() for edit in edits}
    return Rendered(
        kubeadm=kubeadm,
        cluster=cluster,
        manifests=image_version(images[0]),
        differences=differences,
        skipped=skipped,
        hashes={component: f"sha256:{sha256(text.encode()).hexdigest()}" for component, text in wanted.items()},
        earlier_etcd=_earlier_etcd(manifests.get("etcd", ""), wanted.get("etcd", "")),
        newer_patches=lines.all("newer-patch"),
        digests={name: digest for name, digest in manifest_digests(lines).items() if name in differing},
    )


def manifest_digests(lines: Lines) -> dict[str, str]:
    """Hash each setting in the lines `manifest COMPONENT BASE64`, so that secret values can be compared too.

    Feature gates are not secret, and stay readable because an upgrade may drop some of them.
    """
    return {
        manifest_setting(component, what): (
            ",".join(values) if what == "--feature-gates" else sha256(json.dumps(values).encode()).hexdigest()
        )
        for component, text in _texts(lines, "manifest").items()
        for what, values in manifest_parts(text, component).items()
    }


def _earlier_etcd(manifest: str, rendered: str) -> str:
    """The tag of etcd's image in the rendered manifest, if the present one has a later version."""
    if not manifest or not rendered:
        return ""
    here, there = (manifest_parts(text, "etcd").get("image", ("",))[0] for text in (manifest, rendered))
    current, wanted = image_version(here), image_version(there)
    return there.rpartition(":")[2] if current is not None and wanted is not None and wanted < current else ""


def _names(texts: Mapping[str, str]) -> str:
    return ", ".join(sorted(texts)) or "none"


def _texts(lines: Lines, key: str) -> dict[str, str]:
    pairs = (line.split(" ") for line in lines.all(key))
    return {component: base64.b64decode(text, validate=True).decode() for component, text in pairs}


def _differences(manifest: Parts, rendered: Parts, component: str) -> Iterator[Difference]:
    """Yield the settings in which the node's manifest differs from the rendered one, with secret values hidden."""
    may_reveal = _is_plain(manifest) and _is_plain(rendered) and manifest.get("command") == rendered.get("command")
    for what in sorted(manifest.keys() | rendered.keys()):
        here, there = manifest.get(what), rendered.get(what)
        if here == there or what in _ONLY_FOR_NEW_MEMBERS or (here is None and _CA_DIRECTORIES.fullmatch(what)):
            continue
        if (component, what) == ("etcd", "image") and here and there and _keeps_etcd_image(here[0], there[0]):
            continue
        reveal = bool(_SHOWN.match(what)) and (may_reveal or not what.startswith("--"))
        now, later = displayed_values(what, here, there, reveal=reveal)
        yield Difference(what=what, now=now, later=later)


def _keeps_etcd_image(here: str, there: str) -> bool:
    """Whether kubeadm keeps etcd's image: it never installs an older one than the manifest has
    (performEtcdStaticPodUpgrade).
    """
    current, wanted = image_version(here), image_version(there)
    same = here.partition("@")[0].rpartition(":")[0] == there.partition("@")[0].rpartition(":")[0]
    return same and current is not None and wanted is not None and current >= wanted


def _is_plain(parts: Parts) -> bool:
    """Whether all arguments are flags of the component, and not the text of a shell script."""
    return not any(what == "words" or (what[0] == "-" and what[:2] != "--") for what in parts)


def displayed_values(
    what: str, now: Sequence[str] | None, later: Sequence[str] | None, *, reveal: bool
) -> tuple[str | None, str | None]:
    """Both sides of a setting as far as they may be shown. A side is empty if all of it is hidden.

    Values that differ still differ afterwards, unless they are empty.
    """
    unchanged = set(now or ()) & set(later or ())

    def displayed(values: Sequence[str] | None, side: str) -> str | None:
        if values is None:
            return None
        redactor = Redactor(lambda value: mask(side, changes=bool(now and later) and value not in unchanged))
        shown = [redactor.setting(what, value) for value in values]
        if not reveal or any(text == redactor.hide(value) for text, value in zip(shown, values, strict=True)):
            return ""
        return " and ".join(shown)

    return displayed(now, "old"), displayed(later, "new")


# name of a part, such as `--v` → its values: a flag may come more than once
type Parts = dict[str, tuple[str, ...]]

_MAX_PARTS = 2000
_NAMED = {"volumes": "volume", "env": "env", "ports": "port"}
_WORDS = ("command", "args")
# flags, as Kubernetes' components accept them; a script, as in `sh -c …`, does not match
_FLAG = re.compile(r"--?[A-Za-z][A-Za-z0-9._-]*")


def manifest_parts(text: str, component: str) -> Parts:
    """The parts of a manifest in YAML or JSON, so that order and format do not matter in a comparison. Empty ones are
    left out. Raises ValueError or TypeError for others.
    """
    pod = parsed_document(text, f"the manifest of {component}")
    if not isinstance(pod, dict) or not isinstance(pod.get("spec"), dict):
        raise TypeError(f"the manifest of {component} is not a Pod")
    # a status has no meaning there, and kubeadm writes an empty one
    pod = {key: value for key, value in pod.items() if key != "status"}
    parts: Parts = {}
    for name, value in _pod(pod, component):
        parts[name] = (*parts.get(name, ()), value)
        if len(parts) > _MAX_PARTS:
            raise ParseError(f"the manifest of {component} has more than {_MAX_PARTS} settings")
    return parts


def _pod(pod: dict[str, Any], component: str) -> Iterator[tuple[str, str]]:
    """Yield the name and value of each setting, such as `--v` or `volume audit`. This removes keys from `pod`."""
    spec = pod.pop("spec")
    metadata = pod.pop("metadata", None) or {}
    for kind in ("annotation", "label"):
        for name, value in (metadata.pop(f"{kind}s", None) or {}).items():
            yield f"{kind} {name}", str(value)
    for container in spec.pop("containers", None) or ():
        if container["name"] == component:
            yield from _container(dict(container))
        else:
            yield f"container {container['name']}", _line(container)
    yield from _named(spec, "volumes")
    for fields in (metadata, spec, pod):
        yield from _fields(fields)


def _container(container: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the name and value of each setting of the component's container. This removes keys from `container`."""
    words = [str(word) for field in _WORDS for word in container.pop(field, None) or ()]
    yield from _flags(words)
    for field in ("env", "ports"):
        yield from _named(container, field)
    for mount in container.pop("volumeMounts", None) or ():
        yield f"mount {mount['mountPath']}", _line({**mount, "mountPath": None})
    yield from _fields(container)


def _fields(fields: dict[str, Any]) -> Iterator[tuple[str, str]]:
    for name, value in fields.items():
        line = _line(value)
        if line:
            yield str(name), line


def _flags(words: list[str]) -> Iterator[tuple[str, str]]:
    """Parse `--name=value`, `--name value` and `--name`. Words before the first flag are the command. A single dash is
    kept, except that klog's `-v` becomes `--v`. Other words are listed as `words`.
    """
    first_flag = 0
    while first_flag < len(words) and not words[first_flag].startswith("-"):
        first_flag += 1
    if first_flag:
        yield "command", " ".join(words[:first_flag])
    at = first_flag
    while at < len(words):
        name, equals, value = words[at].partition("=")
        at += 1
        if not _FLAG.fullmatch(name):
            yield "words", words[at - 1]
            continue
        if not equals and at < len(words) and not words[at].startswith("-"):
            value = words[at]
            at += 1
        yield ("--v" if name == "-v" else name.replace("_", "-")), value


def _named(mapping: dict[str, Any], field: str) -> Iterator[tuple[str, str]]:
    """The parts of a list whose entries have names."""
    for thing in mapping.pop(field, None) or ():
        yield f"{_NAMED[field]} {thing.get('name', '')}", _line({**thing, "name": None})


def _line(value: Any) -> str:
    """The value in one line, without empty fields."""
    return ", ".join(f"{path} {text}".strip() for path, text in sorted(_leaves(value, "")))


def _leaves(value: Any, path: str) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict):
        for key, below in value.items():
            yield from _leaves(below, f"{path}.{key}" if path else str(key))
    elif value not in (None, [], ""):
        yield path, value if isinstance(value, str) else json.dumps(value, sort_keys=True, default=str)
