"""The base images of Kubernetes, etcd and CoreDNS, assembled from the Debian packages of the nodes' release."""

import stat
from pathlib import Path

from tests.lab import images, rootfs
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.images import Base, Directory, Entry, File, Link

NONROOT = 65532
CERTIFICATES = "etc/ssl/certs/ca-certificates.crt"
# the packages that images need, and nodes do not have
_PACKAGES = ("bash-static", "ipset", "nftables", "tzdata")
_USERS = (
    ("root", 0, "/root"),
    ("nobody", 65534, "/nonexistent"),
    ("nonroot", NONROOT, "/home/nonroot"),
)
_DOCUMENTATION = tuple(f"usr/share/{name}/" for name in ("doc", "man", "lintian", "bash-completion"))


def debian(cache: Cache, root: Path) -> Path:
    """The root file system from which the files of images are taken."""
    return rootfs.extend(cache, root, _PACKAGES, "")


def static(cache: Cache, root: Path, *, nonroot: bool = False) -> Base:
    """gcr.io/distroless/static, or its tag nonroot. It has no binaries and no libraries.

    Recipe: GoogleContainerTools/distroless, base/base.bzl at 057f0057e7cf.
    """
    config = {
        "Env": [images.PATH, f"SSL_CERT_FILE=/{CERTIFICATES}"],
        "User": str(NONROOT if nonroot else 0),
        "WorkingDir": "/home/nonroot" if nonroot else "/",
    }
    return images.base(cache, "distroless-static", _static_files(debian(cache, root)), config)


def iptables(cache: Cache, root: Path, *, conntrack: bool) -> Base:
    """registry.k8s.io/build-image/distroless-iptables. Its last stage is `FROM scratch`, so it sets no user.

    Recipe: kubernetes/release, images/build/distroless-iptables/distroless-bookworm/Dockerfile at 2e9f00f39538.
    """
    source = debian(cache, root)
    files = _static_files(source) | _of_packages(source, "iptables", "ipset", "kmod")
    tools = ("bin/dash", "bin/cat", "bin/chmod", "bin/grep", "bin/ln", "bin/rm", "bin/sleep", "usr/bin/wc")
    files |= images.with_libraries(source, (*tools, "usr/sbin/nft", *(["usr/sbin/conntrack"] if conntrack else [])))
    linked = [path for path, entry in files.items() if isinstance(entry, File) and _is_elf(entry)]
    files |= {path: images.resolved(source, path) for path in images.libraries(source, linked)}
    files["bin/sh"] = Link("/bin/dash")
    # The real links lead to a wrapper, which replaces them with the variant that the node uses.
    names = (f"{tool}{verb}" for tool in ("iptables", "ip6tables") for verb in ("", "-save", "-restore"))
    files |= {f"usr/sbin/{name}": Link("xtables-nft-multi") for name in names}
    return images.base(cache, "distroless-iptables", files, {"WorkingDir": "/"})


def _static_files(source: Path) -> dict[str, Entry]:
    passwd = "".join(f"{name}:x:{number}:{number}:{name}:{home}:/sbin/nologin\n" for name, number, home in _USERS)
    return _of_packages(source, "base-files", "netbase", "tzdata") | {
        CERTIFICATES: File(source / CERTIFICATES),
        "etc/passwd": File(passwd.encode()),
        "etc/group": File("".join(f"{name}:x:{number}:\n" for name, number, _ in _USERS).encode()),
        "etc/nsswitch.conf": File(b"hosts: files dns\n"),
        "home/nonroot": Directory(0o700, NONROOT),
        "tmp": Directory(0o1777),
    }


def _of_packages(source: Path, *packages: str) -> dict[str, Entry]:
    """The files of installed packages, except their documentation."""
    files: dict[str, Entry] = {}
    for line in run(["dpkg-query", f"--root={source}", "--listfiles", *packages]).out.splitlines():
        path = line.removeprefix("/")
        if not line.startswith("/") or path == "." or path.startswith(_DOCUMENTATION):
            continue
        file, target = source / path, images.resolved(source, path)
        # /bin, /lib and /var/run are links on the nodes, but directories in the packages
        if target.is_dir() and (not file.is_symlink() or not path.startswith("usr/")):
            files[path] = Directory(stat.S_IMODE(target.stat().st_mode))
        elif file.is_symlink():
            files[path] = Link(str(file.readlink()))
        elif file.exists():
            files[path] = File(file, stat.S_IMODE(file.stat().st_mode))
    return files


def _is_elf(file: File) -> bool:
    if isinstance(file.source, bytes):
        return False
    with file.source.open("rb") as data:
        return data.read(4) == b"\x7fELF"
