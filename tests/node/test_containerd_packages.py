"""containerd as a package of the real apt, dnf and zypper. tests/e2e/test_containerd.py adds systemd and pods."""

import pytest

from tests.lab import containerd_releases as releases
from tests.lab.containerd_releases import NEW, OLD
from tests.node.rpm_roots import REPO_FILES
from tests.support import golden
from tests.support.node.containerd import (
    CONFIG,
    UNIT,
    cache,
    debian_binaries,
    import_pause,
    start,
)
from tests.support.node.rpm import node, rpm_overlays

__all__ = ["node", "rpm_overlays"]  # fixtures

DROP_IN = "/etc/systemd/system/containerd.service.d/00-open-file-limit.conf"
# This package overwrites config.toml.
SPEC = f"""\
%global __os_install_post %{{nil}}
%global _build_id_links none
%global _binary_payload w0.ufdio
Name: containerd.io
Version: %{{v}}
Release: 1
Summary: containerd
License: none
AutoReqProv: no
%description
containerd
%install
install -D %{{from}}/containerd %{{buildroot}}/usr/bin/containerd
install -D /dev/null %{{buildroot}}{CONFIG}
%files
/usr/bin/containerd
{CONFIG}
"""
INSTALL = {
    "dnf": f"dnf -qy install containerd.io-{OLD} && dnf -q versionlock add containerd.io",
    "zypper": f"zypper -n refresh && zypper -n install containerd.io={OLD} && zypper -n addlock containerd.io",
}


@pytest.fixture
def debian(bare):
    bare.must(f"""set -e
        mkdir /os; cd /os; ln -s {releases.packages(cache())}/*.deb .; dpkg-scanpackages --multiversion . >Packages
        rm -rf /etc/apt/sources.list.d/*; echo 'deb [trusted=yes] copy:/os ./' >/etc/apt/sources.list
        apt-get -qq update; dpkg -i containerd_{OLD}*.deb; apt-mark hold containerd""")
    return bare


def fetch(machine):
    """Start the old daemon and download the new package. Then the repository disappears."""
    start(machine)
    import_pause(machine)
    assert machine.fact("containerd", "2.3").offered == (NEW, OLD)
    succeed(machine, "fetch-containerd")
    machine.must("rm -r /os")


def succeed(machine, action):
    done = machine.act(action, NEW)
    assert done.code == 0, done.text


def install(machine):
    config = machine.file(CONFIG).read_text()
    succeed(machine, "install-containerd")
    succeed(machine, "install-containerd")
    assert machine.fact("containerd", NEW).is_at(NEW)
    assert machine.file(CONFIG).read_text() == config
    assert machine.file("/kubelet.calls").read_text().split() == ["stop", "start"]


def test_apt_keeps_the_hold_and_the_open_file_limit(debian):
    fetch(debian)
    succeed(debian, "keep-open-file-limit")
    assert "LimitNOFILE=infinity:infinity" in debian.file(DROP_IN).read_text()
    install(debian)
    assert "containerd" in debian.held()


def test_an_edited_unit_is_reported_if_the_package_would_replace_it(debian):
    start(debian)
    assert debian.fact("changed-files", NEW) == ()
    debian.must(f"echo Environment=HTTPS_PROXY=http://proxy >>{UNIT}")
    assert debian.fact("changed-files", NEW) == (UNIT,)
    assert debian.fact("changed-files", OLD) == debian.fact("changed-files") == ()
    debian.must(f"mkdir -p /etc/systemd/system && cp {UNIT} /etc/systemd/system/")
    assert debian.fact("changed-files", NEW) == ()


def test_a_daemon_that_does_not_start_is_reverted_without_the_old_package(debian):
    fetch(debian)
    debian.must(f"sed -i '/^ *setsid/i containerd --version | grep -q {OLD} || exit 1' /usr/local/bin/systemctl")
    debian.program("journalctl", "#!/bin/sh\necho 'containerd: made-up error'")
    done = debian.act("install-containerd", NEW)
    assert done.code == 1
    golden.check_lines(done.text, "made-up error")
    assert debian.fact("containerd", NEW).is_at(OLD)
    assert not debian.must("dpkg --verify containerd | grep -E 'bin/|service' || true")
    assert debian.file("/kubelet.calls").read_text().split() == ["stop", "start"]


@pytest.mark.before_release
def test_a_restart_that_hangs_is_called_a_timeout(debian):
    fetch(debian)
    debian.must(f"sed -i '/^ *setsid/i containerd --version | grep -q {OLD} || exit 124' /usr/local/bin/systemctl")
    debian.program("journalctl", "#!/bin/sh")
    done = debian.act("install-containerd", NEW)
    assert (done.code, "timed out" in done.text) == (1, True), done.text
    assert debian.fact("containerd", NEW).is_at(OLD)


def test_dnf_and_zypper_keep_the_lock_and_the_configuration(node):
    node.must("ln -s /run/containerd/containerd.sock /run/c.sock")  # the endpoint of this kubelet
    node.write("/os/spec", SPEC)
    for version, built in ((OLD, debian_binaries()), (NEW, releases.binaries(cache()))):
        node.must(f"rpmbuild -bb -D '_topdir /os/b' -D '_rpmdir /os/repo' -D 'v {version}' -D 'from {built}' /os/spec")
    source = REPO_FILES[node.family].replace("kubernetes", "os")
    node.write(source, "[os]\nname=os\nbaseurl=file:///os/repo\nenabled=1\ngpgcheck=0\n")
    node.must(f"createrepo_c --quiet /os/repo && {INSTALL[node.family]}")
    fetch(node)
    install(node)
    assert "containerd.io" in node.holds
    assert OLD not in node.holds
