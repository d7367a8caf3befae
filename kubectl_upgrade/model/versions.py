"""Versions of Kubernetes: their order, the version skew policy, and the one that `--to` asks for."""

import re
from dataclasses import dataclass
from functools import lru_cache, total_ordering

from kubectl_upgrade.text.parse_errors import ParseError

_TEXT = re.compile(
    r"v?(0|[1-9]\d{0,3})\.(0|[1-9]\d{0,3})\.(0|[1-9]\d{0,3})(?:-([0-9A-Za-z.-]{1,64}))?(?:\+[0-9A-Za-z.-]{1,64})?"
)


@total_ordering
@dataclass(frozen=True, slots=True)
class Version:
    """A semantic version; build metadata (`+k3s1`) is dropped, a pre-release orders before its release."""

    major: int
    minor: int
    patch: int
    pre: str = ""

    @classmethod
    @lru_cache(maxsize=256)  # all nodes and images have the same few versions
    def parse(cls, text: str) -> Version:
        """Read `v1.35.4`, `1.35.4` or `v1.36.0-rc.1`; ValueError for anything else."""
        match = _TEXT.fullmatch(text)
        if match is None:
            raise ParseError(f"{text!r} is not a version like v1.35.4")
        major, minor, patch, pre = match.groups()
        return cls(int(major), int(minor), int(patch), pre or "")

    @classmethod
    def of_tag(cls, tag: str) -> Version | None:
        """Read an image tag, which has `_` instead of `+`: `v1.35.4_vendor.1`. None for anything else."""
        return parse_version(tag.replace("_", "+", 1))

    def __str__(self) -> str:
        return f"v{self.bare}"

    def __lt__(self, other: Version) -> bool:
        return self._key() < other._key()

    def _key(self) -> tuple[object, ...]:
        # semver.org §11: numeric identifiers are below alphanumeric ones and compare as numbers
        pre = tuple((0, int(part), "") if part.isdigit() else (1, 0, part) for part in self.pre.split("."))
        return (self.major, self.minor, self.patch, not self.pre, pre if self.pre else ())

    @property
    def bare(self) -> str:
        """Without the v, as package managers write it: `1.35.4`."""
        return f"{self.major}.{self.minor}.{self.patch}" + (f"-{self.pre}" if self.pre else "")

    @property
    def line(self) -> str:
        """The minor, as pkgs.k8s.io writes it: `v1.35`."""
        return f"v{self.major}.{self.minor}"

    @property
    def next_minor(self) -> Version:
        """The first release of the following minor."""
        return Version(self.major, self.minor + 1, 0)

    def minors_above(self, other: Version) -> int:
        """How many minors this version is above the other; negative when below."""
        return (self.major - other.major) * 1000 + self.minor - other.minor


def parse_version(text: str) -> Version | None:
    """None if the text is not a version."""
    try:
        return Version.parse(text)
    except ValueError:
        return None


def image_version(image: str) -> Version | None:
    """The tag of `registry:5000/kube-apiserver:v1.35.4@sha256:…` as a version; None if it is not one."""
    name = image.partition("@")[0].rpartition("/")[2]
    return Version.of_tag(name.partition(":")[2])


def package_version(revision: str) -> Version | None:
    """Parse a package version such as `1.35.4-1.1` or `1.36.0~rc.1-1.1`. None for other formats."""
    # a plain file has no revision
    return parse_version((revision.rpartition("-")[0] or revision).replace("~", "-", 1))


# minors that a component may lag behind the API server; none may be ahead of it
# (https://kubernetes.io/releases/version-skew-policy/)
KUBELET_MAY_LAG = 3
KUBE_PROXY_MAY_LAG = 3
CONTROLLER_MAY_LAG = 1
APISERVERS_MAY_DIFFER = 1


def next_stop(oldest: Version, target: Version) -> Version:
    """The next version of the API servers in an upgrade to the target. kubeadm cannot skip a minor version."""
    return oldest.next_minor if target.minors_above(oldest) > 1 else target


def lag_problem(component: str, version: Version, apiserver: Version, may_lag: int) -> str | None:
    """Why the skew policy does not allow this component with this API server, or None. Patches do not matter."""
    lag = apiserver.minors_above(version)
    if lag < 0:
        return f"{component} {version} is newer than an API server at {apiserver}"
    if lag > may_lag:
        return (
            f"{component} {version} is {lag} minor versions behind an API server at {apiserver}, but the version skew "
            f"policy allows at most {may_lag}"
        )
    return None


LATEST_PATCH = "latest-patch"
_MINOR = re.compile(r"v?([1-9][0-9]{0,3})\.(0|[1-9][0-9]{0,3})")


@dataclass(frozen=True, slots=True)
class RequestedVersion:
    """One version, or the newest patch of a minor. If no field is set, that is the minor after the cluster's."""

    version: Version | None = None
    """exactly this one"""
    minor: Version | None = None
    """the newest patch of this minor; written as its first release"""
    latest_patch: bool = False
    """the newest patch of the cluster's own minor"""

    @classmethod
    def parse(cls, text: str) -> RequestedVersion:
        """Read `v1.35.4`, `v1.35`, `latest-patch` or nothing; ValueError for anything else."""
        if text in {"", LATEST_PATCH}:
            return cls(latest_patch=text == LATEST_PATCH)
        minor = _MINOR.fullmatch(text)
        if minor is not None:
            return cls(minor=Version(int(minor[1]), int(minor[2]), 0))
        try:
            return cls(Version.parse(text))
        except ValueError as error:
            raise ParseError(f"{text!r} is neither a version like v1.35.4 nor a minor version like v1.35") from error

    def minor_after(self, current: Version) -> Version:
        """The requested minor for a cluster at `current`. The patch of the result means nothing."""
        return self.version or self.minor or (current if self.latest_patch else current.next_minor)
