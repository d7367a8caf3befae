"""What an API server reports: its health, the deprecated APIs in use, and which requests admission rejects."""

from dataclasses import dataclass
from fnmatch import fnmatchcase
from http import HTTPStatus
from typing import Literal

from kubectl_upgrade.model.cluster.webhooks import BootWebhook, ServedWebhook
from kubectl_upgrade.model.versions import Version


@dataclass(frozen=True, slots=True, kw_only=True)
class Apiserver:
    """The API server on this node, queried there with the node's credentials (apiserver.sh)."""

    ready: bool
    """/readyz answered 200"""
    version: Version | None
    """what /version returned"""
    said: str
    """the response body or curl's error when it is not ready"""


@dataclass(frozen=True, slots=True, kw_only=True)
class KubeletAnswer:
    """The result of a request through this node's API server to a kubelet (kubelet-access.sh)."""

    node: str
    status: int
    """the HTTP status code, or 0 if there was no response"""
    message: str

    @property
    def is_ok(self) -> bool:
        return self.status == HTTPStatus.OK

    def __str__(self) -> str:
        return f"HTTP {self.status} {self.message}" if self.status else self.message


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiUse:
    """API use that one API server has counted."""

    deprecated: tuple[DeprecatedApi, ...] = ()
    """deprecated APIs that clients have requested since the server started"""
    requested: tuple[DeprecatedApi, ...] = ()
    """alpha and beta APIs that clients have requested since then, whether deprecated or not"""
    stored: tuple[str, ...] = ()
    """resources with objects in etcd, in API groups that end with k8s.io: `workloads.scheduling.k8s.io`"""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class DeprecatedApi:
    """One series of the metric apiserver_requested_deprecated_apis or apiserver_request_total."""

    group: str
    """empty for the core group"""
    version: str
    resource: str
    subresource: str
    removed_release: str
    """the first minor without this API, `1.32`; empty when no removal is announced"""

    @property
    def group_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version


type Outcome = Literal[
    "passed",
    "denied",  # refused by a webhook, a policy or the API server itself
    "broken",  # a required webhook cannot be called
    "silent",  # no answer in time
    "untried",  # a webhook with side effects does not support dry runs
    "forbidden",  # RBAC does not allow the dry run
    "unclear",
]


@dataclass(frozen=True, slots=True, kw_only=True)
class Admission:
    """Results of all dry runs. There are none when no webhook or policy could refuse a request."""

    dry_runs: tuple[DryRun, ...] = ()
    configurations: tuple[str, ...] = ()
    """webhooks and policies that RBAC lets us list: `ValidatingWebhookConfiguration NAME`"""
    unlisted: tuple[str, ...] = ()
    """why others could not be listed"""
    required: tuple[RequiredWebhook, ...] = ()
    served: tuple[ServedWebhook, ...] = ()
    at_boot: tuple[BootWebhook, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class RequiredWebhook:
    """A webhook that must allow the creation of objects of some cluster-scoped resources."""

    name: str
    """`webhook "policy.example.org"`"""
    resources: tuple[str, ...]
    """`servicecidrs.networking.k8s.io`; `*` matches any resource or group"""
    conditional: bool = False
    """it has matchConditions, which may exclude an object"""

    def decides(self, resource: str) -> bool:
        """Whether it is called for new objects of this resource: `servicecidrs.networking.k8s.io`."""
        return any(fnmatchcase(resource, pattern) for pattern in self.resources)


@dataclass(frozen=True, slots=True, kw_only=True)
class DryRun:
    """The dry run of one request that kubeadm or this tool will send."""

    act: str
    """such as `patch Deployment kube-system/coredns`"""
    right: str
    """permission that the dry run needs, such as `patch deployments.apps`"""
    kubeadm_error: str = ""
    """the preflight error that kubeadm reports when this is refused; empty when kubeadm fails later"""
    namespaced: bool = True
    outcome: Outcome = "passed"
    by: str = ""
    """the webhook or policy that decided, as the API server names it"""
    said: str = ""
    """the API server's answer"""


@dataclass(frozen=True, slots=True)
class ConnectionHold:
    """Whether a node can make clients wait while its API server restarts (connection-hold.sh)."""

    obstacle: str
    """why it cannot; empty if it can"""
