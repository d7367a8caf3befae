"""The images that kubeadm needs. Each follows the Dockerfile that it cites; __init__.py lists what differs."""

from collections.abc import Callable
from pathlib import Path

from tests.lab import images, minors
from tests.lab.cache import Cache
from tests.lab.conda_forge import LOADER
from tests.lab.errors import LabError
from tests.lab.host import run
from tests.lab.images import CAP_NET_BIND_SERVICE, Base, Content, Directory, Entry, File, Image
from tests.lab.minors import Release
from tests.lab.recipes import distroless
from tests.lab.versions import Version

BIN = "usr/local/bin"
GO_RUNNER = "k8s.io/component-base/logs/kube-log-runner"
# distroless-iptables lost conntrack in v0.8.7 (kubernetes/release#4223). v1.34.3 uses v0.7.13, and v1.35.4 uses v0.8.9.
FIRST_WITHOUT_CONNTRACK = Version(1, 35, 0)
FIRST_PROXY_WITH_ENTRYPOINT = Version(1, 36, 0)
# etcd's minor → the first tag of registry.k8s.io/etcd that is etcd's own image (k8s.io#8596, kubernetes#134251)
FIRST_OWN_ETCD_IMAGE = {5: Version(3, 5, 23), 6: Version(3, 6, 5)}


def build(cache: Cache, release: Release, root: Path) -> list[Image]:
    """Build all images of a release. `root` is the nodes' root file system."""
    static, nonroot = distroless.static(cache, root), distroless.static(cache, root, nonroot=True)
    iptables = distroless.iptables(cache, root, conntrack=release.version < FIRST_WITHOUT_CONNTRACK)
    shell = distroless.debian(cache, root) / "bin/bash-static"
    module = minors.USUAL_MODULE
    runner = minors.tools(cache, "go-runner", module, minors.STRIPPED, GO_RUNNER) / "kube-log-runner"
    recipes: dict[str, Callable[[str], Content]] = {
        "kube-apiserver": lambda _: component(release.kubernetes / "kube-apiserver", runner, static),
        "kube-controller-manager": lambda _: component(release.kubernetes / "kube-controller-manager", runner, static),
        "kube-scheduler": lambda _: component(release.kubernetes / "kube-scheduler", runner, static),
        "kube-proxy": lambda _: proxy(release.version, release.kubernetes / "kube-proxy", runner, iptables),
        "etcd": lambda tag: etcd(tag, release.etcd, shell, static),
        "coredns/coredns": lambda tag: coredns(tag, release.coredns / "coredns", nonroot),
        "pause": lambda tag: pause(_compile_pause(cache, release.pause_source, tag)),
    }
    built = []
    for reference in release.images:
        name, _, tag = reference.removeprefix(images.SOURCE_REGISTRY).rpartition(":")
        if name not in recipes:
            raise LabError(f"kubeadm asks for {reference}, which the lab cannot make")
        built.append(images.image(cache, name, tag, recipes[name](tag)))
    if release.etcd_before:
        tag = run([release.etcd_before / "etcd", "--version"]).out.split()[2] + "-0"
        built.append(images.image(cache, "etcd", tag, etcd(tag, release.etcd_before, shell, static)))
    return built


def component(binary: Path, runner: Path, base: Base) -> Content:
    """kube-apiserver, kube-controller-manager or kube-scheduler.

    Recipes: kubernetes/kubernetes v1.29.4 to v1.38.0, build/server-image/Dockerfile and kube-apiserver/Dockerfile.
    Their base is go-runner: kubernetes/release, images/build/go-runner/Dockerfile at 0913ee785832.
    """
    capability = CAP_NET_BIND_SERVICE if binary.name == "kube-apiserver" else None
    files: dict[str, Entry] = {f"{BIN}/{binary.name}": File(binary, 0o755, capability), "go-runner": runner}
    if (loader := binary.with_name(LOADER.name)).exists():
        files[str(LOADER.relative_to("/"))] = loader
    return Content("/go-runner", files, base=base)


def proxy(version: Version, binary: Path, runner: Path, base: Base) -> Content:
    """kube-proxy. Its base has no entry point, and the Dockerfile sets one only since v1.36.

    Recipe: kubernetes/kubernetes v1.29.4 to v1.38.0, build/server-image/Dockerfile.
    """
    entry = "/go-runner" if version >= FIRST_PROXY_WITH_ENTRYPOINT else ""
    return Content(entry, {f"{BIN}/kube-proxy": binary, "go-runner": runner}, base=base)


def etcd(tag: str, binaries: Path, shell: Path, base: Base) -> Content:
    """etcd. Kubernetes built the older images itself, with a shell and without etcdutl.

    Recipes: kubernetes/kubernetes v1.29.4 to v1.34.3, cluster/images/etcd/Dockerfile and Makefile; etcd-io/etcd v3.6.8
    and v3.7.0, Dockerfile.
    """
    version = Version.parse(tag.partition("-")[0])
    files: dict[str, Entry] = {f"{BIN}/{name}": binaries / name for name in ("etcd", "etcdctl")}
    if version < FIRST_OWN_ETCD_IMAGE.get(version.minor, version):
        files |= {f"{path}-{version.number}": binary for path, binary in files.items()} | {"bin/sh": shell}
        return Content("", files, {"ExposedPorts": _ports("2379/tcp", "2380/tcp", "4001/tcp", "7001/tcp")}, base)
    files |= {f"{BIN}/etcdutl": binaries / "etcdutl", "var/etcd": Directory(), "var/lib/etcd": Directory()}
    config = {"Cmd": [f"/{BIN}/etcd"], "WorkingDir": "/var/lib/etcd/", "ExposedPorts": _ports("2379/tcp", "2380/tcp")}
    return Content("", files, config, base)


def coredns(tag: str, binary: Path, base: Base) -> Content:
    """CoreDNS. It is not root, and binds port 53 through a file capability.

    Recipe: coredns/coredns v1.11.1, v1.11.3, v1.12.0, v1.12.1, v1.14.6 and v1.15.0, Dockerfile.
    """
    version = Version.parse(tag)
    user = distroless.NONROOT if version >= Version(1, 15, 0) else "nonroot"
    config: dict[str, object] = {"User": f"{user}:{user}", "ExposedPorts": _ports("53/tcp", "53/udp")}
    if version >= Version(1, 12, 0):
        config["WorkingDir"] = "/"
    return Content("/coredns", {"coredns": File(binary, 0o755, CAP_NET_BIND_SERVICE)}, config, base)


def pause(binary: Path) -> Content:
    """The sandbox image, which has nothing but its binary.

    Recipe: kubernetes/kubernetes v1.29.4 to v1.38.0, build/pause/Dockerfile and Makefile.
    """
    return Content("/pause", {"pause": binary}, {"User": "65535:65535", "WorkingDir": "/"})


def _compile_pause(cache: Cache, file: Path, tag: str) -> Path:
    source = file.read_text()
    argv = ["gcc", "-static", "-Os", "-s", f"-DVERSION=v{tag}-lab", "-x", "c", "-"]

    def make(directory: Path) -> None:
        run([*argv, "-o", directory / "pause"], stdin=source)

    return cache.folder("pause", {"source": source, "flags": " ".join(argv)}, make) / "pause"


def _ports(*ports: str) -> dict[str, object]:
    return {port: {} for port in ports}
