"""The terms in which a step declares what it changes. `show --node` prints these entries, and the tests on real
clusters fail on a change that no entry covers (tests/effects).

An entry is a pattern: `*` is any text, `{a,b}` is any of these, `[word]` is optional, and NODE is the node's name. The
modules of this package have the entries for the shell libraries that several steps use.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Literal

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration

NODE = "NODE"


@dataclass(frozen=True, slots=True, kw_only=True)
class Site:
    """The values of a plan on which the effects of a step depend. Similar nodes have equal sites."""

    configuration: ClusterConfiguration
    surge: tuple[str, ...] = ()
    is_control_plane: bool = False
    packages: str = ""
    patches: str = "none"
    kubeadm_restarts: bool = True
    """false if another step of the stage replaces the static pods, so that `kubeadm upgrade` finds them up to date"""
    object_name: str = ""
    """of a MachineDeployment or Cluster: `namespace/name`"""


@dataclass(frozen=True, slots=True)
class Effect:
    """Something that a step may change."""

    kind: Literal["run", "file", "api", "other"]
    what: str
    note: str = ""
    """a few words for the reviewer"""
    when: str = ""
    """the special case in which it happens: `if the new kubelet fails`. Empty if any run may do it"""


type Effects = Iterable[Effect]


def command(line: str, note: str = "") -> Effect:
    """A command that changes the node, with all its operands and its essential options.

    It covers the programs that the command starts. A package manager's command also covers the files that it writes.
    """
    return Effect("run", line, note)


def file(path: str, note: str = "") -> Effect:
    """A file that is written or deleted outside the run's directory. With a final slash, all files in a directory."""
    return Effect("file", path, note)


def api(verb: str, resource: str, name: str, note: str = "") -> Effect:
    """A write to the Kubernetes API, in RBAC's terms. The name of a namespaced object is `NAMESPACE/NAME`."""
    return Effect("api", f"{verb} {resource} {name}", note)


def other(text: str) -> Effect:
    """A change that is none of the above, such as a signal. No test verifies these entries."""
    return Effect("other", text)


def only(when: str, *effects: Effect) -> Iterator[Effect]:
    """The effects of a special case. Those that already have a condition keep it."""
    return (effect if effect.when else replace(effect, when=when) for effect in effects)
