"""The steps that plans consist of: what each one declares, and what it does.

`STEPS` has them by their names in the plan file. The steps of a module register themselves when it is imported here.
"""

from kubectl_upgrade.steps import forecast, hooks, retired, run_label, try_pod, waits  # noqa: F401 - importing a module registers its steps
from kubectl_upgrade.steps.base import REGISTERED, Step
from kubectl_upgrade.steps.components import control_plane, emulation, etcd, flags, kubeadm, kubelet, rollback  # noqa: F401 - importing a module registers its steps
from kubectl_upgrade.steps.draining import drain  # noqa: F401 - the same
from kubectl_upgrade.steps.machines import upgrade  # noqa: F401 - importing a module registers its steps
from kubectl_upgrade.steps.maintenance import containerd, operating_system, renewal  # noqa: F401 - importing a module registers its steps
from kubectl_upgrade.steps.software import binaries, clean_up, repository_key, uploads  # noqa: F401 - importing a module registers its steps

STEPS: dict[str, type[Step]] = dict(sorted(REGISTERED.items()))
CURRENT_STEPS = {name: step for name, step in STEPS.items() if not issubclass(step, retired.RetiredStep)}
