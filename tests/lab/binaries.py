"""Package family `binary`: plain binaries in /opt/bin, as on Flatcar, and a server laid out like dl.k8s.io."""

import hashlib
import os
from pathlib import Path

from tests.lab import authority, https
from tests.lab.cache import Cache
from tests.lab.minors import Release
from tests.lab.place import Place
from tests.lab.spec import GATEWAY, Spec
from tests.lab.versions import Version

ROOT: tuple[str, ...] = ()
FINISH = ""
FILES = Path(__file__).parent / "files"
INSTALL = (FILES / "binary-install.sh").read_text()
NAMES = ("kubeadm", "kubectl", "kubelet")
HOST = "releases.lab.example"
MIRROR = f"https://{HOST}:{https.PORT}/release/v{{version}}/bin/linux/{{arch}}"
UPSTREAM = "dl.k8s.io"
CA = "etc/ssl/certs/lab.pem"
UNITS = "etc/systemd/system"
# adds the directory of the binaries to the PATH of login shells
ENVIRONMENT = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin\n"


def build(cache: Cache, release: Release, root: Path) -> Path:  # noqa: ARG001 - other families need the root
    """Copy the binaries of a release, each with its checksum."""

    def make(folder: Path) -> None:
        for name in NAMES:
            program = release.kubernetes / name
            os.link(program, folder / name)
            with program.open("rb") as content:
                digest = hashlib.file_digest(content, "sha256").hexdigest()
            (folder / f"{name}.sha256").write_text(digest)

    return cache.folder(f"binaries-{release.version}", {"programs": cache.name(release.kubernetes)}, make)


def publish(place: Place, version: Version, built: Path) -> None:
    """Publish the binaries of this version on the download server."""
    folder = place.www / "release" / str(version) / "bin/linux/amd64"
    folder.mkdir(parents=True, exist_ok=True)
    for file in built.iterdir():
        if not (folder / file.name).exists():
            os.link(file, folder / file.name)


def files(place: Place, spec: Spec) -> dict[str, bytes]:  # noqa: ARG001 - other families need the spec
    """A node's files: the download address, settings for curl, and the kubelet's unit with its path."""
    texts = {
        "etc/upgrade-cp/binaries": f"{MIRROR}\n",
        "etc/environment": ENVIRONMENT,
        f"{UNITS}/kubelet.service": _unit("kubelet.service"),
        f"{UNITS}/kubelet.service.d/10-kubeadm.conf": _unit("10-kubeadm.conf"),
    }
    return {name: text.encode() for name, text in texts.items()} | curl_files(place)


def curl_files(place: Place) -> dict[str, bytes]:
    """Settings that point root's curl at the lab's server. Requests for dl.k8s.io go there too, so that none leaves the
    lab.
    """
    settings = {
        "cacert": f"/{CA}",
        "resolve": f"{HOST}:{https.PORT}:{GATEWAY}",
        "connect-to": f"{UPSTREAM}:443:{GATEWAY}:{https.PORT}",
    }
    curlrc = "".join(f'{name} = "{value}"\n' for name, value in settings.items())
    return {"root/.curlrc": curlrc.encode(), CA: authority.certificate_of(place).read_bytes()}


def _unit(name: str) -> str:
    return (FILES / "deb" / name).read_text().replace("/usr/bin/kubelet", "/opt/bin/kubelet")
