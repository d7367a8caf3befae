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
    released,
    renewal,
    repository_key,
    rollback,
    run_label,
    try_pod,
    uploads,
    waits,
)
from kubectl_upgrade.steps.base import REGISTERED, Step
from kubectl_upgrade.steps.draining import drain  # noqa: F401 - the same

STEPS: dict[str, type[Step]] = dict(sorted(REGISTERED.items()))
# the steps that only plans of earlier releases contain
RETIRED_STEPS = {name: step for name, step in STEPS.items() if step.__module__ == released.__name__}
CURRENT_STEPS = {name: step for name, step in STEPS.items() if name not in RETIRED_STEPS}
