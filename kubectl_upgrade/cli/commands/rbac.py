"""`rbac`: print the RBAC roles that this tool needs."""

import sys
from importlib import resources


def rbac() -> None:
    """Print the RBAC roles that this plugin needs, bound to the user `upgrade-cp`.

    kubectl upgrade-cp rbac | kubectl apply -f -
    """
    sys.stdout.write((resources.files("kubectl_upgrade.cli") / "rbac.yaml").read_text())
