"""Asks a kubeadm binary on this machine for its images. That needs neither a cluster nor a network."""

import re
import subprocess
from pathlib import Path

from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.text.parse_errors import ParseError, parse_failure

# a line of `kubeadm config images list`, such as `registry.k8s.io/coredns/coredns:v1.12.1`: the name and the tag
_IMAGE = re.compile(r"^[a-z0-9./-]+/([a-z-]+):([A-Za-z0-9._-]+)$", re.MULTILINE)
_TIMEOUT_SECONDS = 60


def default_image_tags(binary: Path) -> tuple[Version, dict[str, str]]:
    """The binary's version, and the tag of each of its images by name. Raises UsageError if it does not list them."""
    try:
        version = Version.parse(_output(binary, "version", "-o", "short").strip())
        listed = _output(binary, "config", "images", "list", "--kubernetes-version", str(version))
    except (OSError, ValueError, subprocess.TimeoutExpired) as error:
        raise UsageError(
            f"could not list the images of {binary}: {parse_failure(error)}",
            fix="pass the path of an executable kubeadm for this machine's operating system and architecture",
        ) from error
    return version, dict(_IMAGE.findall(listed))


def _output(binary: Path, *arguments: str) -> str:
    done = subprocess.run(  # noqa: S603 - no shell, and the user has named the binary
        [binary.absolute(), *arguments],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=_TIMEOUT_SECONDS,
        check=False,
    )
    if done.returncode:
        raise ParseError(f"it exited with code {done.returncode}: {done.stderr.strip()[-300:]}")
    return done.stdout
