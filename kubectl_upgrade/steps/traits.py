"""Predicates on the declarations of a step, such as whether it restarts the kubelet.

Safety rules select steps with them instead of listing steps, so that they also cover a step that is added later.
"""

from collections.abc import Callable

from kubectl_upgrade.package_families import FAMILIES
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.rollback import FromBackup
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.maintenance.renewal import ReconfigureNode
from kubectl_upgrade.steps.restart import OneRestart
from kubectl_upgrade.steps.software.binaries import PackageStep

type Trait = Callable[[Step], bool]


def is_a(*kinds: type[Step]) -> Trait:
    """The trait of belonging to one of these classes."""
    return lambda step: isinstance(step, kinds)


def restarts_anything(step: Step) -> bool:
    """It may restart a component, a service or the machine."""
    return bool(step.RESTARTS)


def restarts_static_pods(step: Step) -> bool:
    """On a control plane, it replaces etcd or another static pod."""
    return bool(step.RESTARTS & {"etcd", "control-plane"})


def restarts_kubelet(step: Step) -> bool:
    """It may restart the kubelet, which then admits the node's pods again."""
    return "kubelet" in step.RESTARTS


def restarts_machine(step: Step) -> bool:
    """It may reboot its node."""
    return isinstance(step, RebootStep)


def needs_drain(step: Step) -> bool:
    """It interrupts the node's pods. A kubelet needs a drain only for a new minor version, which depends on the hop."""
    return bool(step.RESTARTS & {"services", "machine"})


def changes_software(step: Step) -> bool:
    """After it, the node may behave differently than in an earlier test."""
    return step.SOFTWARE != "none"


def installs_kubelet(step: Step) -> bool:
    """It installs the kubelet of the hop, as a binary or as a package."""
    return step.SOFTWARE == "kubelet"


def changes_kubelet(step: Step) -> bool:
    """It installs the kubelet of the hop, or starts it."""
    return installs_kubelet(step) or "kubelet" in step.CHANGES


def starts_changed_kubelet(step: Step) -> bool:
    """It restarts the kubelet with another binary or configuration file."""
    return restarts_kubelet(step) and (changes_kubelet(step) or isinstance(step, ReconfigureNode))


def changes_only_kubelet(step: Step) -> bool:
    """It changes the kubelet without the node's API server, so the version skew policy decides when it may run."""
    return changes_kubelet(step) and not restarts_static_pods(step)


def installs_kubelet_package(step: Step) -> bool:
    """It installs the kubelet with the package manager, other than as part of restoring a backup."""
    return installs_kubelet(step) and "held" in step.CHANGES and not isinstance(step, FromBackup)


def upgrades_in_one_restart(step: Step) -> bool:
    """It starts the new control plane at once, so that `kubeadm upgrade` finds nothing to restart."""
    return isinstance(step, OneRestart) and "apiserver" in step.CHANGES and not isinstance(step, FromBackup)


def restarts_through_kubeadm(step: Step) -> bool:
    """It lets kubeadm replace the static pods, one at a time."""
    return restarts_static_pods(step) and not isinstance(step, OneRestart)


def actions_run(step: type[Step]) -> tuple[str, ...]:
    """Names of the actions that a step runs: one for each package family, if it installs packages."""
    if step.action is Step.action:
        return ()
    if issubclass(step, PackageStep):
        return tuple(family.action(step.NAME) for family in FAMILIES.values())
    return (step.ACTION,)
