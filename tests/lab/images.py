"""Makes a container image from files. `recipes/images.py` describes the images that kubeadm needs."""

import hashlib
import io
import json
import os
import struct
import tarfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from types import MappingProxyType
from typing import NamedTuple

from tests.lab.cache import Cache
from tests.lab.host import run

# what Docker sets in an image whose base has no PATH
PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
SOURCE_REGISTRY = "registry.k8s.io/"
CONFIG_TYPE = "application/vnd.oci.image.config.v1+json"
LAYER_TYPE = "application/vnd.oci.image.layer.v1.tar"
MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"
FORMAT = "2"
CAP_NET_BIND_SERVICE = 10
CAPABILITY_HEADER = "SCHILY.xattr.security.capability"
# VFS_CAP_REVISION_2 | VFS_CAP_FLAGS_EFFECTIVE, from linux/capability.h
_EFFECTIVE = 0x02000001


class Image(NamedTuple):
    """An image that can be pushed: its name and tag for kubeadm, and the directory with its blobs."""

    name: str
    tag: str
    folder: Path


class File(NamedTuple):
    """A regular file, with the content of a file of this machine or with these bytes."""

    source: Path | bytes
    mode: int = 0o644
    capability: int | None = None
    """as `setcap NAME=+ep` sets it"""


class Link(NamedTuple):
    """A symbolic link."""

    target: str


class Directory(NamedTuple):
    """A directory. The parents of other entries need not be listed."""

    mode: int = 0o755
    owner: int = 0


# a plain path is an executable file
type Entry = Path | File | Link | Directory


class Base(NamedTuple):
    """The image in a Dockerfile's FROM: its layer, and the configuration that is inherited."""

    layer: Path
    config: Mapping[str, object]


class Content(NamedTuple):
    """The content of an image: its entry point, which may be empty, and entries by their path in the image."""

    entry: str
    files: Mapping[str, Entry]
    config: Mapping[str, object] = MappingProxyType({})
    """overrides fields of the image's configuration, such as User"""
    base: Base | None = None
    """without one, the image is built from scratch"""


def image(cache: Cache, name: str, tag: str, content: Content) -> Image:
    """Build an image. Its source files must be in the cache."""
    inputs = {
        "config": json.dumps(_configuration(content), sort_keys=True),
        "base": cache.name(content.base.layer) if content.base else "",
        **_inputs(cache, content.files),
    }
    folder = cache.folder(f"image-{name.replace('/', '-')}-{tag}", inputs, lambda to: write(to, content))
    return Image(name, tag, folder)


def base(cache: Cache, name: str, files: Mapping[str, Entry], config: Mapping[str, object]) -> Base:
    """Build a base image, whose layer other images share."""
    folder = cache.folder(f"layer-{name}", _inputs(cache, files), lambda to: _write_layer(to / "layer", files))
    return Base(folder / "layer", config)


def of_program(cache: Cache, rootfs: Path, program: str) -> Image:
    """An image with one binary of the root file system, and its libraries."""
    files = {"tmp": Directory(0o1777), **with_libraries(rootfs, (program,))}
    return image(cache, Path(program).name, "lab", Content(f"/{program}", files))


def with_libraries(rootfs: Path, programs: Iterable[str]) -> dict[str, Entry]:
    """These binaries of the root file system, and the shared libraries that they need."""
    wanted = tuple(programs)
    return {path: resolved(rootfs, path) for path in (*wanted, *libraries(rootfs, wanted))}


def libraries(rootfs: Path, programs: Iterable[str]) -> list[str]:
    """The shared libraries that these binaries of the root file system need."""
    listed = run(["chroot", rootfs, "ldd", *(f"/{program}" for program in programs)]).out
    return sorted({word.lstrip("/") for word in listed.split() if word.startswith("/") and not word.endswith(":")})


def resolved(rootfs: Path, path: str) -> Path:
    """Follow a symbolic link without leaving the root file system."""
    file = rootfs / path
    while file.is_symlink():
        target = file.readlink()
        file = rootfs / target.relative_to("/") if target.is_absolute() else file.parent / target
    return file


def write(folder: Path, content: Content) -> None:
    """Write the layers, the configuration and the manifest of an image."""
    if content.base:
        os.link(content.base.layer, folder / "base")
    _write_layer(folder / "layer", content.files)
    described = []
    for layer in layers(folder):
        with layer.open("rb") as data:
            digest = "sha256:" + hashlib.file_digest(data, "sha256").hexdigest()
        described.append({"mediaType": LAYER_TYPE, "digest": digest, "size": layer.stat().st_size})
    config = {
        "architecture": "amd64",
        "os": "linux",
        "config": _configuration(content),
        "rootfs": {"type": "layers", "diff_ids": [layer["digest"] for layer in described]},
    }
    config_text = json.dumps(config, sort_keys=True).encode()
    (folder / "config").write_bytes(config_text)
    manifest = {
        "schemaVersion": 2,
        "mediaType": MANIFEST_TYPE,
        "config": {"mediaType": CONFIG_TYPE, "digest": digest_of(config_text), "size": len(config_text)},
        "layers": described,
    }
    (folder / "manifest").write_text(json.dumps(manifest, sort_keys=True))


def layers(folder: Path) -> list[Path]:
    """The layers of an image, in the order of its manifest."""
    return [layer for layer in (folder / "base", folder / "layer") if layer.exists()]


def digest_of(data: bytes) -> str:
    """The digest of some data, as registries write it."""
    return "sha256:" + hashlib.sha256(data).hexdigest()


def _configuration(content: Content) -> dict[str, object]:
    inherited = content.base.config if content.base else {}
    entry = {"Entrypoint": [content.entry]} if content.entry else {}
    return {"Env": [PATH], **inherited, **entry, **content.config}


def _inputs(cache: Cache, files: Mapping[str, Entry]) -> dict[str, str]:
    def describe(entry: Entry) -> str:
        if isinstance(entry, Path):
            return cache.name(entry)
        if isinstance(entry, File) and isinstance(entry.source, Path):
            return repr((cache.name(entry.source), entry.mode, entry.capability))
        return repr(entry)

    return {"format": FORMAT, **{f"/{path}": describe(entry) for path, entry in files.items()}}


def _write_layer(layer: Path, files: Mapping[str, Entry]) -> None:
    parents = {str(parent): Directory() for path in files for parent in Path(path).parents[:-1]}
    written: dict[File, str] = {}
    with tarfile.open(layer, "w") as tar:
        for path, given in sorted({**parents, **files}.items()):
            entry = File(given, 0o755) if isinstance(given, Path) else given
            member = tarfile.TarInfo(path)
            if isinstance(entry, Directory):
                member.type, member.mode = tarfile.DIRTYPE, entry.mode
                member.uid = member.gid = entry.owner
            elif isinstance(entry, Link):
                member.type, member.mode, member.linkname = tarfile.SYMTYPE, 0o777, entry.target
            elif entry in written and entry.capability is None:  # a second copy takes no space
                member.type, member.mode, member.linkname = tarfile.LNKTYPE, entry.mode, written[entry]
            else:
                _add_file(tar, member, entry)
                written[entry] = path
                continue
            tar.addfile(member)


def _add_file(tar: tarfile.TarFile, member: tarfile.TarInfo, file: File) -> None:
    member.mode = file.mode
    if file.capability is not None:
        value = struct.pack("<5I", _EFFECTIVE, 1 << file.capability, 0, 0, 0)
        member.pax_headers = {CAPABILITY_HEADER: value.decode(errors="surrogateescape")}
    with file.source.open("rb") if isinstance(file.source, Path) else io.BytesIO(file.source) as data:
        member.size = data.seek(0, os.SEEK_END)
        data.seek(0)
        tar.addfile(member, data)
