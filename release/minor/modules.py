"""Downloads the source of Kubernetes releases as Go modules."""

import json
import subprocess
from pathlib import Path
from typing import Any

from kubectl_upgrade.model.versions import Version

KUBERNETES = "k8s.io/kubernetes"


class MinorError(Exception):
    """The draft cannot be generated. The message says what to do."""


def newest(minor: str) -> Version:
    """Find the newest release of a minor such as `1.38`, or a release candidate if there is no release yet."""
    listed = go("list", "-m", "-versions", "-f", '{{join .Versions " "}}', KUBERNETES).split()
    versions = [version for version in map(Version.parse, listed) if version.line == f"v{minor}"]
    if not versions:
        raise MinorError(f"the Go module proxy lists no release of {KUBERNETES} v{minor}; is it out yet?")
    return max(versions)


def fetch(modules: dict[str, str]) -> dict[str, Path]:
    """Download modules at these versions. Returns the directory of each."""
    wanted = [f"{module}@{version}" for module, version in modules.items()]
    answer = subprocess.run(["go", "mod", "download", *wanted], capture_output=True, text=True, check=False)
    cache = Path(go("env", "GOMODCACHE").strip())
    for module in wanted:
        # If a module needs a newer Go, the command fails but has unpacked the source.
        if not (cache / module).is_dir():
            reason = next((line for line in answer.stderr.splitlines() if module in line), answer.stderr.strip())
            raise MinorError(f"{module} cannot be downloaded: {reason}")
    return {module: cache / f"{module}@{version}" for module, version in modules.items()}


def read_go_mod(file: Path) -> dict[str, Any]:
    """Read a go.mod file. `go help mod edit` describes the fields."""
    data: dict[str, Any] = json.loads(go("mod", "edit", "-json", str(file)))
    return data


def go(*arguments: str, folder: Path | None = None) -> str:
    """Run the go command and return what it prints."""
    answer = subprocess.run(["go", *arguments], cwd=folder, capture_output=True, text=True, check=False)
    if answer.returncode:
        raise MinorError(f"go {' '.join(arguments)} failed: {answer.stderr.strip()}")
    return answer.stdout
