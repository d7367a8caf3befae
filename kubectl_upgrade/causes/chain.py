"""Finds the root cause on a node: the first failure in the chain of components that depend on each other.

Each component, such as the container runtime, the kubelet or etcd, is a *link* of that chain. Failures further down the
chain may only be consequences.
"""

from dataclasses import dataclass, replace

from kubectl_upgrade.causes.known import Evidence, explain, manifest_of
from kubectl_upgrade.causes.last_error import is_fatal, last_error, own_remedy, summarize_log_line
from kubectl_upgrade.model.host.health import STATIC_PODS, Failure, Health, Link, LogLine, State
from kubectl_upgrade.text.formatting import duration, visible

_NAMES = {
    "runtime": "the container runtime",
    "kubelet": "the kubelet",
    "etcd-service": "the etcd service",
    "endpoint": "the control plane endpoint",
    "node": "the Node",
    "cni": "the pod network",
}
_SYMPTOMS: dict[State, str] = {
    "unhealthy": "{name} is not ready",
    "out-of-memory": "{name} ran out of memory and was killed",
    "stopped": "{name} is stopped",
    "masked": "{name} is stopped, and its unit is masked",
    "crashed": "{name} crash-loops",
    "exited": "{name} is not running",
    "unreachable": "no endpoint of the external etcd responds",
    "unparsable": "{manifest} cannot be parsed",
    "unregistered": "the Node is not registered",
    "unreadable": "the kubelet cannot read its Node",
    "no-sandbox": "pod sandboxes cannot be created",
}
# the kubelet's longest back-off is five minutes, so it would have repeated an older error that still applies
_REPEATED_WITHIN = 330


@dataclass(frozen=True, slots=True)
class Cause:
    """Why a node does not work, and what to do on it."""

    link: Link
    state: State
    message: str
    fix: str


def first_cause(node: str, health: Health) -> Cause | None:
    """Describe the node's first failure, with its last error and a fix. None if everything works."""
    if not health.failures:
        return None
    failure = health.failures[0]
    error = _error(failure)
    text = summarize_log_line(error.text) if error else ""
    if error and (remedy := own_remedy(failure.log, error)):
        text += f"; it also logged: {remedy}"
    if failure.state == "exited" and error and error in failure.kubelet_log and manifest_of(failure.link) in error.text:
        failure = replace(failure, state="unparsable")  # valid YAML, but not a valid Pod
    reason, fix = explain(Evidence(node, health, failure, text, fatal=bool(error and is_fatal(error))))
    name = _NAMES.get(failure.link, failure.link)
    message = _SYMPTOMS[failure.state].format(name=name, manifest=manifest_of(failure.link))
    message += f" ({summarize_log_line(failure.detail)})" if failure.detail else ""
    message += f", because {reason}" if reason else ""
    message += f"; {summarize_log_line(failure.blocked)}" if failure.blocked else ""
    if error:
        whose = "the kubelet's" if error in failure.kubelet_log or failure.link == "node" else "its"
        outdated = " and before its manifest was changed" if _predates_manifest(error, failure) else ""
        message += f"; {whose} last error, {duration(error.age)} ago{outdated}: {text}"
    elif failure.state in {"exited", "crashed"}:
        message += "; it has logged no error"
    return Cause(failure.link, failure.state, visible(message), visible(fix))


def rejected_request(node: str, health: Health) -> str:
    """Why the kubelet may be unable to start or report pods although every link works; empty if nothing is known."""
    if health.rejection is None:
        return ""
    when, response = duration(health.rejection.age), visible(summarize_log_line(health.rejection.text))
    return f"the API server rejected a request of the kubelet on {node}, {when} ago: {response}"


def _error(failure: Failure) -> LogLine | None:
    """The log line that best explains the failure, from the component's own log or the kubelet's; None without one.

    If the kubelet cannot start a container, only the kubelet knows why, and the component's log is an earlier
    container's.
    """
    own = None if failure.state in {"unparsable", "out-of-memory"} else last_error(failure.log)
    if failure.link in STATIC_PODS and failure.state == "unhealthy":
        return own
    current = [
        line for line in failure.kubelet_log if line.age < _REPEATED_WITHIN and not _predates_manifest(line, failure)
    ]
    kubelets = last_error(current)
    return own if not kubelets or (own and is_fatal(own) and own.age < kubelets.age) else kubelets


def _predates_manifest(line: LogLine, failure: Failure) -> bool:
    return failure.manifest_age is not None and line.age > failure.manifest_age
