"""Binaries that belong to a distribution's own packages are never overwritten. dpkg and rpm are real."""

import pytest

from tests.node.binaries import install_binaries, publish, text

NAME = "kubernetes1.34-node"
DEB = """
mkdir -p /tree/DEBIAN /tree{directory} && cp /program /tree{directory}/{binary}
printf 'Package: {name}\\nVersion: 1.34.4\\nArchitecture: all\\nMaintainer: t\\nDescription: t\\n' >/tree/DEBIAN/control
dpkg-deb -Znone --build /tree /k.deb && dpkg -i /k.deb
"""
SPEC = f"""\
Name: {NAME}
Version: 1.34.4
Release: 1.fc43
Summary: made up
License: none
BuildArch: noarch
AutoReqProv: no
%description
%install
install -D -m 755 /program %{{buildroot}}/usr/bin/kubeadm
%files
/usr/bin/kubeadm
"""
RPM = """
rpmbuild --quiet -bb -D '_topdir /b' -D '__os_install_post %{nil}' /k.spec && rpm -i --nodeps /b/RPMS/noarch/*.rpm
"""


@pytest.fixture
def node(bare):
    bare.must("dpkg --purge --force-all kubeadm kubelet kubectl")
    install_binaries(bare, "file:///releases", "/usr/bin")
    publish(bare.file("/releases"), "1.35.4")
    bare.write("/program", text("1.34.4"))
    bare.write("/k.spec", SPEC)
    return bare


def deb(binary, directory="/usr/bin", name=NAME):
    return DEB.format(binary=binary, directory=directory, name=name)


@pytest.mark.parametrize("install", [RPM, deb("kubeadm"), deb("kubeadm", "/bin")], ids=["rpm", "deb", "deb with /bin"])
def test_a_binary_of_another_package_is_a_blocker(node, install):
    if install == RPM and node.run("command -v rpmbuild").code:
        pytest.skip("needs rpmbuild")
    assert node.fact("packages").trouble == ""
    node.must(install)
    assert NAME in node.fact("packages").trouble
    assert node.act("binary-install-kubeadm", "1.35.4", "v1.35").code == 1
    assert node.must("kubeadm version -o short") == "v1.34.4\n"


def test_a_kubelet_of_another_package_beside_the_package_kubeadm_is_a_blocker(node):
    node.must(f"{deb('kubeadm', name='kubeadm')} rm -r /tree; {deb('kubelet')}")
    found = node.fact("packages")
    assert (found.family, NAME in found.trouble) == ("apt", True)


def test_a_diverted_binary_can_be_replaced(node):
    node.must(f"{deb('kubeadm')} dpkg-divert --local --rename /usr/bin/kubeadm && cp /program /usr/bin/kubeadm")
    assert node.fact("packages").trouble == ""


def test_the_kubectl_of_a_package_is_left_alone(node):
    node.must(deb("kubectl"))
    for action in ("binary-fetch-packages", "binary-install-kubeadm", "binary-install-kubelet"):
        done = node.act(action, "1.35.4", "v1.35")
        assert done.code == 0, done.text
    assert node.must(f"dpkg --verify {NAME}; kubelet --version") == "Kubernetes v1.35.4\n"
