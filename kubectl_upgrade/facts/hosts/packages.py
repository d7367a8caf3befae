"""The packages and images of Kubernetes that a node has, or can get."""

import re
from base64 import b64decode
from collections.abc import Iterable, Sequence
from contextlib import suppress

from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.facts.hosts.openpgp import signing_keys
from kubectl_upgrade.model.host.packages import IMAGE_STATES, ImageSeen, Offers, Packages, Update, Updates
from kubectl_upgrade.model.host.repository_key import RepositoryKey, SigningKey
from kubectl_upgrade.model.versions import Version, package_version
from kubectl_upgrade.text.parse_errors import ParseError


@parser
def packages(lines: Lines) -> Packages:
    """The packages of Kubernetes on a node."""
    pairs = [line.split(" ") for line in lines.all("installed")]
    return Packages(
        family=lines.one("family"),
        repository=lines.one("repository"),
        held=tuple(sorted(lines.all("held"))),
        installed=dict(sorted(pairs)),
        trouble="; ".join(lines.all("trouble")),
        pins=tuple(line.partition(" ")[::2] for line in lines.all("pin")),
    )


@parser
def changed_files(lines: Lines) -> tuple[str, ...]:
    """The locally modified files of the Kubernetes packages on a node, and containerd's unit if it was asked for."""
    lines.one("compared")
    return lines.all("changed")


def changed_files_question(containerd: str = "") -> str:
    """The fact's name with its argument: the version of containerd that the plan installs, if any."""
    return f"changed-files {containerd}".rstrip()


def offers_question(line: str, cluster_line: str = "") -> str:
    """The fact's name with its arguments: the highest minor to ask for (`v1.35`), and for an upgrade the cluster's."""
    return f"offers {line} {cluster_line}".rstrip()


@parser
def offers(lines: Lines) -> Offers:
    """Which versions a node's repositories offer."""
    # a package repository lists kubeadm and kubelet separately; a server of binaries offers both at once
    listed = [line.split("|") for line in lines.all("listed")]
    listed += [[package, version] for version in lines.all("offered") for package in ("kubeadm", "kubelet")]
    by_version: dict[Version, set[str]] = {}
    for package, revision in listed:
        if (version := package_version(revision)) is not None:
            by_version.setdefault(version, set()).add(package)
    offered = Offers(
        versions=tuple(sorted(version for version, names in by_version.items() if len(names) > 1)),
        partly={version: min(names) for version, names in by_version.items() if len(names) == 1},
        incomplete={Version.parse(version): files for version, files in lines.pairs("incomplete").items()},
        served=lines.all("served"),
        refused=lines.pairs("refused"),
        silent=lines.pairs("silent"),
        key=_repository_key(lines),
        cached_by="".join(lines.all("cached-by")),
        retired_source="".join(lines.all("retired")),
        disabled_source="".join(lines.all("disabled")),
    )
    if listed and not by_version:
        raise ParseError(f"no version among {sorted({revision for _, revision in listed})}")
    if offered == Offers(versions=()):
        raise ParseError("no repository of this node offers kubeadm")
    return offered


def _repository_key(lines: Lines) -> RepositoryKey | None:
    trusted = _keys(lines.all("trusted-keys"))
    if not trusted:
        return None
    return RepositoryKey(
        keyring=lines.one("keyring"),
        trusted=trusted,
        line=_minor(lines.one("key-line")),
        published=_keys(lines.all("published-keys")),
        renewed_line="".join(map(_minor, lines.all("renewed-line"))),
        renewed=_keys(lines.all("renewed-keys")),
    )


def _minor(text: str) -> str:
    return f"v1.{int(text.removeprefix('v1.'))}"


def _keys(encoded: Sequence[str]) -> tuple[SigningKey, ...]:
    """The keys in a base64-encoded keyring. Empty for anything else, such as a mirror's error page."""
    with suppress(ValueError, IndexError):
        return signing_keys(b64decode("".join(encoded)))
    return ()


_LONGEST = 256
# what the script accepts; kubeadm-config may hold other names, such as a tag with a digest
_PLAIN = re.compile(
    r"[a-z0-9][a-z0-9.-]*(:[0-9]{1,5})?(/[a-z0-9][a-z0-9._-]*)+:[A-Za-z0-9_][A-Za-z0-9._-]{0,127}", re.ASCII
)


def images_question(images: Iterable[str]) -> tuple[str, ...]:
    """The fact's name with its arguments; empty for no images. Images without a plain name and tag are left out."""
    wanted = tuple(image for image in dict.fromkeys(images) if _PLAIN.fullmatch(image) and len(image) <= _LONGEST)
    return (" ".join(("images", *wanted)),) if wanted else ()


@parser
def images(lines: Lines) -> dict[str, ImageSeen]:
    """Whether a node can pull images, by image: `registry.k8s.io/etcd:3.6.5-0`."""
    seen = {image: ImageSeen(state, why) for state in IMAGE_STATES for image, why in lines.pairs(state).items()}
    if not seen:
        raise ParseError("no image was asked for")
    return seen


@parser
def prepared_images(lines: Lines) -> tuple[str, ...]:
    """The images that pull-images has prepared, and that the node no longer has."""
    missing = lines.all("missing")
    if not all(map(_PLAIN.fullmatch, missing)):
        raise ParseError("invalid image name")
    return missing


def updates_question(take: str) -> str:
    """The fact's name with its argument, the rule `security` or `all`."""
    return f"updates {take}"


@parser
def updates(lines: Lines) -> Updates:
    """Which updates of its operating system a node would get."""
    return Updates(
        manager=lines.one("manager"),
        listed_seconds=next(map(int, lines.all("listed")), None),
        errata=not lines.all("errata"),
        release_locked=bool(lines.all("release-locked")),
        updates=tuple(map(_update, lines.all("update"))),
        held=tuple(map(_update, lines.all("held"))),
        refused=lines.all("refused"),
    )


def _update(line: str) -> Update:
    package, old, new = line.split(" ")
    return Update(package, old, new)
