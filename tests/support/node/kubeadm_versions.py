"""Install a stand-in for one version of kubeadm."""

from kubectl_upgrade.model.versions import Version
from tests.support.lab_cache import cached_files
from tests.support.node.rendered import VERSION


def for_version(text, version):
    """The configuration in the API version that this release reads."""
    text = text.replace(VERSION, version)
    if Version.parse(version).minor >= 31:
        return text
    plain = text.replace(text[text.index("apiServer:") : text.rindex("apiVersion:")], "")
    return plain.replace("v1beta4", "v1beta3").replace("proxy: {}\n", "")


def install_kubeadm(machine, version):
    built = cached_files(f"debs-{version}-*/kubeadm_*.deb")
    machine.must(f"dpkg -x {built[0]} /opt/kubeadm")
