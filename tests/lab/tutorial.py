"""Turns a running lab into a cluster as tutorials leave it: sudo asks for a password, and the user works on cp1."""

import secrets
import shlex
from pathlib import Path

from tests.lab import keys
from tests.lab.host import run
from tests.lab.lab import Lab

# The node's Python is too old, so the standalone archive is installed as in docs/guides/install.md.
# cp1's own host key is left out, so ssh from cp1 to itself would fail.
_ON_THE_CONTROL_PLANE = """
set -eu
cd /home/ops
tar -xzf kubectl-upgrade_cp_linux_*.tar.gz -C /opt
ln -s /opt/upgrade-cp/kubectl-upgrade_cp /usr/local/bin/
install -D -m 600 /etc/kubernetes/admin.conf .kube/config
mv id_ed25519 .ssh/
grep -v ^cp1, known_hosts >.ssh/known_hosts
rm kubectl-upgrade_cp_linux_*.tar.gz known_hosts
chown -R ops: .
"""


def require_sudo_password(lab: Lab) -> str:
    """Give the user `ops` a password, which sudo demands every time. Returns it."""
    password = secrets.token_hex(12)
    rules = "Defaults timestamp_timeout=0\nops ALL=(ALL:ALL) ALL"
    for node in lab.nodes:
        lab.run(node.name, f"echo ops:{password} | chpasswd && echo '{rules}' >/etc/sudoers.d/ops")
    return password


def declare_mounts(lab: Lab) -> None:
    """The lab mounts these directories at every boot. Say so in fstab, so that a reboot needs no waiver."""
    for node in lab.nodes:
        lab.run(node.name, "printf 'none /var/lib/%s none nofail 0 0\\n' containerd kubelet >>/etc/fstab")


def install_plugin(lab: Lab, archive: Path) -> None:
    """Give `ops` on cp1 the plugin, a copy of admin.conf, and an ssh key for the workers."""
    paths = (archive, keys.identity(lab.place), lab.place.known_hosts)
    pack = ["tar", "-c", *(word for path in paths for word in ("-C", str(path.parent), path.name))]
    unpack = [*lab.ssh.argv("cp1", user="root"), "tar -x -C /home/ops"]
    run(["sh", "-c", f"{shlex.join(pack)} | {shlex.join(unpack)}"], limit=600)
    lab.run("cp1", _ON_THE_CONTROL_PLANE)
