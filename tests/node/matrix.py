"""Runs the node tests on other operating systems: `python -m tests.node.matrix [--quick | SYSTEM…]`. Needs root."""

import argparse
import os
import subprocess
import sys

from tests.node.systems import VARIABLE

_RPM = ("test_rpm_key.py", "test_rpm_packages.py", "test_rpm_updates.py")
_WITHOUT_RPM = ("tests/node", *(f"--ignore-glob=*/{name}" for name in _RPM))
# system -> arguments of pytest
FULL = {
    "debian-13": _WITHOUT_RPM,
    "bash-gawk": ("tests/node",),
    "uutils": _WITHOUT_RPM,
    "dnf5": tuple(f"tests/node/{name}" for name in _RPM),
}
# needs no other root file system; these files run many awk programs and few slow binaries
_QUICK_FILES = ("facts", "system", "rpm_sources", "apt_sources", "static_pod", "exchange_undo", "repository_key")
QUICK = {"bash-gawk": tuple(f"tests/node/test_{name}.py" for name in _QUICK_FILES)}


def main() -> int:
    """Run all parts, even after one has failed, and list their results."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="only a few files, with bash and gawk")
    parser.add_argument("systems", nargs="*", metavar="SYSTEM", help=f"default: all of {', '.join(FULL)}")
    arguments = parser.parse_args()
    parts = QUICK if arguments.quick else FULL
    if unknown := set(arguments.systems) - set(parts):
        parser.error(f"unknown system: {', '.join(sorted(unknown))}")
    codes = {}
    for name in arguments.systems or parts:
        pytest = [sys.executable, "-m", "pytest", "-n", "auto", "--dist", "worksteal", "-m", "root", *parts[name]]
        codes[name] = subprocess.run(pytest, env={**os.environ, VARIABLE: name}, check=False).returncode
    sys.stdout.writelines(f"{name}: {'FAILED' if code else 'passed'}\n" for name, code in codes.items())
    return int(any(codes.values()))


if __name__ == "__main__":
    sys.exit(main())
