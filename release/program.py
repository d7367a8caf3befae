"""Starts the command line in released archives, after restoring the user's environment and finding their CAs."""

import os
import ssl
from pathlib import Path

import certifi

# PyInstaller's bootloader sets LD_LIBRARY_PATH to the bundled libraries. ssh, kubectl and credential plugins must
# not load those: https://pyinstaller.org/en/stable/runtime-information.html
_before = os.environ.pop("LD_LIBRARY_PATH_ORIG", None)
os.environ.pop("LD_LIBRARY_PATH", None)
if _before is not None:
    os.environ["LD_LIBRARY_PATH"] = _before
# A credential plugin built with PyInstaller would read these variables as its own.
for _name in [name for name in os.environ if name.startswith("_PYI_")]:
    del os.environ[_name]

# The bundled OpenSSL looks for CA certificates only where the distribution of the build machine keeps them.
_CA_BUNDLES = (
    "/etc/ssl/certs/ca-certificates.crt",  # Debian, Ubuntu, Alpine, Arch
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  # RHEL, Fedora, Amazon Linux
    "/etc/ssl/ca-bundle.pem",  # SUSE
    "/etc/ssl/cert.pem",  # macOS
)
if not ssl.get_default_verify_paths().cafile:
    _bundle = next((path for path in _CA_BUNDLES if Path(path).is_file()), certifi.where())
    os.environ.setdefault("SSL_CERT_FILE", _bundle)

from kubectl_upgrade.cli.main import main  # noqa: E402 - what it imports may look at the environment

if __name__ == "__main__":
    main()
