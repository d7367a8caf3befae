"""A user with only the rights in docs/samples/rbac.yaml and, on nodes, only one line of sudoers."""

import re
import subprocess
from pathlib import Path

from tests.e2e.support.operator import Operator
from tests.lab.host import run
from tests.lab.lab import Lab

USER = "upgrade-cp"
RBAC = Path(__file__).parents[3] / "docs/samples/rbac.yaml"
# no other user may use sudo, so a login as somebody else would fail
ACCOUNT = f"""
set -eu
useradd --create-home --shell /bin/sh {USER}
cp -r /root/.ssh /home/{USER}/
chown -R {USER}: /home/{USER}/.ssh
rm -f /etc/sudoers.d/*
echo '{{rule}}' >/etc/sudoers.d/{USER}
chmod 440 /etc/sudoers.d/{USER}
visudo --check
sudo --list --other-user={USER} | sed '1,/may run the following/d'
"""


def administrator_grants(lab: Lab, state: Path) -> Operator:
    """Grant the permissions as described in docs/guides/install.md."""
    subprocess.run([lab.place.kubectl, "--kubeconfig", lab.kubeconfig, "apply", "-f", RBAC], check=True)
    operator = Operator(lab, state, user=USER, login=USER)
    bundle = operator.run("bundle").stdout
    (rule,) = re.findall(rf"^# ({USER} ALL=.*)$", bundle, re.MULTILINE)
    _, _, allowed = rule.partition("ALL=")
    for node in lab.nodes:
        run([*lab.ssh.argv(node.name, user="root"), "sh"], stdin=bundle)
        (only,) = lab.run(node.name, ACCOUNT.format(rule=rule)).out.splitlines()[-1:]
        assert only.split() == allowed.split()
    return operator
