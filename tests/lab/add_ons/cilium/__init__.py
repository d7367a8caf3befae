"""Cilium's agent and operator, built from its Go module and installed from the chart in that module."""

import json
from pathlib import Path

import yaml

from tests.lab import conda_forge, images, minors, rootfs
from tests.lab.add_ons.images import source
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.images import Content, Directory, Entry, File, Image, Link
from tests.lab.recipes import distroless
from tests.lab.versions import Version

DIRECTORY = Path(__file__).parent
MODULE = "github.com/cilium/cilium"
VERSION = minors.source_version_in(DIRECTORY / "go.mod", MODULE)
HELM = "kubernetes-helm=4.2.0"
CLANG = "usr/lib/llvm-19/bin/clang"
# what the agent and the chart's scripts use of the real image's Ubuntu
COMMANDS = ("basename", "bash", "cat", "cp", "find", "grep", "ip", "mkdir", "mount", "mv", "nsenter", "rm")
SCRIPTS = (
    "images/cilium/init-container.sh",
    "plugins/cilium-cni/install-plugin.sh",
    "plugins/cilium-cni/cni-uninstall.sh",
)
# path in the image → the name that Go gives the binary
BINARIES = {
    "usr/bin/cilium-agent": "daemon",
    "usr/bin/cilium-dbg": "cilium-dbg",
    "usr/bin/cilium-health-responder": "responder",
    "usr/bin/cilium-sysctlfix": "sysctlfix",
    "opt/cni/bin/cilium-cni": "cilium-cni",
}
VALUES = {
    # The default pool, 10.0.0.0/8, contains the addresses of the nodes.
    "ipam": {"mode": "kubernetes"},
    # Without socket load balancing, no program is attached to a cgroup.
    "kubeProxyReplacement": False,
    "socketLB": {"enabled": False},
    "cgroup": {"autoMount": {"enabled": False}},
    # Envoy is not a Go program.
    "envoy": {"enabled": False},
    "l7Proxy": False,
    "hubble": {"enabled": False},
}


def build(cache: Cache, debian: Path) -> list[Image]:
    """Build both images. The recipes are in the directory images/ of the module."""
    linker = f"{minors.STRIPPED} -X '{MODULE}/pkg/version.ciliumVersion={VERSION[1:]} 00000000 {minors.BUILT_AT}'"
    built = minors.tools(cache, f"cilium-{VERSION}", DIRECTORY, linker, tags="ipam_provider_operator")
    root, upstream = rootfs.extend(cache, debian, ("clang-19", "bpftool"), ""), source(MODULE, VERSION)
    datapath = (file for file in upstream.glob("bpf/**/*.[ch]") if not file.is_relative_to(upstream / "bpf/tests"))
    agent: dict[str, Entry] = {
        **images.with_libraries(root, (CLANG, "usr/sbin/bpftool", "usr/bin/env", *(f"bin/{c}" for c in COMMANDS))),
        **{path: built / name for path, name in BINARIES.items()},
        **{Path(script).name: File((upstream / script).read_bytes(), 0o755) for script in SCRIPTS},
        **{f"var/lib/cilium/{file.relative_to(upstream)}": File(file.read_bytes()) for file in datapath},
        "usr/local/bin/clang": Link(f"/{CLANG}"),
        "cni/loopback": root / "usr/lib/cni/loopback",
        "home/cilium": Directory(),
    }
    operator: dict[str, Entry] = {"usr/bin/cilium-operator-generic": built / "operator"}
    iptables = distroless.iptables(cache, debian, conntrack=False)
    contents = {
        "cilium/cilium": Content("", agent, {"WorkingDir": "/home/cilium"}, iptables),
        "cilium/operator-generic": Content("", operator, {}, distroless.static(cache, debian, nonroot=True)),
    }
    return [images.image(cache, name, VERSION, content) for name, content in contents.items()]


def manifest(cache: Cache, kubernetes: Version) -> str:
    """Render the chart."""
    helm = conda_forge.binaries(cache, "helm", [HELM], ["helm"]) / "helm"
    chart = source(MODULE, VERSION) / "install/kubernetes/cilium"
    flags = ("--namespace=kube-system", f"--kube-version={kubernetes}", "--values=-")
    rendered = run([helm, "template", "cilium", chart, *flags], stdin=json.dumps(VALUES)).out
    objects = [one for one in yaml.safe_load_all(rendered) if one]
    (pod,) = (one["spec"]["template"]["spec"] for one in objects if one["kind"] == "DaemonSet")
    for container in (*pod["initContainers"], *pod["containers"]):
        added = container["securityContext"].get("capabilities", {}).get("add", [])
        if "SYS_RESOURCE" in added:  # the nodes do not have it
            added.remove("SYS_RESOURCE")
        for mount in container["volumeMounts"]:
            if mount["name"] == "host-proc-sys-kernel":  # these settings would apply to the whole machine
                mount["readOnly"] = True
    return yaml.safe_dump_all(objects)
