"""Sources for `download`, and directories as it leaves them."""

import gzip
import hashlib
import io
import json
import socket
import subprocess
import tarfile
from contextlib import closing, contextmanager
from pathlib import Path

from tests.lab.until import until
from tests.support.node.oci import oci_archive

CONSTANTS = "cmd/kubeadm/app/constants/constants.go"
EXCERPTS = Path(__file__).parent.parent / "data/kubeadm-constants"


def constants_of(version):
    """The lines of this release's constants.go that name images."""
    return (EXCERPTS / f"{version}.txt").read_text()


def source_archive(text, path=CONSTANTS):
    """A kubernetes-src.tar.gz with one file."""
    content, entry = io.BytesIO(), tarfile.TarInfo(path)
    entry.size = len(text.encode())
    with tarfile.open(fileobj=content, mode="w") as archive:
        archive.addfile(entry, io.BytesIO(text.encode()))
    return gzip.compress(content.getvalue(), mtime=0)


def write_directory(directory, files):
    """`files`: path → the other fields of its entry. Each file contains its own path."""
    entries = []
    for path, fields in files.items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_text(path)
        entries.append({"path": path, "size": len(path), "sha256": hashlib.sha256(path.encode()).hexdigest(), **fields})
    (directory / "index.json").write_text(json.dumps({"files": entries}, indent=1))
    (directory / "index.json").chmod(0o644)
    directory.chmod(0o755)
    return directory


def redirect_skopeo(directory, monkeypatch, address):
    """Let this registry take the place of registry.k8s.io, which is then never contacted."""
    config = directory / ".config/containers/registries.conf"
    config.parent.mkdir(parents=True, exist_ok=True)
    config.write_text(f'[[registry]]\nprefix = "registry.k8s.io"\nlocation = "{address}"\ninsecure = true\n')
    monkeypatch.setenv("HOME", str(directory))
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.setenv(name, address.partition(":")[0])


@contextmanager
def registry_with(directory, monkeypatch, images):
    """A real registry on loopback. Each image has the file /platform, for amd64 and for arm64."""
    with closing(socket.socket()) as free:
        free.bind(("127.0.0.1", 0))
        host, port = free.getsockname()
    config, archive = directory / "registry.yml", directory / "image.tar"
    storage = {"filesystem": {"rootdirectory": str(directory / "registry")}}
    config.write_text(json.dumps({"version": "0.1", "storage": storage, "http": {"addr": f"{host}:{port}"}}))
    redirect_skopeo(directory, monkeypatch, f"{host}:{port}")
    with subprocess.Popen(["docker-registry", "serve", config], stdout=subprocess.DEVNULL) as server:
        try:
            until("the registry", 30, lambda: socket.create_connection((host, port)).close() or "")
            for image in images:
                platforms = {f"linux/{one}": [{"platform": f"{image} {one}"}] for one in ("amd64", "arm64")}
                archive.write_bytes(oci_archive(platforms, image))
                copy = ["skopeo", "copy", "--quiet", "--all", "--dest-tls-verify=false", f"oci-archive:{archive}"]
                subprocess.run([*copy, f"docker://{host}:{port}/{image}"], check=True)
            yield
        finally:
            server.kill()
