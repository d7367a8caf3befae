"""The annotations that runs of earlier releases have set in the cluster. `abort` removes them."""

from collections.abc import Mapping
from typing import Any

from kubectl_upgrade.model.cluster.etcd import EtcdPin

# On the ConfigMap kubeadm-config, set by the retired step pin-etcd in the same patch as etcd.local.imageTag. Value: the
# run ID, the tag that the run set, and the tag before.
ETCD_TAG_ANNOTATION = "upgrade-cp/etcd-image-tag"
# On a MachineDeployment or a Cluster, instead of ROLLOUT_LABEL. Value: the run ID, and the version before.
ROLLOUT_ANNOTATION = "upgrade-cp.node-restriction.kubernetes.io/rolled-out-by"


def etcd_pin(config_map: Mapping[str, Any]) -> EtcdPin:
    """Which run has set etcd's image tag in kubeadm-config, and what the tag was before."""
    written = ((config_map.get("metadata") or {}).get("annotations") or {}).get(ETCD_TAG_ANNOTATION)
    if not written:
        return EtcdPin()
    short_run_id, set_to, before = (*written.split(), "", "", "")[:3]
    return EtcdPin(short_run_id=short_run_id or "unknown", set_to=set_to, before=before or "none")
