"""krew and its manifest validator, built from the module in krew/ by `python -m tests.packaging.real_krew`."""

import subprocess
from pathlib import Path

from tests.lab import conda_forge, minors
from tests.lab.lab import Lab
from tests.lab.spec import Spec


def binaries() -> dict[str, Path]:
    """The binaries by their names on the PATH. krew is built without a version, so it never looks for an update."""
    cache = Lab(Spec()).cache
    built = minors.tools(cache, "krew", Path(__file__).parent / "krew", minors.STRIPPED)
    return {
        "kubectl": conda_forge.download(cache, conda_forge.RELEASES[-1]) / "kubectl",
        "kubectl-krew": built / "krew",
        "validate-krew-manifest": built / "validate-krew-manifest",
    }


def set_up(home: Path) -> dict[str, str]:
    """Install kubectl and krew with an empty plugin index in a home directory. Returns its user's environment."""
    (home / "bin").mkdir()
    for name, binary in binaries().items():
        (home / "bin" / name).symlink_to(binary)
    environment = {"HOME": str(home), "PATH": f"{home}/bin:{home}/.krew/bin:/usr/bin:/bin"}
    subprocess.run(["git", "init", "--quiet", home / ".krew/index/default"], env=environment, check=True)
    return environment


if __name__ == "__main__":
    binaries()
