"""Pushes images to the lab's registry through its HTTP API."""

import http.client
import json
from pathlib import Path
from typing import IO
from urllib.parse import urlsplit

from tests.lab.errors import LabError
from tests.lab.images import MANIFEST_TYPE, Image, digest_of, layers
from tests.lab.spec import GATEWAY

PORT = 5000
ADDRESS = f"{GATEWAY}:{PORT}"
LIMIT = 60
# containerd's hosts.toml for a registry at this address
MIRROR = 'server = "http://{0}"\n[host."http://{0}"]\n  capabilities = ["pull", "resolve"]\n'


def push(image: Image) -> bool:
    """Push an image, unless the registry has it already. Returns whether it was pushed."""
    manifest = (image.folder / "manifest").read_bytes()
    where = f"/v2/{image.name}/manifests/{image.tag}"
    present = _ask("HEAD", where, headers={"Accept": MANIFEST_TYPE})
    if present.status == http.client.OK and present.headers.get("Docker-Content-Digest") == digest_of(manifest):
        return False
    parts = json.loads(manifest)
    for described, layer in zip(parts["layers"], layers(image.folder), strict=True):
        _push_blob(image, described["digest"], layer)
    _push_blob(image, parts["config"]["digest"], image.folder / "config")
    _expect(_ask("PUT", where, manifest, {"Content-Type": MANIFEST_TYPE}), http.client.CREATED, where)
    return True


def _push_blob(image: Image, digest: str, file: Path) -> None:
    if _ask("HEAD", f"/v2/{image.name}/blobs/{digest}").status == http.client.OK:
        return
    start = _ask("POST", f"/v2/{image.name}/blobs/uploads/")
    _expect(start, http.client.ACCEPTED, f"upload of {image.name}")
    target = urlsplit(start.headers["Location"])
    where = f"{target.path}?{target.query}&digest={digest}"
    headers = {"Content-Type": "application/octet-stream", "Content-Length": str(file.stat().st_size)}
    with file.open("rb") as data:
        _expect(_ask("PUT", where, data, headers), http.client.CREATED, f"blob of {image.name}")


def _ask(
    method: str, where: str, body: bytes | IO[bytes] | None = None, headers: dict[str, str] | None = None
) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection(GATEWAY, PORT, timeout=LIMIT)
    connection.request(method, where, body=body, headers=headers or {})
    response = connection.getresponse()
    response.read()
    connection.close()
    return response


def _expect(response: http.client.HTTPResponse, code: int, what: str) -> None:
    if response.status != code:
        raise LabError(f"registry: {what}: {response.status} {response.reason}, wanted {code}")
