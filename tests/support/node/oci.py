"""Small images for `ctr images import`."""

import hashlib
import io
import json
import tarfile
from pathlib import PurePath


def archive(files):
    """A content is text, bytes, or the path that a symbolic link points to."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            if isinstance(content, PurePath):
                entry.type, entry.linkname = tarfile.SYMTYPE, str(content)
                tar.addfile(entry)
            else:
                encoded = content.encode() if isinstance(content, str) else content
                entry.size, entry.mode = len(encoded), 0o755
                tar.addfile(entry, io.BytesIO(encoded))
    return data.getvalue()


def oci_archive(platforms, image):
    """An image with these layers for each `OS/ARCHITECTURE`."""
    files = {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}'}

    def blob(kind, content):
        data = content if isinstance(content, bytes) else json.dumps(content).encode()
        digest = hashlib.sha256(data).hexdigest()
        files[f"blobs/sha256/{digest}"] = data
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(data)}

    def manifest(name, contents):
        platform = dict(zip(("os", "architecture"), name.split("/"), strict=True))
        layers = [blob("layer.v1.tar", archive(one)) for one in contents]
        rootfs = {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]}
        config = blob("config.v1+json", platform | {"rootfs": rootfs})
        return blob("manifest.v1+json", {"schemaVersion": 2, "config": config, "layers": layers}) | {
            "platform": platform
        }

    index = blob("index.v1+json", {"schemaVersion": 2, "manifests": [manifest(*one) for one in platforms.items()]})
    index["annotations"] = {"io.containerd.image.name": image}
    return archive(files | {"index.json": json.dumps({"schemaVersion": 2, "manifests": [index]}).encode()})
