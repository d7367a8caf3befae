"""Builds the standalone archive, once for all scenarios that use it."""

import subprocess
import sys
import tarfile
from contextlib import suppress

from release.archive import ROOT, name

ARCHIVE = ROOT / "dist" / name()
SOURCES = ("kubectl_upgrade", "krew", "release", "pyproject.toml", "Makefile")


def current_archive():
    """The archive in dist/, which is rebuilt unless its sources are the same as those of the checkout."""
    if not _is_current():
        subprocess.run(["make", "dist", f"PYTHON={sys.executable}"], cwd=ROOT, check=True, timeout=1800)
    return ARCHIVE


def _is_current():
    with suppress(OSError, KeyError), tarfile.open(ARCHIVE) as archive:
        commit = archive.extractfile("upgrade-cp/_internal/kubectl_upgrade/COMMIT").read().decode().strip()
        compare = ["git", "diff", "--quiet", commit, "--", *SOURCES]
        return subprocess.run(compare, cwd=ROOT, capture_output=True, check=False).returncode == 0
    return False
