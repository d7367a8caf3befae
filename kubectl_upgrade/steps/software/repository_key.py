"""The step that refreshes the signing key of a node's Kubernetes repository."""

from typing import Annotated

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.plan.types import Pattern
from kubectl_upgrade.steps.base import Action, Step, step
from kubectl_upgrade.steps.effects import Effects, Site, file
from kubectl_upgrade.steps.targets import NodeTarget


@step(
    "refresh the repository's signing key",
    work="rest",
    seconds=1,
    requires=None,
    undo="not needed: the node trusts the same key as before",
    non_disruptive=True,
)
class RefreshRepositoryKey(Step):
    """Download Release.key from the node's apt repository, and update the expiry date of the key that the node already
    trusts. If that date is near or has passed, the repositories of other minor versions are searched for a later one.
    Other keys in these files are ignored. The keyring is replaced only after apt has verified the repository with it.
    On nodes without apt, this step does nothing.
    """

    line: Annotated[str, Pattern(r"v1\.(0|[1-9][0-9]{0,3})", "a minor such as v1.35")]
    """the minor version whose repository is asked first, and is verified with the refreshed key"""

    def effects(self, site: Site) -> Effects:
        if site.packages == "apt":
            yield file("{/etc/apt,/usr/share/keyrings}/*.{gpg,asc,sources}", "the repository's keyring")

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (self.line,), 900)
