"""`bundle`: print an installer for the scripts that run on nodes."""

import sys

from kubectl_upgrade import __version__

_HEAD = """\
#!/bin/sh
# Installs the scripts that kubectl upgrade-cp {version} runs on a node, in {directory}. Run it on the node as root.
# With `--ssh-bundle installed`, this line in sudoers is all that the ssh user needs:
# {user} ALL=(root) NOPASSWD: {rule}
"""


def bundle() -> None:
    """Print a shell script that installs this plugin's scripts on a node. It includes the sudoers rule to use.

    kubectl upgrade-cp bundle | ssh root@w1 sh
    """
    from kubectl_upgrade.world.nodes.bundle import Bundle
    from kubectl_upgrade.world.nodes.helper_client import BASE

    scripts = Bundle.lasting()
    directory = f"{BASE}/{scripts.name}"
    rule = f"/bin/sh {directory}/helper.sh *"
    sys.stdout.write(_HEAD.format(version=__version__, directory=directory, user="upgrade-cp", rule=rule))
    sys.stdout.write(scripts.installation(BASE, persistent=True).decode())
