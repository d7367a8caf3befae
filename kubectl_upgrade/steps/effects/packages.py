"""The effects of downloading and installing packages, in each package family. `family` is its name, such as `apt`.

A docstring that names a script under node/ means that the function lists the effects of that script.
"""

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.effects import Effects, command, file, only

_INTERRUPTED = "after an interrupted installation"
_SOURCES = {
    "apt": "/etc/apt/sources.list{,.d/*}",
    "dnf": "/etc/{yum.repos.d,yum/repos.d,distro.repos.d}/*.repo",
    "zypper": "/etc/zypp/repos.d/*.repo",
}
_HOLD = command("apt-mark hold *", "restores the holds")


def download_kubernetes(family: str, version: Version) -> Effects:
    """node/lib/packages/fetch-packages.sh."""
    names = "{kubeadm,kubelet,kubectl}"
    if family == "binary":
        return (command(f"curl --output */{names}*", "to the run's directory"),)
    packages = f"{names}{'-' if family == 'dnf' else '='}{version.bare}-*"
    return _download(family, packages, f"install --download-only {packages}")


def download_updates(family: str) -> Effects:
    """node/actions/fetch-updates.sh."""
    for manager in _managers(family):
        yield from _download(manager, "*", "upgrade --download-only")
        yield from _trust_new_keys(manager)


def download_containerd(family: str) -> Effects:
    """node/lib/containerd/containerd-package.sh."""
    for manager in _managers(family):
        yield from _download(manager, "containerd*", "download containerd*")
        yield from _trust_new_keys(manager)


def _download(family: str, packages: str, apt_get: str) -> Effects:
    option = "--downloadonly" if family == "dnf" else "--download-only"
    yield command(f"apt-get {apt_get}" if family == "apt" else f"{family} install {option} {packages}")
    yield from _recover(family)
    yield from _refresh_keys(family)


def _trust_new_keys(family: str) -> Effects:
    if family == "zypper":
        yield command("zypper --gpg-auto-import-keys refresh", "imports the keys of your repositories")


def late_download(family: str) -> Effects:
    """A step that needs a package fetches it, if fetch-packages has not."""
    if family == "apt":
        yield from only("if the packages were not downloaded in advance", command("apt-get update"))


def install(family: str, names: str, version: str = "*") -> Effects:
    """Install packages, and restore their holds."""
    if family == "binary":
        yield file(f"*/{names}{{,-*}}", "where it is installed")
        return
    if family == "apt":
        yield command(f"apt-get install {names}={version}", "and dependencies")
        yield _HOLD
        yield from late_download(family)
    else:
        yield command(f"{family} install */{names}-{version}.rpm [*/{{cri-tools,kubernetes-cni}}-*.rpm]")
        yield from _keep_rpm_settings(family, "/etc/sysconfig/kubelet")
        yield from _refresh_keys(family)
    yield from _recover(family)


def install_kubeadm(family: str, version: Version) -> Effects:
    """node/lib/packages/install-packages.sh: install_kubeadm."""
    if family != "binary":
        yield file(_SOURCES[family], f"Kubernetes' URL, to {version.line}")
    if family in {"dnf", "zypper"}:
        yield command("dnf makecache" if family == "dnf" else "zypper refresh *", "for that repository")
    yield from install(family, "kubeadm", f"{version.bare}-*")
    yield from _keep_unit(family)


def install_kubelet(family: str, version: Version) -> Effects:
    """node/lib/packages/install-packages.sh: install_kubelet."""
    yield from install(family, "{kubelet,kubectl}", f"{version.bare}-*")
    if family != "binary":
        yield file("/usr/bin/kubelet", "keeps the running file in place")
    yield from _keep_unit(family)


def reinstall_kubelet(family: str) -> Effects:
    """node/lib/packages/kubelet-revert.sh."""
    if family == "apt":
        return (command("apt-get install */kubelet_*.deb"), _HOLD)
    return install(family, "kubelet")


def install_updates(family: str) -> Effects:
    """node/actions/install-updates.sh."""
    for manager in _managers(family):
        if manager == "apt":
            yield command("apt-get upgrade --no-download")
            yield from only(_INTERRUPTED, command("dpkg --unpack *.deb"))
        else:
            yield command(f"{manager} install *.rpm")
            yield from _keep_rpm_settings(manager, "/etc/*")
        yield from _recover(manager)


def install_containerd(family: str) -> Effects:
    """node/lib/containerd/containerd-package.sh."""
    for manager in _managers(family):
        if manager == "apt":
            yield command("apt-get install */containerd*.deb")
            yield _HOLD
        else:
            yield command(f"{manager} install */containerd*.rpm")
            yield from _keep_rpm_settings(manager, "/etc/containerd/*")
        yield from _recover(manager)


def _managers(family: str) -> tuple[str, ...]:
    """A node with plain binaries of Kubernetes may have any package manager."""
    return tuple(_SOURCES) if family == "binary" else (family,)


def _recover(family: str) -> Effects:
    if family == "apt":
        return only(_INTERRUPTED, command("dpkg --set-selections"), command("dpkg --configure *"))
    return only(_INTERRUPTED, command("rpm -e --nodeps *", "the older of two versions"))


def _refresh_keys(family: str) -> Effects:
    if family != "apt":
        imports = (command("rpmkeys --import *"), command("rpm -e gpg-pubkey-*", "its expired copy"))
        yield from only("if rpm lacks the repository's signing key, or has an older copy", *imports)


def _keep_rpm_settings(family: str, configuration: str) -> Effects:
    if family == "dnf":
        yield file("/etc/dnf/{plugins/versionlock.list,versionlock.toml}", "moves a version lock")
    kept = file(f"{configuration}{{,.rpmnew,.rpmsave}}", "restores yours")
    yield from only("if a package replaces a file that you have edited", kept)


def _keep_unit(family: str) -> Effects:
    if family != "binary":
        mode = file("*/systemd/system/kubelet.service*", "restores its mode")
        yield from only("if a package changes the kubelet's unit", command("systemctl daemon-reload"), mode)
