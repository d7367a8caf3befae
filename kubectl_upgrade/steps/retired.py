"""Registers the retired steps, so that reviews and reports can show them. They cannot run."""

from dataclasses import dataclass

from kubectl_upgrade.older_formats.retired_steps import RETIRED_STEPS, Retired
from kubectl_upgrade.steps.api_objects import PATCH_KUBEADM_CONFIG
from kubectl_upgrade.steps.base import Step, step
from kubectl_upgrade.steps.effects import Effects, Site


@dataclass(frozen=True, slots=True, kw_only=True)
class RetiredStep(Step):
    """A step that changes nothing, because `apply` refuses its plan."""

    def effects(self, site: Site) -> Effects:
        return ()


def _register(name: str, retired: Retired) -> None:
    restarts_etcd, on_cluster = retired.changed == "etcd", retired.changed == "kubeadm-config"
    description = f"Retired: `apply` refuses a plan with this step. New plans use {retired.successor}."
    members = {"__annotations__": dict(retired.fields), "__doc__": description, "__module__": __name__}
    step(
        retired.title,
        on="cluster" if on_cluster else "node",
        work="kubeadm" if restarts_etcd else "rest",
        seconds=30 if restarts_etcd else 1,
        restarts={"etcd"} if restarts_etcd else (),
        changes={"etcd", "manifests"} if restarts_etcd else (),
        software="none" if retired.changed == "coredns" else "other",
        non_disruptive=retired.changed == "coredns",
        requires=None,
        permissions=(PATCH_KUBEADM_CONFIG,) if on_cluster else (),  # for `abort`
    )(type(name.title().replace("-", ""), (RetiredStep,), members))


for _name, _retired in RETIRED_STEPS.items():
    _register(_name, _retired)
