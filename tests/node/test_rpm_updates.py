"""Updates of the operating system with the real dnf and zypper."""

import pytest

from kubectl_upgrade.model.host.packages import Update, Updates
from kubectl_upgrade.model.host.system import Reboot
from tests.node.rpm_roots import REPO_FILES
from tests.support.node.machine import KEEP, action_line
from tests.support.node.rpm import OLD, SYSTEM, Node, node, rpm_overlays
from tests.support.node.updates import fetch, lines_of
from tests.support.node.waiting import wait_for

__all__ = ["node", "rpm_overlays"]  # fixtures

# name, version, what it requires, and the category of its advisory
RPMS = (
    ("websrv", "1.0", "", ""),
    ("websrv", "1.3", "helper", "security"),
    ("helper", "1.3", "", ""),
    ("tool", "1.0", "", ""),
    ("tool", "1.2", "", "bugfix"),
    ("containerd.io", "1.7", "", ""),
    ("containerd.io", "2.0", "", "bugfix"),
    ("kubelet", "1.99", "", "security"),
    ("kernel-default", "5.1", "", ""),
    ("kernel-default", "5.2", "", "security"),
)
SPEC = """\
Name: %{n}
Version: %{v}
Release: 1
Summary: made up
License: none
AutoReqProv: no
%{?q:Requires: %{q}}
%if "%{n}" == "kernel-default"
Provides: installonlypkg(kernel)
Provides: multiversion(kernel)
%endif
%description
made up
%files
%pre
[ ! -e /slow-unpack ] || sleep 60
%post
[ ! -e /slow ] || sleep 60
"""
ADVISORY = """\
<update from="x" status="final" type="{category}" version="1"><id>{name}-{version}</id><title>x</title>
<issued date="2026-01-01 00:00:00"/><pkglist><collection short="os"><name>os</name>
<package name="{name}" version="{version}" release="1" epoch="0" arch="x86_64" src="x.src.rpm">
<filename>{name}-{version}-1.x86_64.rpm</filename></package></collection></pkglist></update>
"""
INSTALL = {
    "dnf": "dnf -qy install websrv-1.0 tool-1.0 containerd.io-1.7 kernel-default-5.1",
    "zypper": "zypper -n refresh && zypper -n install websrv=1.0 tool=1.0 containerd.io=1.7 kernel-default=5.1",
}
KERNEL = Update("kernel-default", "5.1-1", "5.2-1")
HOLD = {"dnf": "dnf -q versionlock add", "zypper": "zypper -n addlock"}


@pytest.fixture
def system(node: Node) -> Node:
    """A node that nobody has updated for a while."""
    advisories = [
        ADVISORY.format(name=name, version=version, category=category)
        for name, version, _, category in RPMS
        if category
    ]
    node.write("/os/updateinfo.xml", f"<updates>{''.join(advisories)}</updates>")
    node.write("/os/spec", SPEC)
    build = "rpmbuild --quiet -bb -D '_topdir /os/b' -D '_rpmdir /os/repo'"
    for name, version, requires, _ in RPMS:
        needs = f"-D 'q {requires}'" if requires else ""
        node.must(f"{build} -D 'n {name}' -D 'v {version}' {needs} /os/spec")
    node.must("createrepo_c --quiet /os/repo && modifyrepo_c /os/updateinfo.xml /os/repo/repodata")
    source = REPO_FILES[node.family].replace("kubernetes", "os")
    node.write(source, "[os]\nname=os\nbaseurl=file:///os/repo\nenabled=1\ngpgcheck=0\n")
    node.must(INSTALL[node.family])
    return node


def test_security_updates_are_fetched_and_then_installed_without_a_repository(system: Node) -> None:
    found = system.fact("updates", "security")
    assert isinstance(found, Updates)
    assert (found.manager, found.errata, found.updates) == (
        system.family,
        True,
        (KERNEL, Update("websrv", "1.0-1", "1.3-1")),
    )
    before = system.must(SYSTEM)
    done = fetch(system)
    assert done.code == 0, done.text
    assert lines_of(done, "update ", "held ") == [
        "update helper none 1.3-1",
        "update kernel-default 5.1-1 5.2-1",
        "update websrv 1.0-1 1.3-1",
    ]
    assert system.must(SYSTEM) == before
    system.must("rm -r /os/repo")
    done = system.act("install-updates", "security")
    assert done.code == 0, done.text
    assert system.revisions("websrv") == system.revisions("helper") == ["1.3-1"]
    assert sorted(system.revisions("kernel-default")) == ["5.1-1", "5.2-1"], "the former kernel can still be booted"
    assert system.revisions("tool") == ["1.0-1"]
    assert system.revisions("kubelet") == [OLD]
    assert system.act("install-updates", "security").text == "all 3 updates are installed\n"


@pytest.mark.before_release
def test_another_minor_of_the_container_runtime_is_refused_unless_it_is_on_hold(system: Node) -> None:
    done = fetch(system, "all")
    assert done.code == 1
    assert "containerd.io would change from 1.7-1 to 2.0-1, another minor version" in done.text
    system.must(f"{HOLD[system.family]} containerd.io")
    done = fetch(system, "all")
    assert done.code == 0, done.text
    assert lines_of(done, "held ") == ["held containerd.io 1.7-1 2.0-1"]
    system.must(f"{HOLD[system.family]} tool")
    done = system.act("install-updates", "all")
    assert done.code == 0, done.text
    assert "put on hold after the download: tool" in done.text
    assert [system.revisions(name) for name in ("containerd.io", "tool", "websrv")] == [["1.7-1"], ["1.0-1"], ["1.3-1"]]


@pytest.mark.before_release
@pytest.mark.parametrize("flag", ["/slow-unpack", "/slow"])
def test_a_cut_off_installation_is_finished(system: Node, flag: str) -> None:
    assert fetch(system).code == 0
    system.must(f"touch {flag}")
    first = system.start(action_line("install-updates", "security"))
    wait_for(lambda: system.run("pgrep -x sleep -s $(cat /session)").code == 0)
    system.power_off(first)
    # nobody reaps dead processes here, so package managers think that they still run
    system.must(f"rm -rf {flag} /run/zypp.pid /var/lib/dnf/*.pid /var/cache/dnf/*.pid {KEEP}/updates/cache/*.pid")
    done = system.act("install-updates", "security")
    assert done.code == 0, done.text
    assert system.revisions("websrv") == system.revisions("helper") == ["1.3-1"]
    assert sorted(system.revisions("kernel-default")) == ["5.1-1", "5.2-1"], "the former kernel can still be booted"


def publish(node: Node, name: str, *builds: str, gpgcheck: bool = False) -> None:
    """Serve these builds (`[EPOCH:]VERSION-RELEASE`) of a package, unsigned; the last one is a security update."""
    for build in builds:
        epoch, _, rest = build.rpartition(":")
        version, release = rest.split("-")
        node.write("/os/spec", SPEC.replace("Release: 1", f"Release: {release}" + f"\nEpoch: {epoch}" * bool(epoch)))
        node.must(
            f"rpmbuild --quiet -bb -D '_topdir /os/b' -D '_rpmdir /os/repo' -D 'n {name}' -D 'v {version}' /os/spec"
        )
    advisory = ADVISORY.format(name=name, version=version, category="security")
    advisory = advisory.replace('release="1" epoch="0"', f'release="{release}" epoch="{epoch or 0}"')
    node.write("/os/updateinfo.xml", f"<updates>{advisory}</updates>")
    node.must("createrepo_c --quiet /os/repo && modifyrepo_c /os/updateinfo.xml /os/repo/repodata")
    source = f"[os]\nname=os\nbaseurl=file:///os/repo\nenabled=1\ngpgcheck={int(gpgcheck)}\n"
    node.write(REPO_FILES[node.family].replace("kubernetes", "os"), source)
    node.must(f"rpm -i /os/repo/*/{name}-{builds[0].rpartition(':')[2]}.*.rpm")


@pytest.mark.before_release
@pytest.mark.parametrize(
    ("name", "old", "new"),
    [("kernel-default", "4.18.0-553.el8_10", "4.18.0-553.5.1.el8_10"), ("tool", "2.0-1", "1:1.5-1")],
    ids=["a kernel of RHEL 8.10", "a higher epoch"],
)
def test_an_update_that_only_rpm_sorts_as_newer_is_installed(node: Node, name: str, old: str, new: str) -> None:
    publish(node, name, old, new)
    fetched = fetch(node)
    done = node.act("install-updates", "security")
    assert new.rpartition(":")[2] in node.revisions(name), fetched.text + done.text
    assert lines_of(fetched, "update ") == [f"update {name} {old} {new}"]
    assert done.text.splitlines()[-1] == "all 1 updates are installed"


def test_an_unsigned_update_is_refused_where_the_repository_demands_signatures(node: Node) -> None:
    publish(node, "tool", "1.0-1", "1.1-1", gpgcheck=True)
    done = fetch(node)
    assert done.code == 1, done.text
    assert node.act("install-updates", "security").code == 1
    assert node.revisions("tool") == ["1.0-1"]


def test_a_node_that_runs_the_newest_kernel_of_rhel_8_needs_no_reboot(node: Node) -> None:
    node.program("uname", "#!/bin/sh\necho 4.18.0-553.5.1.el8_10.x86_64\n")
    node.must("mkdir -p /boot && cd /boot && touch vmlinuz-4.18.0-553.el8_10.x86_64 vmlinuz-$(uname -r)")
    found = node.fact("reboot")
    assert isinstance(found, Reboot)
    assert not [reason for reason in found.reasons if reason.startswith("kernel")]


def test_an_update_whose_file_is_gone_is_not_reported_as_installed(node: Node) -> None:
    publish(node, "tool", "1.0-1", "1.1-1")
    assert fetch(node).code == 0
    node.must(f"find {KEEP}/updates/packages -name '*.rpm' -delete")
    done = node.act("install-updates", "security")
    assert done.code == 1
    assert f"Failed: {node.family} did not install the update of tool" in done.text
