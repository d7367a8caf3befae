"""The images of the add-ons and of the workloads. Where a project builds on Alpine, the files come from Debian."""

import json
import tempfile
from pathlib import Path

from tests.lab import images, like_ubuntu, minors, registry, rootfs
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.images import Content, Entry, Image, Link
from tests.lab.namespaces import machine_network
from tests.lab.recipes import distroless

PROGRAMS = Path(__file__).parent / "programs"
FLANNEL_CNI = Path(__file__).parent / "flannel-cni"
FLANNEL = "github.com/flannel-io/flannel"
METRICS_SERVER = "sigs.k8s.io/metrics-server"
KUSTOMIZE_CONTROLLER = "github.com/fluxcd/kustomize-controller"
# Nodes pull from the lab's registry in place of these.
REGISTRIES = ("docker.io", "ghcr.io", "quay.io")
TAG = "lab"


def version(module: str) -> str:
    """The pinned version of an add-on."""
    return minors.source_version_in(PROGRAMS / "go.mod", module)


def build(cache: Cache, debian: Path, ubuntu: Path) -> list[Image]:
    """Build all images. `debian` and `ubuntu` are the nodes' root file systems; the second one has busybox."""
    metrics_server = _compile(cache, "metrics-server", f"{METRICS_SERVER}/cmd/metrics-server")
    kustomize_controller = _compile(cache, "kustomize-controller", KUSTOMIZE_CONTROLLER)
    plugin = minors.tools(cache, "flannel-cni", FLANNEL_CNI, minors.STRIPPED) / "flannel"
    static, iptables = distroless.static(cache, debian), distroless.iptables(cache, debian, conntrack=False)
    flannel = {
        "opt/bin/flanneld": _compile_flanneld(cache),
        "opt/bin/install-conf": _compile(cache, "install_conf", f"{FLANNEL}/cmd/install_conf"),
    }
    controller = "usr/local/bin/kustomize-controller"
    contents = {
        # the recipe is images/Dockerfile in flannel's module
        ("flannel-io/flannel", version(FLANNEL)): Content("/opt/bin/flanneld", flannel, base=iptables),
        ("flannel-io/flannel-cni-plugin", TAG): Content("", {"flannel": plugin, **_busybox(ubuntu)}),
        # the recipes of the next two are the Dockerfiles in their modules
        ("metrics-server/metrics-server", version(METRICS_SERVER)): Content(
            "/metrics-server", {"metrics-server": metrics_server}, {"User": "65534"}, static
        ),
        ("fluxcd/kustomize-controller", version(KUSTOMIZE_CONTROLLER)): Content(
            f"/{controller}", {controller: kustomize_controller}, {"User": "65534:65534"}, static
        ),
    }
    built = [images.image(cache, name, tag, content) for (name, tag), content in contents.items()]
    return [*built, busybox(cache, ubuntu)]


def busybox(cache: Cache, ubuntu: Path) -> Image:
    """The image of the workloads."""
    content = Content("", {"tmp": images.Directory(0o1777), **_busybox(ubuntu)}, {"Cmd": ["sh"]})
    return images.image(cache, "library/busybox", TAG, content)


def push_busybox(cache: Cache) -> str:
    """Offer the image of the workloads to a cluster of any layout. Returns its name for a pod."""
    registry.push(busybox(cache, like_ubuntu.with_packages(cache, rootfs.build(cache))))
    return f"{images.SOURCE_REGISTRY}library/busybox:{TAG}"


@machine_network()
def source(module: str, tag: str) -> Path:
    """Download a module, and return its directory."""
    return Path(json.loads(run(["go", "mod", "download", "-json", f"{module}@{tag}"], cwd=PROGRAMS).out)["Dir"])


def _compile(cache: Cache, name: str, program: Path | str) -> Path:
    return minors.tools(cache, name, PROGRAMS, minors.STRIPPED, program) / name


def _compile_flanneld(cache: Cache) -> Path:
    """Without the UDP backend. It needs cgo, with which Go would compile all libraries a second time."""
    main = (source(FLANNEL, version(FLANNEL)) / "main.go").read_text()
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "flanneld.go")
        file.write_text(main.replace(f'_ "{FLANNEL}/pkg/backend/udp"', ""))
        return _compile(cache, "flanneld", file)


def _busybox(root: Path) -> dict[str, Entry]:
    binary = root / "bin/busybox"
    return {**{f"bin/{name}": Link("busybox") for name in run([binary, "--list"]).out.split()}, "bin/busybox": binary}
