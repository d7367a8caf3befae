"""A new user who installs the plugin with krew. `pytest -s` shows what they see."""

import re
import subprocess
import sys
from pathlib import Path

from tests.effects import recording
from tests.lab.lab import Lab
from tests.packaging import real_krew

MANIFEST = Path(__file__).parents[3] / "krew" / "upgrade-cp.yaml"


class KrewUser:
    """Has kubectl, krew, a kubeconfig, an ssh configuration and an otherwise empty home directory."""

    def __init__(self, lab: Lab, home: Path) -> None:
        self.lab = lab
        self.home = home
        self.environment = real_krew.set_up(home) | {
            "KUBECONFIG": str(lab.kubeconfig),
            "UPGRADE_CP_SSH_CONFIG": str(lab.ssh_config),
            "COLUMNS": "120",
        }
        self.environment["PATH"] = f"{lab.place.kubectl.parent}:{self.environment['PATH']}"

    def installs(self, archive: Path) -> None:
        for file in (archive, MANIFEST):
            (self.home / file.name).symlink_to(file)
        self.types(f"kubectl krew install --manifest={MANIFEST.name} --archive={archive.name}")
        assert (self.home / ".krew/bin/kubectl-upgrade_cp").exists()

    def types(self, line: str, code: int = 0) -> str:
        """Run the line in the home directory, and print it with its output as on a terminal."""
        if plan := re.search(r" apply (\S+)", line):
            recording.applying(self.lab, (self.home / plan[1]).read_bytes())
        done = subprocess.run(
            ["/bin/sh", "-c", line],
            cwd=self.home,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=1800,
            check=False,
        )
        sys.stdout.write(f"$ {line}\n{done.stdout}\n")
        assert done.returncode == code, f"exit {done.returncode}, not {code}"
        return done.stdout
