"""The check of a plan that updates the operating system."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes, finding_on
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.packages import Update, Updates
from kubectl_upgrade.text.formatting import several

# the kernel (not each of its versions), container runtimes, libc and libssl, as the package managers name them
_KERNEL = r"linux-image-[a-z].*|kernel|kernel-core|kernel-default"
_NOTABLE = re.compile(
    rf"{_KERNEL}|containerd(\.io)?|cri-o|docker\.io|docker-ce|moby-engine|libc6|glibc|libssl[0-9].*|openssl-libs|"
    r"libopenssl[0-9_]+"
)
_OLD_DAYS = 7
_DAY = 86_400
_PREPARE = (
    "`kubectl upgrade-cp prepare PLAN` refreshes the package lists and downloads the updates without changing "
    "anything else"
)


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("nodes",),
    on_nodes=("host", "updates"),
    only_if=("updates",),
    mandatory=True,
)
def os_updates(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every node can install operating system updates.

    Reports how many updates there are, and lists the most important ones. The count comes from the package lists on
    each node; the step fetch-updates later queries the repositories. That step does not install an update that removes
    a package, changes Kubernetes, or changes the minor version of the container runtime. It also skips held packages,
    so a held kernel stays vulnerable, which apt does not report as an error.
    """
    alike = defaultdict[tuple[Level, str, str], list[str]](list)
    asked = 0
    for node, host in answering_nodes(facts):
        if isinstance(host.updates, Updates):
            asked += 1
            for finding in _findings(host.updates, context):
                alike[finding].append(node.name)
    for (level, message, fix), names in alike.items():
        everywhere = len(names) == asked > 1
        yield (
            finding_on((), level, f"on every node: {message}", fix)
            if everywhere
            else finding_on(names, level, message, fix)
        )


def _findings(updates: Updates, context: CheckContext) -> Iterator[tuple[Level, str, str]]:
    """Level, message and fix of each finding on a node."""
    if updates.manager == "none":
        message = "the operating system has no package manager to install updates with"
        yield Level.BLOCKER, message, "plan without --os-updates: this kind of system is updated as a whole image"
        return
    for why in updates.refused:
        how = "add --containerd VERSION" if why.startswith("containerd") else "update that package manually on the node"
        yield Level.BLOCKER, why, f"{how}, or hold it to keep its current version"
    if updates.release_locked:
        message = "Amazon Linux locks its repositories to the installed release, so dnf finds no updates"
        yield Level.WARN, message, "write the release that you want, or `latest`, to /etc/dnf/vars/releasever"
    if updates.listed_seconds is None:
        yield (
            Level.WARN,
            "the package lists have never been downloaded, so the available updates are not known yet",
            _PREPARE,
        )
        return
    if not updates.errata:
        message = "the repositories do not mark security updates (those of CentOS Stream never do)"
        yield Level.WARN, message, "use `--os-updates=all` to install all updates"
        return
    kind = "security update" if context.updates == "security" else "update"
    count = several(len(updates.updates), kind) if updates.updates else f"no {kind}s"
    days = updates.listed_seconds // _DAY
    since = f", according to package lists that are {days} days old" if days >= _OLD_DAYS else ""
    notable = _notable(updates.updates)
    among = f", including {', '.join(notable)}" if notable else ""
    yield Level.INFO, f"{count}{among}{since}", _PREPARE if since else ""
    for held in updates.held:
        what = "the kernel is not updated" if re.fullmatch(_KERNEL, held.package) else f"{held.old} stays installed"
        message = f"{held.package} {held.new} is kept back by a hold: {what}"
        yield Level.WARN, message, f"to install it, remove the hold (`{_UNHOLD[updates.manager]} {held.package}`)"


def _notable(updates: Sequence[Update]) -> list[str]:
    return [f"{update.package} {update.new}" for update in updates if _NOTABLE.fullmatch(update.package)]


_UNHOLD = {"apt": "apt-mark unhold", "dnf": "dnf versionlock delete", "zypper": "zypper removelock"}
