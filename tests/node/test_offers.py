"""The fact `offers`: which versions a node's repositories have. Asking a real apt changes nothing on the node."""

import re
from base64 import b64decode

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world.nodes.bundle import probe
from tests.support.node.machine import Machine
from tests.support.node.offers import ask, asked, versions, written
from tests.support.output import lines_with

SOURCE = "/etc/apt/sources.list.d/kubernetes"
DEB822 = """\
# somebody else's, and not to be asked for a version of Kubernetes
Types: deb
Trusted: yes
URIs: file:/other
Suites: ./

Types: deb
Trusted: yes
URIs: file:/repo/core:/stable:/v1.34/deb
Suites: ./
"""


def test_the_current_minor_is_read_from_apts_lists_and_later_ones_from_the_repository(machine: Machine) -> None:
    hooks = [f'APT::Update::{when} {{ "touch /hook-ran"; }};' for when in ("Pre-Invoke", "Post-Invoke-Success")]
    # as on most machines, except in container images
    caches = [f'Dir::Cache::{name} "{name}.bin";' for name in ("pkgcache", "srcpkgcache")]
    machine.file("/etc/apt/apt.conf.d/zz-usual").write_text("\n".join(hooks + caches))
    before = written(machine)
    found = ask(machine)
    assert versions(found) == ["v1.34.4", "v1.35.4"]
    assert {str(version): package for version, package in found.partly.items()} == {
        "v1.36.0": "kubeadm",
        "v1.37.0": "kubeadm",
    }
    assert found.served == ("v1.35", "v1.36", "v1.37")
    assert (found.refused, found.silent) == ({}, {})
    assert written(machine) == before


def test_apts_lists_are_used_without_the_repository(machine: Machine) -> None:
    """As on a node whose mirror is away: it reports what apt knew, and why the rest is missing."""
    machine.must("umount /repo")
    found = ask(machine)
    assert versions(found) == ["v1.34.4"]
    assert list(found.refused) == ["v1.35", "v1.36", "v1.37"]
    assert "File not found - /repo" in found.refused["v1.35"]


def test_a_repository_that_does_not_answer_is_reported(machine: Machine) -> None:
    machine.must(f"sed -i s#file:/repo#http://127.0.0.1:1# {SOURCE}.list")
    found = ask(machine)
    assert found.versions == ()
    assert "Connection refused" in found.refused["v1.35"]


def test_a_node_with_a_newer_repository_reports_both_minors(machine: Machine) -> None:
    machine.must(f"sed -i s/v1.34/v1.35/ {SOURCE}.list && apt-get -qq update")
    found = ask(machine, "v1.34")
    assert versions(found) == ["v1.34.4", "v1.35.4"]
    assert found.served == ("v1.34",)


def test_packages_that_are_ahead_of_the_cluster_do_not_hide_the_minors_in_between(machine: Machine) -> None:
    found = machine.fact("offers", "v1.35", "v1.32")
    assert {*found.served, *found.refused} == {"v1.33", "v1.34", "v1.35"}


def test_patches_are_read_from_the_repository_and_not_from_old_lists(machine: Machine) -> None:
    machine.must("rm -r /var/lib/apt/lists/*")
    assert versions(ask(machine, "v1.34")) == ["v1.34.4"]


def test_other_sources_in_the_same_file_are_not_asked(machine: Machine) -> None:
    machine.must(f"rm {SOURCE}.list && cp -r /repo/core:/stable:/v1.39/deb /other")
    machine.file(f"{SOURCE}.sources").write_text(DEB822)
    found = ask(machine)
    assert found.refused == {}
    assert versions(found)[-1] == "v1.35.4"


def test_a_repository_for_all_minors_offers_each_of_them(machine: Machine) -> None:
    machine.must(
        f"mkdir /all && cp /repo/core:/stable:/v1.3[45]/deb/kube*.deb /all && rm {SOURCE}.list &&"
        "cd /all && dpkg-scanpackages --multiversion . >Packages 2>/dev/null &&"
        f"echo 'deb [trusted=yes] file:/all ./' >{SOURCE}.list && apt-get -qq update"
    )
    found = ask(machine)
    assert versions(found) == ["v1.34.4", "v1.35.4"]
    assert found.served == ()


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("dpkg --purge --force-all kubeadm kubelet", ".* neither as packages nor as binaries"),
        (f"sed s/repo/mirror/ {SOURCE}.list >{SOURCE}-2.list", "several apt sources serve Kubernetes"),
    ],
)
def test_a_source_that_cannot_be_asked_is_unknown(machine: Machine, script: str, reason: str) -> None:
    machine.must(script)
    found = asked(machine)
    assert isinstance(found, Unknown)
    assert re.match(reason, found.reason)


@pytest.mark.parametrize("line", ["", "v1.", "1.35", "v1.35;reboot", "v1.35.4", "v2.1"])
def test_invalid_arguments_are_refused(machine: Machine, line: str) -> None:
    found = asked(machine, f"'{line}'")
    assert isinstance(found, Unknown)
    assert found.reason.startswith("not a minor")


def test_a_proxy_that_only_logins_have_is_not_used_and_is_named(machine: Machine) -> None:
    """Actions do not get it either, so a check that passed with it would be wrong."""
    machine.write("/etc/environment", 'http_proxy="http://127.0.0.1:2"\n', 0o644)
    machine.must(f"sed -i s#file:/repo#http://127.0.0.1:1# {SOURCE}.list")
    machine.file("/probe").write_bytes(probe(["offers v1.35"]))
    answer = b64decode(machine.must("set -a; . /etc/environment; sh </probe").split()[-1]).decode()
    assert "127.0.0.1:1 " in answer
    assert "127.0.0.1:2" not in answer
    assert lines_with(answer, "proxy", "/etc/environment", "/etc/apt/apt.conf.d"), answer


def test_the_url_of_the_repository_does_not_leave_the_node(machine: Machine) -> None:
    """The path of a private mirror may contain a token."""
    machine.write("/fact", node.fact("offers"))
    listed = [line for line in machine.must("sh /fact v1.35").splitlines() if line.startswith("listed ")]
    assert "listed kubelet|1.35.4-1.1" in listed
    assert not any("/repo" in line for line in listed)
