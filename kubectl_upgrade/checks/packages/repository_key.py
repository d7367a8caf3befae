"""The check of the key that signs a node's Kubernetes repository."""

from collections.abc import Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, merge_nodes, systems
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.packages import Offers
from kubectl_upgrade.model.host.repository_key import RepositoryKey

_STEP = "the step refresh-repository-key"


@Check(levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("nodes",), on_nodes=("host", "system", "offers"))
@merge_nodes
def repository_key(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The key with which apt verifies the Kubernetes repository is valid, or can be refreshed.

    Kubernetes extends the expiry date of its signing key, but the copy on a node keeps the old date. Once that date has
    passed, apt rejects the repository with EXPKEYSIG (https://github.com/kubernetes/release/issues/3818). This check
    compares the node's copy with the repository's Release.key, and warns 60 days before it expires. Minor versions past
    their end of life keep the old date too, so later ones are also searched. A plan refreshes a key whose fingerprint
    is unchanged. It never installs a different key, because only you can verify one.
    """
    installs = not context.same_version or bool(context.updates)
    for node, host, system in systems(facts):
        if isinstance(host.offers, Offers) and (key := host.offers.key):
            refused = key.line in host.offers.refused
            for level, message, fix in _problems(key, system.clock, refused=refused, installs=installs):
                yield Finding(level, message, node.name, fix)


def _problems(key: RepositoryKey, now: float, *, refused: bool, installs: bool) -> Iterator[tuple[Level, str, str]]:
    """Level, message and fix. `refused`: apt does not accept the repository, even with the refreshed key. `installs`:
    the plan downloads packages.
    """
    expiry = f"the repository's signing key in {key.keyring} {key.current.expiry(now)}"
    if key.mismatch and (refused or key.expires_soon(now)):
        fix = (
            "verify the new fingerprint with the repository's publisher through another channel, such as its "
            "announcement of the change (`gpg --show-keys Release.key` prints it). If it matches, add the key to "
            f"{key.keyring}, then plan again"
        )
        yield (
            Level.BLOCKER if installs else Level.WARN,
            f"{key.mismatch}, which {key.current.expiry(now)}",
            fix,
        )
    elif key.refreshed != key.current:
        line = key.renewed_line or key.line
        message = f"{expiry}; the same key in the {line} repository {key.refreshed.expiry(now)}"
        level = Level.WARN if key.expires_soon(now) or not installs else Level.INFO
        yield level, message, f"{_STEP} refreshes it" if installs else "the next upgrade refreshes it"
    elif key.expires_soon(now):
        why = "no minor version's Release.key has a later expiry date"
        if not key.published:
            why = f"Release.key of the {key.line} repository could not be downloaded"
        fix = key.how_to_renew
        yield (
            Level.WARN,
            f"{expiry}, and {why}",
            f"{fix}; {_STEP} tries again" if installs else fix,
        )
