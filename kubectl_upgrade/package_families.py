"""Package families: how Kubernetes is installed on a node. Add a new one to FAMILIES."""

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Family:
    """Names the family's actions in node/actions. Those of all families take the same arguments."""

    name: str
    """its name in plans and in a node's fact `packages`: `apt`"""
    file_format: str
    """what nodes download: `deb`"""

    def action(self, step: str) -> str:
        """The name of the family's action for one of the following steps.

        - `fetch-packages` downloads what the other two install. It leaves the new kubeadm as `kubeadm` in the run's
          directory, and changes nothing else on the node. Its arguments are VERSION (`1.35.4`), LINE (`v1.35`) and
          optionally `back`, which allows downgrades. A family that can reinstall the previous kubelet is listed in
          `lib/packages/kubelet-revert.sh`.
        - `install-kubeadm` installs kubeadm, with the same arguments.
        - `install-kubelet` installs kubelet, and kubectl where it is installed. Its arguments are VERSION and `back`.
        """
        return f"{self.name}-{step}"


APT = Family("apt", "deb")  # Debian, Ubuntu and their derivatives
DNF = Family("dnf", "rpm")  # RHEL, Rocky, Alma, CentOS Stream, Fedora, Amazon Linux 2023 and similar
ZYPPER = Family("zypper", "rpm")  # SLES and openSUSE
BINARY = Family("binary", "binary")  # nodes with plain binaries, such as Flatcar's

FAMILIES: Mapping[str, Family] = {family.name: family for family in (APT, DNF, ZYPPER, BINARY)}
