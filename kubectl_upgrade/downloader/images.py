"""Saves images as OCI archives. skopeo talks to the registry, with its own mirrors, logins and signature policy."""

import hashlib
import io
import json
import re
import shutil
import subprocess
import tarfile
from pathlib import Path
from typing import BinaryIO

from kubectl_upgrade.downloader.files import RETRY, Files, NotPublishedError, writing
from kubectl_upgrade.model.errors import AccessError, UsageError
from kubectl_upgrade.model.host.download_index import image_path


def find_skopeo() -> str:
    """Return the path of skopeo. Raises UsageError if it is not installed."""
    if skopeo := shutil.which("skopeo"):
        return skopeo
    raise UsageError(
        "skopeo is needed to download images, and was not found on this machine's PATH",
        fix="install it with `apt-get install skopeo`, `dnf install skopeo` or `brew install skopeo`",
    )


def fetch_image(files: Files, image: str, architecture: str) -> None:
    """Download and list an image, unless its archive exists already."""
    path, tag = image_path(image, architecture), image.rpartition(":")[2]
    archive = files.local(path)
    if not archive.is_file():
        files.report(f"downloading {image} for {architecture}")
        blobs = archive.with_name(f"{archive.name}.blobs")
        shutil.rmtree(blobs, ignore_errors=True)
        blobs.mkdir(parents=True)
        try:
            _copy(image, architecture, blobs)
            with writing(archive) as file:
                _write_archive(blobs, tag, file)
        finally:
            shutil.rmtree(blobs, ignore_errors=True)
    files.add(path, version=tag, architecture=architecture)


def _copy(image: str, architecture: str, blobs: Path) -> None:
    """Download an image into `blobs`, in skopeo's format `dir`, which keeps the manifest and the layers as they are."""
    platform = ("--override-os", "linux", "--override-arch", architecture)
    command = [find_skopeo(), *platform, "copy", "--retry-times", "2", f"docker://{image}", f"dir:{blobs}"]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)  # noqa: S603 - no shell
    if done.returncode:
        message = f"skopeo cannot download {image} for {architecture}: {done.stderr.strip()[-500:]}"
        if re.search(r"manifest unknown|no image found|artifact \S+ not found", done.stderr):
            raise NotPublishedError(message)
        raise AccessError(message, f"fix that error, then {RETRY}")
    # skopeo copies a single-platform image even if it is for another architecture, so check that
    config = json.loads((blobs / "manifest.json").read_bytes())["config"]["digest"].removeprefix("sha256:")
    if (actual := json.loads((blobs / config).read_bytes()).get("architecture")) != architecture:
        raise NotPublishedError(f"the registry has {image} only for {actual}, and not for {architecture}")


def _write_archive(blobs: Path, tag: str, file: BinaryIO) -> None:
    """Write the image in `blobs` as an OCI archive. The same image always gives the same bytes.

    The archive names the image only by its tag, to which a node adds its cluster's repository.
    """
    manifest = (blobs / "manifest.json").read_bytes()
    digest = hashlib.sha256(manifest).hexdigest()
    descriptor = {
        "mediaType": json.loads(manifest).get("mediaType", "application/vnd.oci.image.manifest.v1+json"),
        "digest": f"sha256:{digest}",
        "size": len(manifest),
        "annotations": {"org.opencontainers.image.ref.name": tag},
    }
    documents = {
        "oci-layout": b'{"imageLayoutVersion": "1.0.0"}',
        "index.json": json.dumps({"schemaVersion": 2, "manifests": [descriptor]}).encode(),
        f"blobs/sha256/{digest}": manifest,
    }
    with tarfile.open(fileobj=file, mode="w") as archive:
        for name, content in documents.items():
            archive.addfile(_entry(name, len(content)), io.BytesIO(content))
        for blob in sorted(blobs.glob("[0-9a-f]" * 64)):
            with blob.open("rb") as source:
                archive.addfile(_entry(f"blobs/sha256/{blob.name}", blob.stat().st_size), source)


def _entry(name: str, size: int) -> tarfile.TarInfo:
    entry = tarfile.TarInfo(name)
    entry.size = size
    return entry
