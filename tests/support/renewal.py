"""Plans that keep the Kubernetes version."""

from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS
from kubectl_upgrade.simulation.resources.objects import KUBE_SYSTEM
from kubectl_upgrade.simulation.sample import sample
from tests.support.operator import Operator

AT = "v1.36.3"
RECONFIGURE = Options(availability_probe=False, same_version=True, reconfigure=True)


async def planned(operator: Operator, options: Options) -> Plan:
    """Plan, and read the plan as `apply` does."""
    return load_checked(write(await operator.plan("", options)).encode(), "p.yaml")


def with_new_settings(model: ModelCluster | None = None) -> ModelCluster:
    """Somebody has changed a flag of API servers in kubeadm-config, and maxPods in kubelet-config."""
    model = model or sample(3, 2, AT)
    model.configuration.extra_args["kube-apiserver"] = {"event-ttl": "2h"}
    model.publish_configuration()
    for node in model.control_planes:
        node.static_pods["kube-apiserver"].not_yet = ["--event-ttl=2h"]
    kubelets = model.store.find(CONFIG_MAPS, "kubelet-config", KUBE_SYSTEM)
    assert kubelets is not None
    former = kubelets["data"]["kubelet"]
    kubelets["data"]["kubelet"] = f"{former}maxPods: 200\n"
    kubelets["metadata"]["managedFields"] = [{"time": "2026-01-01T00:00:00Z"}]
    for node in model.nodes.values():
        node.kubelet.former_settings = former
    return model


def with_kubelet_setting(setting: str, version: str) -> ModelCluster:
    """A cluster whose kubelet-config has this setting, and whose nodes do not have it yet."""
    model = sample(3, 2, version)
    config = model.store.find(CONFIG_MAPS, "kubelet-config", KUBE_SYSTEM)
    assert config is not None
    for node in model.nodes.values():
        node.kubelet.former_settings = config["data"]["kubelet"]
    config["data"]["kubelet"] += f"{setting}\n"
    config["metadata"]["managedFields"] = [{"time": "2026-01-01T00:00:00Z"}]
    return model
