"""The packages and images that a node has or can get."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal, get_args

from kubectl_upgrade.model.host.download_index import DOWNLOAD_AGAIN
from kubectl_upgrade.model.host.repository_key import RepositoryKey
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version


@dataclass(frozen=True, slots=True, kw_only=True)
class Packages:
    """Kubernetes packages on a node, and their repository (packages.sh)."""

    family: str
    """a name in package_families.py, `sysext` if the kubelet comes from a systemd-sysext image, or `unknown`"""
    repository: str
    """minor that the repository serves (`v1.34`); `none` when it serves several minors, or there is no repository"""
    held: tuple[str, ...]
    installed: Mapping[str, str]
    """package → version as the package manager writes it"""
    trouble: str = ""
    """why the package manager cannot install anything now; empty when it can"""
    pins: tuple[tuple[str, str], ...] = ()
    """file and version pattern (`1.33.*`) of apt's pins that prefer a version of kubeadm or the kubelet"""


_REFRESH_COMMANDS = {"apt": "apt-get update", "dnf": "dnf makecache --refresh", "zypper": "zypper refresh"}
# how apt reports it with gpgv and with sqv
_KEY_EXPIRED = ("EXPKEYSIG", "Expired on")
# how sqv, which apt uses since Debian 13, rejects version 3 signatures and SHA-1
_OUTDATED_SIGNATURE = "is not considered secure"


@dataclass(frozen=True, slots=True, kw_only=True)
class Offers:
    """The versions for which a node's package repositories have both kubeadm and kubelet (offers.sh)."""

    versions: tuple[Version, ...]
    """lowest first"""
    partly: Mapping[Version, str] = field(default_factory=dict)
    """version → the only one of the two packages that is available"""
    incomplete: Mapping[Version, str] = field(default_factory=dict)
    """version → the files that a server of plain binaries lacks, although it has that kubeadm"""
    served: tuple[str, ...] = ()
    """minors (`v1.35`) whose index came from the repository just now; others come from package lists on the node"""
    refused: Mapping[str, str] = field(default_factory=dict)
    """minor → why its index cannot be fetched or trusted"""
    silent: Mapping[str, str] = field(default_factory=dict)
    """minor → why the download of its index timed out"""
    key: RepositoryKey | None = None
    """None unless apt verifies the repository with a key"""
    cached_by: str = ""
    """the package manager, if no source has a minor in its URL, so that only its cached package lists were read"""
    retired_source: str = ""
    """in that case, the file that names apt.kubernetes.io, yum.kubernetes.io or a copy of them"""
    disabled_source: str = ""
    """in that case, the file with a disabled rpm repository that has a minor in its URL"""
    downloaded: str = ""
    """if the versions are those of a downloads directory, what the node needs from it: `deb files for arm64`"""

    def why_not(self, line: str) -> str:
        """Why nothing is known about a minor. Empty when something is."""
        if self.downloaded:
            releases = f"only those of {', '.join(map(str, self.versions))}" if self.versions else "none"
            return f"the downloads directory lacks the release's {self.downloaded}: it has {releases}"
        if self.retired_source:
            return f"{self.retired_source} names the retired Kubernetes repository, which ends at v1.28.2"
        if self.disabled_source:
            return f"the Kubernetes repository in {self.disabled_source} is disabled"
        if line in self.refused and self.key and self.key.mismatch:
            return f"{self.refused[line]}; {self.key.mismatch}: verify the new fingerprint with the key's publisher"
        if version := self._newest_incomplete(line):
            return f"{version} lacks {self.incomplete[version]}"
        return self.refused.get(line) or self.silent.get(line, "")

    def _newest_incomplete(self, line: str) -> Version | None:
        return max((version for version in self.incomplete if version.line == line), default=None)

    def fix_for(self, line: str) -> str:
        """What to do about a missing release of this minor. Empty unless the node's configuration may be the cause."""
        return DOWNLOAD_AGAIN if self.downloaded else self._fix_for_repository(line)

    def _fix_for_repository(self, line: str) -> str:
        if self.retired_source:
            return (
                f"replace the repository in {self.retired_source} with https://pkgs.k8s.io/core:/stable:/{line}/"
                f"{'deb' if self.cached_by == 'apt' else 'rpm'}/ and its signing key "
                "(see `kubectl upgrade-cp explain guides/packages/the-retired-repositories`)"
            )
        if self._newest_incomplete(line):
            return (
                "copy the missing files from dl.k8s.io to the mirror, or specify another mirror with --binaries-url; "
                "/etc/upgrade-cp/binaries on a node overrides that flag"
            )
        if self.cached_by in _REFRESH_COMMANDS:
            enable = f"set enabled=1 in {self.disabled_source}, or, if another repository serves Kubernetes, "
            return (enable if self.disabled_source else "") + (
                f"run `{_REFRESH_COMMANDS[self.cached_by]}` on the nodes, because only their cached package lists "
                "were read; if the release is still missing, publish it in their repository, or, if your mirror has "
                f"one for each minor version, add that of {line} to their sources"
            )
        if _OUTDATED_SIGNATURE in self.refused.get(line, ""):
            return (
                f"apt in Debian 13 and later rejects the outdated format of the {line} repository's signature or key: "
                "ask its publisher to sign it again, or use a mirror that signs it with a current key "
                "(https://github.com/kubernetes/release/issues/3869)"
            )
        if self.key and not self.key.mismatch and any(word in self.refused.get(line, "") for word in _KEY_EXPIRED):
            return f"the repository's signing key has expired: {self.key.how_to_renew}"
        return ""


@dataclass(frozen=True, slots=True)
class Update:
    """A package that has an update."""

    package: str
    old: str
    """`none` for a new package, such as that of another kernel"""
    new: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Updates:
    """The operating system updates that a node would install, according to its package lists (updates.sh)."""

    manager: str
    """apt, dnf or zypper; `none` if the system is not made of packages"""
    listed_seconds: int | None = None
    """since the package lists were fetched; None if they never were"""
    errata: bool = True
    """the repositories mark security updates"""
    release_locked: bool = False
    """the repositories are those of the installed release, which get no updates (Amazon Linux)"""
    updates: tuple[Update, ...] = ()
    held: tuple[Update, ...] = ()
    """updates that a hold keeps back"""
    refused: tuple[str, ...] = ()
    """why the step fetch-updates will refuse them"""


ImageState = Literal[
    "here",  # the container runtime has it already
    "offered",  # the registry has it
    "absent",  # neither has it
    "guarded",  # the registry requires a login, which the container runtime may have
    "unauthorized",  # the registry requires a login, and the container runtime has none
    "unknown",
]
IMAGE_STATES: tuple[ImageState, ...] = get_args(ImageState)


@dataclass(frozen=True, slots=True)
class ImageSeen:
    """Where a node can get one image. Nothing is pulled to find out (images.sh)."""

    state: ImageState
    why: str = ""
    """the registries' answers when the image is neither here nor offered"""

    @property
    def there(self) -> bool:
        return self.state in {"here", "offered"}


@dataclass(frozen=True, slots=True, kw_only=True)
class UnavailableImage(Unknown):
    """Takes the place of an image tag that the planner could not choose, because a node may be unable to pull any."""

    tag: str
    """the preferred one"""
    state: ImageState


@dataclass(frozen=True, slots=True, kw_only=True)
class PodImage:
    """An image that running pods use."""

    image: str
    always_pulled: bool
    of_kubeadm: bool
    """the pods are control plane components, kube-proxy or CoreDNS"""
    missing_on: tuple[str, ...]
    """the nodes to which a drain can move any pod, and which are not known to have it"""
