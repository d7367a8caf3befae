"""Files that run on nodes: facts, actions, and the shell code that they share."""

from __future__ import annotations

from importlib.resources import files

_HERE = files(__name__)
_SOURCES = ("apt-repository", "rpm-repository", "package-family")
_PLAIN = ("programs", "binary-location", "binary-place", "binary-facts")
_API = ("certificates-folder", "kubeconfig", "own-apiserver")
_KUBEADM = ("programs", "kubeadm-configuration", "render-manifests")
# files of lib/ that a fact needs: it is sent to the node as one script, and these come first
_LIBRARIES = {
    "etcd": ("certificates-folder", "etcd-member"),
    "certificates": ("certificates-folder", "kubeconfig"),
    "identity": ("certificates-folder", "kubeconfig"),
    "kubelet-config-access": ("kubeconfig",),
    "apiserver": ("kubeconfig", "own-apiserver"),
    "deprecated-apis": ("kubeconfig", "own-apiserver"),
    "packages": (*_SOURCES, *_PLAIN),
    "kubeadm": ("programs",),
    "kubelet": ("kubelet-health",),
    "components": ("certificates-folder", "kubelet-health", "kubelet-pods"),
    "run": ("unit-state",),
    "endpoint": ("certificates-folder", "endpoint", "virtual-ip"),
    "configured-paths": ("static-pod", "certificates-folder", "endpoint"),
    "kubelet-settings": ("container-runtime", "programs", "render-kubelet"),
    "system": ("container-runtime", "programs", "swap-allowed", "file-locks"),
    "reboot": ("container-runtime", "swap-allowed", "kernels", "reboot-needed"),
    "images": ("container-runtime", "registry"),
    "flags": ("kubelet-flags",),
    "changed-files": ("package-family",),
    "updates": (*_SOURCES, "container-runtime", "updates", "apt-updates", "rpm-updates"),
    "offers": (*_SOURCES, "repository-switch", "rpm-offers", *_PLAIN),
    "rendered": (*_API, *_KUBEADM),
    "kubeadm-objects": (*_API, *_KUBEADM, "saved-objects", "kubeadm-objects"),
}


def fact(name: str) -> str:
    """The whole script that observes one fact (`etcd`). FileNotFoundError when there is no such fact."""
    functions = [_HERE.joinpath("lib", f"{library}.sh").read_text() for library in _LIBRARIES.get(name, ())]
    return "".join((*functions, _HERE.joinpath("facts", f"{name}.sh").read_text()))


def bundle() -> dict[str, bytes]:
    """The files that are installed on a node, by path inside the bundle: helper.sh, actions/*.sh, lib/*.sh."""
    found = {"helper.sh": _HERE.joinpath("helper.sh").read_bytes()}
    for folder in ("actions", "lib"):
        for file in _HERE.joinpath(folder).iterdir():
            found[f"{folder}/{file.name}"] = file.read_bytes()
    return dict(sorted(found.items()))


def lasting_bundle() -> dict[str, bytes]:
    """The bundle that an administrator installs for good. It has the facts, too: nothing is piped to a shell there."""
    names = (file.name.removesuffix(".sh") for file in _HERE.joinpath("facts").iterdir())
    facts = {f"facts/{name}.sh": fact(name).encode() for name in names}
    return dict(sorted({**bundle(), **facts, "probe.sh": _HERE.joinpath("probe.sh").read_bytes()}.items()))
