"""Starts the command line in released archives, after restoring the user's environment."""

from __future__ import annotations

import os

# PyInstaller's bootloader sets LD_LIBRARY_PATH to the bundled libraries. ssh, kubectl and credential plugins must
# not load those: https://pyinstaller.org/en/stable/runtime-information.html
_before = os.environ.pop("LD_LIBRARY_PATH_ORIG", None)
os.environ.pop("LD_LIBRARY_PATH", None)
if _before is not None:
    os.environ["LD_LIBRARY_PATH"] = _before
# A credential plugin built with PyInstaller would read these variables as its own.
for _name in [name for name in os.environ if name.startswith("_PYI_")]:
    del os.environ[_name]

from kubectl_upgrade.cli.main import main  # noqa: E402 - what it imports may look at the environment

if __name__ == "__main__":
    main()
