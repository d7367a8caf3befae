"""Types of the values in a plan. Both its reader and its JSON Schema enforce their rules."""

from dataclasses import dataclass
from typing import Annotated

from kubectl_upgrade.model.names import WORKLOAD_NAME
from kubectl_upgrade.text.formatting import HIDDEN


@dataclass(frozen=True, slots=True)
class Pattern:
    """The whole text must match this regular expression. It must mean the same in Python and in ECMA 262."""

    regex: str
    what: str = ""
    """description with an example for error messages: `a version such as v1.35.4`"""
    numbers: Range | None = None
    """the whole numbers that match, if they may also be written without quotes, as in Kubernetes' IntOrString"""


@dataclass(frozen=True, slots=True)
class Range:
    """The number must be within these bounds, both included."""

    low: int
    high: int


@dataclass(frozen=True, slots=True)
class OneOf:
    """The text must be one of these."""

    values: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Size:
    """The list must have at least `low` and at most `high` items, without duplicates."""

    low: int
    high: int


VERSION = Pattern(r"v(0|[1-9][0-9]{0,3})(\.(0|[1-9][0-9]{0,3})){2}(-[0-9A-Za-z.-]{1,64})?", "a version such as v1.35.4")

# RFC 1123 subdomain, as the API server demands of a Node's name
NodeName = Annotated[
    str,
    Pattern(
        r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?){0,9}",
        "a node name such as cp-1.example",
    ),
]
WorkloadName = Annotated[str, Pattern(WORKLOAD_NAME, "a namespace, or NAMESPACE/NAME such as shop/web")]
DeploymentName = Annotated[
    str,
    Pattern(
        r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?/[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?",
        "a Deployment's namespace and name, such as shop/cart",
    ),
]
Slug = Annotated[str, Pattern(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", "a name of lower-case letters, digits and dashes")]
Uid = Annotated[
    str, Pattern(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "a uid such as 1c0f6f5e-0b5d-4d5e-8a51-6f2f1b9c7d10")
]
# an IP address, never a host name: a plan must not be able to pass an option or an alias to ssh
Address = Annotated[str, Pattern(r"([0-9]{1,3}\.){3}[0-9]{1,3}|[0-9a-f:]{2,39}", "an IP address such as 10.0.0.11")]
Sha256 = Annotated[str, Pattern(r"sha256:[0-9a-f]{64}", "sha256: and 64 hexadecimal digits")]
HostKey = Annotated[
    str, Pattern(r"SHA256:[A-Za-z0-9+/]{43}|none", "a fingerprint as `ssh-keygen -l` prints it (SHA256:…), or none")
]
EtcdMemberId = Annotated[
    str, Pattern(r"[0-9a-f]{1,16}|external", "an etcd member id such as 2f79956f264cfa13, or external")
]
MinorLine = Annotated[str, Pattern(r"v1\.(0|[1-9][0-9]{0,3})|none", "a minor version such as v1.35, or none")]
EtcdVersion = Annotated[
    str, Pattern(r"[0-9]{1,3}\.[0-9]{1,3}\.[0-9]{1,3}|external", "an etcd version such as 3.6.5, or external")
]
CONTAINERD_MINOR = r"(1\.[67]|2\.(0|[1-9][0-9]{0,3}))"
ContainerdVersion = Annotated[
    str, Pattern(rf"{CONTAINERD_MINOR}\.(0|[1-9][0-9]{{0,3}})", "a containerd version from 1.6 on, such as 2.3.8")
]
Endpoint = Annotated[str, Pattern(r"[A-Za-z0-9\[][A-Za-z0-9.:\[\]-]{0,259}", "host:port")]
ImageRepository = Annotated[str, Pattern(r"[a-z0-9]([a-z0-9._/:-]{0,198}[a-z0-9])?", "an image repository")]
ImageTag = Annotated[str, Pattern(r"[A-Za-z0-9_][A-Za-z0-9._-]{0,127}", "an image tag, or none")]
EtcdTag = Annotated[str, Pattern(r"3\.[0-9]{1,3}\.[0-9]{1,3}-[0-9]{1,3}", "an etcd image tag such as 3.5.32-0")]
EtcdTagOrNone = Annotated[
    str, Pattern(r"3\.[0-9]{1,3}\.[0-9]{1,3}-[0-9]{1,3}|none", "an etcd image tag such as 3.5.32-0, or none")
]
EtcdLine = Annotated[str, Pattern(r"3\.[0-9]{1,3}", "an etcd minor version such as 3.6")]
BackupName = Annotated[
    str,
    Pattern(
        r"[0-9a-f]{8}-v(0|[1-9][0-9]{0,3})(\.(0|[1-9][0-9]{0,3})){2}(-[0-9A-Za-z.-]{1,64})?|none",
        "a backup name such as 1a2b3c4d-v1.37.3, or none",
    ),
]
# names of the families in package_families.py; a test compares them
PackageFamily = Annotated[str, OneOf(("apt", "dnf", "zypper", "binary"))]
PackageName = Annotated[str, Pattern(r"[a-z0-9][a-z0-9+.-]{0,63}", "a package name")]
# kubeadm names its preflight errors, such as SystemVerification or Port-6443. `all` would ignore every one
KubeadmError = Annotated[
    str,
    Pattern(
        r"(?![aA][lL][lL]$)[A-Za-z][A-Za-z0-9-]{0,99}", "a named kubeadm error such as SystemVerification (never all)"
    ),
]
Text = Annotated[str, Pattern(rf"[^{HIDDEN}]{{0,1000}}", "one line of at most 1000 visible characters")]
Date = Annotated[str, Pattern(r"2[0-9]{3}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])", "a date such as 2026-12-24")]
Seconds = Annotated[int, Range(1, 86400)]
TimeOfDay = Annotated[str, Pattern(r"([01][0-9]|2[0-3]):[0-5][0-9]", "a time such as 22:00")]
ClosingTime = Annotated[str, Pattern(r"([01][0-9]|2[0-3]):[0-5][0-9]|24:00", "a time such as 04:00 or 24:00")]
TimeZone = Annotated[
    str,
    Pattern(r"[A-Za-z][A-Za-z0-9_+-]{0,31}(/[A-Za-z][A-Za-z0-9_+-]{0,31}){0,2}", "a time zone such as Europe/Berlin"),
]
CertificateName = Annotated[
    str, Pattern(r"(\*\.)?[A-Za-z0-9:][A-Za-z0-9.:-]{0,252}", "a host name or an address, such as api.example.org")
]
# how many targets of a stage may be upgraded at once
Share = Annotated[
    str,
    Pattern(
        r"[1-9][0-9]{0,3}|[1-9][0-9]?%|100%",
        "a number of nodes or a percentage of the pool, such as 10%",
        Range(1, 9999),
    ),
]
ApiserverSetting = Annotated[
    str, Pattern(r"kube-apiserver/[A-Za-z-][A-Za-z0-9._:/-]{0,180}", "a setting such as kube-apiserver/--etcd-prefix")
]
