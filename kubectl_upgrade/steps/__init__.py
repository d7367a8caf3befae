"""Every step by its name in the plan file. The steps of a module register themselves when it is imported here."""

from kubectl_upgrade.steps import (  # noqa: F401 - importing a module registers its steps
    binaries,
    clean_up,
    containerd,
    control_plane,
    emulation,
    etcd,
    flags,
    forecast,
    hooks,
    kubeadm,
    kubelet,
    maintenance,
    managed,
    renewal,
    repository_key,
    retired,
    rollback,
    run_label,
    try_pod,
    uploads,
    waits,
)
from kubectl_upgrade.steps.base import REGISTERED, Step
from kubectl_upgrade.steps.draining import drain  # noqa: F401 - the same

STEPS: dict[str, type[Step]] = dict(sorted(REGISTERED.items()))
CURRENT_STEPS = {name: step for name, step in STEPS.items() if not issubclass(step, retired.RetiredStep)}
