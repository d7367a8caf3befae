"""Checks of the packages that are installed on the nodes, and of their package managers."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from fnmatch import fnmatchcase

from kubectl_upgrade.checks.base import (
    Check,
    CheckContext,
    Finding,
    Level,
    answering_nodes,
    finding_on,
    merge_nodes,
    systems,
)
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.containerd import containerd_version
from kubectl_upgrade.model.host.packaged_units import KEEP_EDITED_UNIT, Service, edited_units, files_of, lost_edit
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.host.system import Host, System
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown
from kubectl_upgrade.package_families import BINARY, FAMILIES
from kubectl_upgrade.text.formatting import some_of


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("host", "packages", "system"), mandatory=True)
@merge_nodes
def os_supported(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """On every node, Kubernetes is installed from packages or as plain binaries that a plan can replace.

    Without this check, a node with an unsupported distribution would only be noticed when it is about to be upgraded.
    The control planes have been upgraded by then, and the node's kubelet can only be replaced manually.
    """
    for node, host in answering_nodes(facts):
        if problem := _problem(host):
            message, fix = problem
            yield Finding(Level.BLOCKER, message, node.name, fix)


def _problem(host: HostFacts) -> tuple[str, str] | None:
    """The message and fix of a finding; None if the node is supported."""
    packages = host.packages
    if not isinstance(packages, Packages):
        return f"could not read the installed packages: {packages.reason}", "fix that, then plan again"
    if packages.family in FAMILIES:
        return (packages.trouble, "fix that, then plan again") if packages.trouble else None
    os = f"{host.host.os_id} {host.host.os_version}" if isinstance(host.host, Host) else "unknown"
    if packages.family == "sysext":
        message = f"the kubelet comes from a systemd-sysext image ({os}), which a plan cannot replace"
        return message, "upgrade this cluster manually, or install the binaries as plain files in /opt/bin on this node"
    if packages.family == "unknown" and isinstance(host.system, System) and host.system.dpkg:
        message = f"the kubelet is not installed, either as a package or as a plain binary (operating system: {os})"
        return message, "install the packages for the node's running versions, as in the Kubernetes installation guide"
    message = f"the package manager of this operating system ({os}) is not supported"
    return message, f"supported: {', '.join(FAMILIES)}; a cluster with this node must be upgraded manually"


# how system.sh marks an rpm that is installed twice
_TWICE = "installed-twice"
_DPKG = "run `dpkg --audit` for details; repair it with `dpkg --configure -a`, then `apt-get -f install`"
_RPM = "`rpm -q kubeadm kubelet kubectl` lists both versions; use `rpm -e` to remove the one whose files are missing"


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("nodes",), on_nodes=("host", "packages", "system"))
def packages_sound(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """No node has broken or partially installed packages.

    After an interrupted installation of any package, even months ago, apt refuses to install the next one, so kubeadm
    would be upgraded but the kubelet would not. With rpm, a package may end up installed twice, and either version may
    be the one that runs.
    """
    for node, system in _packaged(facts):
        if not system.broken:
            continue
        broken = some_of(system.broken, 5)
        if system.locks:
            # packages also look broken while another process installs them
            message = f"packages are being installed right now, or an installation was interrupted: {broken}"
            yield Finding(
                Level.WARN, message, node.name, "plan again when the check package-lock no longer reports a lock"
            )
        else:
            message = f"a package installation was interrupted: {broken}"
            twice = any(package.endswith(_TWICE) for package in system.broken)
            yield Finding(Level.BLOCKER, message, node.name, _RPM if twice else _DPKG)


def _packaged(facts: Facts) -> Iterator[tuple[NodeObject, System]]:
    """Nodes that have Kubernetes as packages, and not as plain files."""
    for node, host, system in systems(facts):
        if not (isinstance(host.packages, Packages) and host.packages.family == BINARY.name):
            yield node, system


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("nodes",), on_nodes=("host", "changed_files"))
def changed_files(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The new packages do not overwrite any locally modified file.

    If kubelet flags were added to /usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf, for example, the new
    kubeadm package overwrites that file, and the kubelet starts without these flags
    (https://github.com/kubernetes/kubernetes/issues/51462). The same happens in a rollback, and to containerd.service
    with `--containerd`. `apply` checks each node again before it installs these packages, including the workers that
    `plan` has not probed. A waiver covers only the files and nodes that the plan lists.
    """
    replaces_kubernetes = context.rollback or not context.same_version
    alike = defaultdict[tuple[Service, tuple[str, ...]], list[str]](list)
    for node, host in answering_nodes(facts):
        if isinstance(host.changed_files, Unknown):
            if host.changed_files != NOT_ASKED and node.name not in context.left_out:
                why = (
                    "could not check whether files of the Kubernetes packages were modified: "
                    f"{host.changed_files.reason}"
                )
                yield Finding(
                    Level.WARN, why, node.name, "run `dpkg --verify` or `rpm -V` for kubeadm and kubelet on the node"
                )
            continue
        if replaces_kubernetes and (files := files_of(host.changed_files, "kubelet")):
            alike["kubelet", files].append(node.name)
        if containerd_version(node.runtime) and (files := files_of(host.changed_files, "containerd")):
            alike["containerd", files].append(node.name)
    for (service, files), names in alike.items():
        yield from _overwritten(service, files, names)


def _overwritten(service: Service, files: tuple[str, ...], nodes: list[str]) -> Iterator[Finding]:
    packages, process = ("Kubernetes", "the kubelet") if service == "kubelet" else (service, service)
    message = f"files of the {packages} packages were modified, and the new packages will overwrite them"
    if units := edited_units(files, service):
        finding = finding_on(
            nodes,
            Level.BLOCKER,
            f"{message}: {process} would start without the changes in {some_of(units)}",
            f"move the changes to your own drop-in in /etc/systemd/system/{service}.service.d, then waive this "
            f"check; or {KEEP_EDITED_UNIT}",
        )
        yield replace(finding, losses=tuple(lost_edit(node, file) for node in nodes for file in units))
    if others := [file for file in files if file not in units]:
        yield finding_on(
            nodes, Level.WARN, f"{message}: {some_of(others)}", "back up the changes that you want to keep"
        )


# how long actions wait for a lock (node/lib/packages/packages.sh)
_WAIT_SECONDS = 300


@Check(levels=(Level.WARN, Level.INFO), reads=("nodes",), on_nodes=("host", "packages", "system"))
def package_lock(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """No other process holds the package manager's lock on a node.

    unattended-upgrades locks apt whenever it runs, and a package script that is waiting for input on a closed terminal
    can hold the lock for days. Steps wait five minutes for the lock, and then stop the upgrade.
    """
    for node, system in _packaged(facts):
        if not system.locks:
            continue
        lock = max(system.locks, key=lambda held: held.seconds)
        who = f"{lock.program} (pid {lock.pid}) holds {lock.file}"
        if lock.seconds > _WAIT_SECONDS:
            message = f"{who} and has been running for {lock.seconds // 60} min, so no package can be installed"
            fix = (
                "wait for it to finish; if it hangs, find out what it is waiting for (pstree, its terminal) and stop it"
            )
            yield Finding(Level.WARN, message, node.name, fix)
        else:
            message = f"{who}; steps wait up to {_WAIT_SECONDS // 60} min for the lock"
            yield Finding(Level.INFO, message, node.name)


@Check(levels=(Level.WARN, Level.INFO), reads=("nodes",), on_nodes=("host", "packages"))
def package_holds(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Holds on the Kubernetes packages need no action: the plan upgrades the packages, and restores the holds.

    The Kubernetes installation guide holds or excludes the Kubernetes packages. If you upgrade them manually and forget
    to restore the hold, the next `apt upgrade` replaces the kubelet. A plan upgrades held packages and restores their
    holds afterwards. It does not edit version pins in apt's preferences, so this check warns about those that the
    target does not match.
    """
    if context.same_version:
        return
    yield from _outdated_pins(facts, context)
    where = defaultdict[str, list[str]](list)
    asked = 0
    for node, host in answering_nodes(facts):
        if not isinstance(host.packages, Packages):
            continue  # os-supported reports it
        asked += 1
        for package in host.packages.held:
            where[package].append(node.name)
    alike = defaultdict[str, list[str]](list)
    for package, names in sorted(where.items()):
        alike[_on_which_nodes(names, asked)].append(package)
    if alike:
        parts = (f"on {places}: {', '.join(packages)}" for places, packages in alike.items())
        yield Finding(
            Level.INFO, f"held {'; '.join(parts)}; the packages are upgraded despite the hold, which is then restored"
        )


@merge_nodes
def _outdated_pins(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    for node, host in answering_nodes(facts):
        if not isinstance(host.packages, Packages):
            continue
        for file, pattern in host.packages.pins:
            if not fnmatchcase(context.target.bare, pattern.partition("-")[0]):
                message = (
                    f"{file} pins the Kubernetes packages to {pattern}; the plan installs {context.target} and leaves "
                    "the pin unchanged, so a later `apt upgrade` may replace that version, even with an older one"
                )
                fix = (
                    f"afterwards, change the pin to {context.target.bare}-*, also in the playbook that writes this file"
                )
                yield Finding(Level.WARN, message, node.name, fix)


def _on_which_nodes(names: list[str], asked: int) -> str:
    if len(names) == asked:
        return "every node"
    return names[0] if len(names) == 1 else f"{len(names)} of {asked} nodes"
