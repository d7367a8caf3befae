"""The packages of pkgs.k8s.io: their files, dependencies and scripts. `debs.py` and `rpms.py` build them.

Recipes: kubernetes/release, cmd/krel/templates/latest. The files are metadata.yaml at ce9afc7dc131, kubeadm.spec at
d869537e82d5, kubelet.spec at b0a1271ad8b5 and 1a27a0948b7b, and the other specs at 5597a9d014b7. A release is packaged
with the templates of its day, so the versions below are those of the lab's releases.
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from tests.lab.cache import Cache
from tests.lab.minors import Release
from tests.lab.versions import Version

type Format = Literal["deb", "rpm"]

FILES = Path(__file__).parents[1] / "files/deb"
UNITS = "usr/lib/systemd/system"
# Kubernetes' minor → the version of the CNI plugins in its build/dependencies.yaml
CNI = {
    28: "1.2.0",
    29: "1.3.0",
    30: "1.4.0",
    31: "1.5.1",
    32: "1.6.0",
    33: "1.6.2",
    34: "1.7.1",
    35: "1.8.0",
    36: "1.9.1",
}
FIRST_INDEPENDENT_KUBEADM = Version(1, 30, 0)
# kubernetes/release#3722, August 2024
FIRST_WITHOUT_SOCAT = Version(1, 31, 0)
# kubernetes/release#4106, September 2025
FIRST_WITHOUT_CONNTRACK = Version(1, 34, 0)
# What %systemd_post, %systemd_preun and %systemd_postun do. None of them starts or restarts the kubelet.
# Recipes: debbuild/debbuild-macros, systemd/mergedusr/macros.systemd at 5aa24ab2189c; systemd/systemd,
# src/rpm/macros.systemd.in at 132ed7b83610.
_PRESET = "systemctl preset kubelet.service >/dev/null 2>&1 || true"
_DISABLE = "systemctl --no-reload disable --now kubelet.service >/dev/null 2>&1 || true"
KUBELET_SCRIPTS = {
    "deb": {
        "postinst": f'[ "$1" != configure ] || {_PRESET}',
        "prerm": f'[ "$1" != remove ] || {_DISABLE}',
        "postrm": "systemctl daemon-reload >/dev/null 2>&1 || true",
    },
    "rpm": {"post": f'[ "$1" != 1 ] || {_PRESET}', "preun": f'[ "$1" != 0 ] || {_DISABLE}'},
}


@dataclass(frozen=True)
class Package:
    """A package in one format."""

    name: str
    version: str
    files: Mapping[str, Path | str]
    """binaries, and the text of other files"""
    requires: Mapping[str, str] = field(default_factory=dict)
    """names of packages, with their minimum version if there is one"""
    directories: tuple[str, ...] = ()
    configuration: tuple[str, ...] = ()
    """the files whose edits an upgrade keeps"""
    scripts: Mapping[str, str] = field(default_factory=dict)

    def inputs(self, cache: Cache) -> str:
        """Everything from which the package is built, for the key of the cache."""
        files = {path: cache.name(file) if isinstance(file, Path) else file for path, file in self.files.items()}
        return repr(vars(self) | {"files": files})

    def install(self, tree: Path) -> None:
        """Create the package's files and directories below a directory."""
        for directory in self.directories:
            (tree / directory).mkdir(parents=True, exist_ok=True)
        for path, file in self.files.items():
            (tree / path).parent.mkdir(parents=True, exist_ok=True)
            if isinstance(file, Path):
                os.link(file, tree / path)
            else:
                (tree / path).write_text(file)


def of(release: Release, root: Path, form: Format) -> list[Package]:
    """The packages of a release and their dependencies. The CNI plugins come from the root file system `root`."""
    kubectl = Package("kubectl", release.version.number, {"usr/bin/kubectl": release.kubernetes / "kubectl"})
    packages = [_kubeadm(release, form), kubectl, _kubelet(release, form), _cni(release.version, root, form)]
    if release.crictl:
        packages.append(Package("cri-tools", f"1.{release.version.minor}.0", {"usr/bin/crictl": release.crictl}))
    return packages


def _kubeadm(release: Release, form: Format) -> Package:
    requires = {"cri-tools": "1.30.0"} if release.crictl else {}
    if release.version < FIRST_INDEPENDENT_KUBEADM:
        requires = {"kubelet": "1.19.0", "kubectl": "1.19.0", "kubernetes-cni": "1.2.0", "cri-tools": "1.28.0"}
    drop_in = (FILES / "10-kubeadm.conf").read_text().replace(_environment_file("deb"), _environment_file(form))
    directory = f"{UNITS}/kubelet.service.d"
    files: dict[str, Path | str] = {"usr/bin/kubeadm": release.kubernetes / "kubeadm"}
    files[f"{directory}/10-kubeadm.conf"] = drop_in
    return Package("kubeadm", release.version.number, files, requires, (directory,))


def _kubelet(release: Release, form: Format) -> Package:
    deb = form == "deb"
    tools = ["util-linux", "mount"] if deb else ["util-linux"]
    if release.version < FIRST_WITHOUT_CONNTRACK:
        tools += ["conntrack", "ethtool", "iproute2" if deb else "iproute"]
    if release.version < FIRST_WITHOUT_SOCAT:
        tools += ["socat", "ebtables"]
    files: dict[str, Path | str] = {
        "usr/bin/kubelet": release.kubernetes / "kubelet",
        f"{UNITS}/kubelet.service": (FILES / "kubelet.service").read_text(),
        _environment_file(form): "KUBELET_EXTRA_ARGS=\n",
    }
    if deb:
        files |= {"var/lib/kubelet/.kubelet-keep": "", "etc/kubernetes/manifests/.kubelet-keep": ""}
    return Package(
        "kubelet",
        release.version.number,
        files,
        requires={"iptables": "1.4.21", "kubernetes-cni": "1.2.0", **dict.fromkeys(tools, "")},
        directories=("var/lib/kubelet", "etc/kubernetes", "etc/kubernetes/manifests"),
        configuration=(_environment_file(form),),
        scripts=KUBELET_SCRIPTS[form],
    )


def _cni(version: Version, root: Path, form: Format) -> Package:
    plugins = sorted((root / "usr/lib/cni").iterdir())
    files: dict[str, Path | str] = {f"opt/cni/bin/{plugin.name}": plugin for plugin in plugins}
    if form == "deb":
        files["etc/cni/net.d/.kubernetes-cni-keep"] = ""
    directories = ("opt/cni", "opt/cni/bin", "etc/cni", "etc/cni/net.d")
    return Package("kubernetes-cni", CNI[min(version.minor, max(CNI))], files, directories=directories)


def _environment_file(form: Format) -> str:
    return "etc/default/kubelet" if form == "deb" else "etc/sysconfig/kubelet"
