"""What it changes to download and install packages, in each package family. `family` is its name, such as `apt`."""

from __future__ import annotations

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.effects import Effects, command, file, only

_INTERRUPTED = "after an interrupted installation"
_SOURCES = {
    "apt": "/etc/apt/sources.list{,.d/*}",
    "dnf": "/etc/{yum.repos.d,yum/repos.d,distro.repos.d}/*.repo",
    "zypper": "/etc/zypp/repos.d/*.repo",
}
_TO_OWN_DIRECTORY = "to the run's directory"


def download(family: str, names: str, version: str = "*") -> Effects:
    """Download packages to the run's directory."""
    if family == "binary":
        yield command(f"curl --output */{names}*", _TO_OWN_DIRECTORY)
        return
    commands = {
        "apt": f"apt-get install --download-only {names}={version}",
        "dnf": f"dnf install {names}-{version}",
        "zypper": f"zypper install --download-only {names}={version}",
    }
    yield command(commands[family], "only downloads" if family == "dnf" else "")
    yield from _recover(family)
    yield from _refresh_keys(family)


def install(family: str, names: str, version: str = "*", note: str = "") -> Effects:
    """Install packages, and restore their holds."""
    if family == "binary":
        yield file(f"*/{names}{{,-*}}", "where it is installed")
        return
    if family == "apt":
        yield command(f"apt-get install {names}={version}", note)
        yield command(f"apt-mark hold {names}", "if it was held")
        yield from only("if the packages were not downloaded in advance", command("apt-get update"))
    else:
        yield command(f"{family} install */{names}-{version}.rpm [*/{{cri-tools,kubernetes-cni}}-*.rpm]", note)
        yield from _keep_rpm_settings(family, "/etc/sysconfig/kubelet")
        yield from _refresh_keys(family)
    yield from _recover(family)


def install_kubeadm(family: str, version: Version) -> Effects:
    """node/lib/install-packages.sh: install_kubeadm."""
    if family != "binary":
        yield file(_SOURCES[family], f"Kubernetes' URL, to {version.line}")
    if family in {"dnf", "zypper"}:
        yield command("dnf makecache" if family == "dnf" else "zypper refresh *", "for that repository")
    yield from install(family, "kubeadm", f"{version.bare}-*")
    yield from _keep_unit(family)


def install_kubelet(family: str, version: Version) -> Effects:
    """node/lib/install-packages.sh: install_kubelet."""
    yield from install(family, "{kubelet,kubectl}", f"{version.bare}-*")
    if family != "binary":
        yield file("/usr/bin/kubelet", "stays the running file")
    yield from _keep_unit(family)


def reinstall_kubelet(family: str) -> Effects:
    """node/lib/kubelet-revert.sh."""
    if family == "apt":
        return (command("apt-get install */kubelet_*.deb"), command("apt-mark hold {kubeadm,kubelet,kubectl}"))
    return install(family, "kubelet")


def download_for_system(family: str, names: str) -> Effects:
    """Download packages of the operating system. A node with plain binaries may have any package manager."""
    for manager in _managers(family):
        yield from download(manager, names)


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
    """node/lib/containerd-package.sh."""
    for manager in _managers(family):
        if manager == "apt":
            yield command("apt-get install */containerd*.deb")
            yield command("apt-mark hold containerd*", "if it was held")
        else:
            yield command(f"{manager} install */containerd*.rpm")
            yield from _keep_rpm_settings(manager, "/etc/containerd/*")
        yield from _recover(manager)


def _managers(family: str) -> tuple[str, ...]:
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
