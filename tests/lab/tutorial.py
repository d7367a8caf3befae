"""Turns a running lab into a cluster as tutorials leave it: sudo asks for a password, and the user works on cp1."""

import os
import secrets
import shlex
import shutil
import sys
import tomllib
from pathlib import Path

from tests.lab import keys
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.lab import Lab

ROOT = Path(__file__).parents[2]
_PLUGIN = "/opt/upgrade-cp"
# cp1's own host key is left out, so ssh from cp1 to itself would fail
_ON_THE_CONTROL_PLANE = f"""
set -eu
cat >/usr/local/bin/kubectl-upgrade_cp <<EOF
#!/usr/bin/python3
import sys
sys.path.insert(0, "{_PLUGIN}")
from kubectl_upgrade.cli.main import main
main()
EOF
chmod 755 /usr/local/bin/kubectl-upgrade_cp
cd /home/ops
install -D -m 600 /etc/kubernetes/admin.conf .kube/config
mv {_PLUGIN}/id_ed25519 .ssh/
grep -v ^cp1, {_PLUGIN}/known_hosts >.ssh/known_hosts
chown -R ops: . {_PLUGIN}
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


def install_plugin(lab: Lab) -> None:
    """Give `ops` on cp1 the plugin, a copy of admin.conf, and an ssh key for the workers."""
    paths = (ROOT / "kubectl_upgrade", ROOT / "schemas", keys.identity(lab.place), lab.place.known_hosts)
    members = [word for path in paths for word in ("-C", str(path.parent), path.name)]
    members += ["-C", str(ROOT), "docs/guides", "docs/reference"]
    pack = ["tar", "-c", "-C", str(dependencies(lab.cache)), ".", *members]
    unpack = [*lab.ssh.argv("cp1", user="root"), f"mkdir {_PLUGIN} && tar -x -C {_PLUGIN}"]
    run(["sh", "-c", f"{shlex.join(pack)} | {shlex.join(unpack)}"], limit=600)
    lab.run("cp1", _ON_THE_CONTROL_PLANE)


def dependencies(cache: Cache) -> Path:
    """The plugin's dependencies for the Python of Debian 12."""
    wanted = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]

    def download(directory: Path) -> None:
        uv = shutil.which("uv", path=f"{Path(sys.executable).parent}:{os.environ['PATH']}")
        pip = ["env", "UV_SYSTEM_CERTS=true", uv, "pip"] if uv else [sys.executable, "-m", "pip"]
        run(
            [*pip, "install", "--python-version=3.11", "--only-binary=:all:", "--target", directory, *wanted], limit=900
        )

    return cache.folder("plugin-dependencies", {"wanted": " ".join(wanted)}, download)
