"""Flags that take the place of others, so that a component does not start with both.

A manifest does not show whether a flag of kubeadm-config was removed by hand or has not been rolled out yet. These
pairs decide that where it matters. The trial finds any other conflict, because it starts the real component.
"""

from collections.abc import Iterator
from fnmatch import fnmatchcase
from typing import NamedTuple

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules.replacements import replaced_flags

ALL_VERSIONS = (Version(0, 0, 0), Version(2, 0, 0))


class Successor(NamedTuple):
    """A flag, and a pattern for the flags that it replaces."""

    flag: str
    pattern: str
    gate: str = ""
    """the entry of `flag` that replaces them, if the successor is a feature gate"""
    always: bool = True
    """False if the conflict depends on the value of `flag`, or on the file that it names"""

    def replaces(self, flag: str) -> bool:
        return fnmatchcase(flag, self.pattern)


# from the validation in Kubernetes' pkg/kubeapiserver/options and pkg/controlplane/apiserver/options
_OF_APISERVER = (
    Successor("--authentication-config", "--oidc-*"),
    Successor("--authentication-config", "--anonymous-auth", always=False),
    Successor("--authorization-config", "--authorization-mode"),
    Successor("--authorization-config", "--authorization-webhook-*"),
    Successor("--service-account-signing-endpoint", "--service-account-signing-key-file"),
    Successor("--service-account-signing-endpoint", "--service-account-key-file"),
)


def successors(component: str) -> Iterator[Successor]:
    """The successors among the flags of a control plane component."""
    if component == "kube-apiserver":
        yield from _OF_APISERVER
    for rule in replaced_flags(*ALL_VERSIONS):
        if rule.component == component:
            yield Successor(f"--{rule.by}", f"--{rule.flag}", rule.gate, always=not rule.gate)
