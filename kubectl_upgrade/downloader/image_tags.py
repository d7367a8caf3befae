"""Reads the tags of etcd, CoreDNS and pause from the source code that a release publishes next to its binaries."""

import re
import tarfile
import zlib
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory

from kubectl_upgrade.downloader.files import Files, NotPublishedError
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.review.downloads import binary_url
from kubectl_upgrade.text.parse_errors import ParseError, parse_failure

_ARCHIVE = "kubernetes-src.tar.gz"
_CONSTANTS = "cmd/kubeadm/app/constants/constants.go"
_TAG = r'"([A-Za-z0-9][A-Za-z0-9._-]*)"'
# A key of the Go map SupportedEtcdVersion is a minor version, or its distance from kubeadm's own:
# `34: "3.6.4-0",` or `uint8(getSkewedKubernetesVersion(-1).Minor()): "3.6.4-0",`
_ETCD_KEY = r"(?:(\d+)|uint8\(getSkewedKubernetesVersion\(([-+]?\d+)\)\.Minor\(\)\))"


def published_image_tags(version: Version, binaries_url: str, report: Callable[[str], None]) -> dict[str, str]:
    """Image name → the tag that this release of kubeadm uses. Raises PreflightError if the source does not say."""
    # cut the URL after the directory with the version, which removes `/bin/linux/{arch}`
    release_url = re.sub(r"(\{version\}[^/]*).*", r"\1", binaries_url).replace("{version}", version.bare)
    try:
        with TemporaryDirectory() as scratch:
            archive = Files(Path(scratch), report).fetch_verified(f"{release_url}/{_ARCHIVE}", f"binary/{_ARCHIVE}")
            return _tags(_constants(archive), version.minor)
    except (NotPublishedError, ValueError, EOFError, tarfile.TarError, zlib.error) as error:
        raise PreflightError(
            f"cannot read the image tags of kubeadm {version} from its source code: {parse_failure(error)}",
            fix=f"if you use a mirror, copy {_ARCHIVE} and its checksum from dl.k8s.io to {release_url}; otherwise "
            f"download {binary_url('kubeadm', version)}, and repeat this command on Linux with --kubeadm FILE",
        ) from error


def _constants(archive: Path) -> str:
    with tarfile.open(archive) as source:
        for member in source:
            if member.name.endswith(_CONSTANTS) and member.isfile() and (file := source.extractfile(member)):
                return file.read().decode()
    raise ParseError(f"{_ARCHIVE} has no {_CONSTANTS}")


def _tags(constants: str, minor: int) -> dict[str, str]:
    """Return the tags of coredns, etcd and pause from constants.go, which has lines like `PauseVersion = "3.10"`."""
    coredns = re.search(rf"^\s*CoreDNSVersion += {_TAG}", constants, re.MULTILINE)
    pause = re.search(rf"^\s*PauseVersion += {_TAG}", constants, re.MULTILINE)
    etcd = _etcd_table(constants, minor)
    # kubeadm uses the nearest entry for a minor version outside the table, which may be its own
    nearest = min(max(minor, min(etcd, default=0)), max(etcd, default=0))
    if not (coredns and pause and nearest in etcd):
        raise ParseError(f"{_CONSTANTS} does not define CoreDNSVersion, PauseVersion and SupportedEtcdVersion")
    return {"coredns": coredns[1], "etcd": etcd[nearest], "pause": pause[1]}


def _etcd_table(constants: str, minor: int) -> dict[int, str]:
    """Return minor version → etcd tag. Raises ParseError for an entry in an unknown form: it may be the needed one."""
    table = constants.partition("SupportedEtcdVersion = map[uint8]string{")[2].partition("}")[0]
    tags = {}
    for line in filter(None, (line.partition("//")[0].strip() for line in table.splitlines())):
        if not (entry := re.fullmatch(rf"{_ETCD_KEY}: +{_TAG},", line)):
            raise ParseError(f"SupportedEtcdVersion in {_CONSTANTS} has an entry in an unknown form")
        number, skew, tag = entry.groups()
        tags[int(number) if number else minor + int(skew)] = tag
    return tags
