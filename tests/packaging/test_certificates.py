"""The archive's entry point finds CA certificates on another distribution than that of its build machine."""

import ssl
import subprocess
import sys
from pathlib import Path

import certifi
import pytest

pytestmark = pytest.mark.root
ROOT = Path(__file__).parents[2]
COUNT = "import release.program, ssl; print(len(ssl.create_default_context().get_ca_certs()))"
RED_HAT = "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"


def trusted_after(setup):
    """How many CAs are trusted with an empty /etc, and without the directory that OpenSSL was built with."""
    built_in = Path(ssl.get_default_verify_paths().openssl_cafile).parent
    script = f'mount -t tmpfs none {built_in} && mount -t tmpfs none /etc && {setup} && exec "$0" -c "$1"'
    command = ["unshare", "--mount", "sh", "-c", script, sys.executable, COUNT]
    return int(subprocess.check_output(command, cwd=ROOT, env={"PATH": "/usr/bin:/bin"}))


def test_the_systems_cas_come_first_and_the_users_choice_before_them(tmp_path):
    first, second, *_ = (
        f"{block}-----END CERTIFICATE-----\n" for block in certifi.contents().split("-----END CERTIFICATE-----")
    )
    (tmp_path / "one").write_text(first)
    (tmp_path / "two").write_text(first + second)
    red_hat = f"install -D {tmp_path}/one {RED_HAT}"
    assert trusted_after(red_hat) == 1
    assert trusted_after(f"{red_hat} && export SSL_CERT_FILE={tmp_path}/two") == 2
    assert trusted_after("true") > 50
