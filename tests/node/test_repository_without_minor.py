"""Sources without a minor in their URL: the retired Kubernetes repositories, and mirrors that have all minors."""

import pytest

from kubectl_upgrade.checks.base import Finding, Level
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.planner.choose_target import newest_patch
from tests.node.rpm_roots import REPO_FILES
from tests.support import golden
from tests.support.checks import findings_of, with_host
from tests.support.node.machine import Machine
from tests.support.node.offers import ask, versions
from tests.support.node.rpm import Node, node, rpm_overlays
from tests.support.sample_facts import sample_facts

__all__ = ["node", "rpm_overlays"]  # fixtures

SOURCE = "/etc/apt/sources.list.d/kubernetes.list"
RETIRED = "deb file:/apt.kubernetes.io/ kubernetes-xenial main\n"


def refusals(machine: Machine) -> tuple[PreflightError, Finding]:
    """What `plan` reports without and with `--to v1.35.4`."""
    offers = ask(machine, "v1.35")
    with pytest.raises(PreflightError) as caught:
        newest_patch({"cp1": offers}, "v1.35", "as requested")
    (finding,) = findings_of(with_host(sample_facts(), "cp1", offers=offers), "packages-offered")
    return caught.value, finding


def test_the_retired_apt_repository_is_named_with_its_replacement(machine: Machine) -> None:
    current = machine.file(SOURCE).read_text()
    machine.write(SOURCE, RETIRED, 0o644)
    error, finding = refusals(machine)
    golden.check(finding, SOURCE, "pkgs.k8s.io/core:/stable:/v1.35/deb/")
    assert (finding.level, finding.fix) == (Level.BLOCKER, error.fix)
    assert finding.message in error.message
    assert "pkgs.k8s.io" in machine.act("apt-fetch-packages", "1.35.4", "v1.35").text.splitlines()[-1]
    # it does no harm next to its replacement
    machine.write(SOURCE, RETIRED + current.replace("v1.34", "v1.35"), 0o644)
    assert "v1.35.4" in versions(ask(machine, "v1.35"))
    done = machine.act("apt-install-kubeadm", "1.35.4", "v1.35")
    assert done.code == 0, done.text


def test_the_retired_rpm_repository_is_named_with_its_replacement(node: Node) -> None:
    file = REPO_FILES[node.family]
    node.write(file, "[old]\nname=old\nbaseurl=file:///yum/repos/kubernetes-el7-$basearch\nenabled=1\n", 0o644)
    error, finding = refusals(node)
    assert (finding.level, finding.fix) == (Level.BLOCKER, error.fix)
    assert file in error.message
    assert "pkgs.k8s.io/core:/stable:/v1.35/rpm/" in error.fix
    assert "pkgs.k8s.io" in node.fetch().text.splitlines()[-1]
    node.must(f"sed -i s/enabled=1/enabled=0/ {file}")
    assert not ask(node, "v1.35").retired_source


def test_a_stale_cache_is_fixed_by_the_command_in_the_error(node: Node) -> None:
    node.write(REPO_FILES[node.family], "[all]\nname=all\nbaseurl=file:///all\nenabled=1\ngpgcheck=0\n", 0o644)
    for line in ("v1.34", "v1.35"):
        node.must(f"mkdir -p /all && cp /repo/core:/stable:/{line}/rpm/*/*.rpm /all && createrepo_c --quiet /all")
        error, finding = refusals(node)
        assert finding.level == Level.WARN
        node.must(error.fix.split("`")[1])
    assert "v1.35.4" in versions(ask(node, "v1.35"))


def test_a_disabled_rpm_repository_is_named_and_works_once_it_is_enabled(node: Node) -> None:
    file = REPO_FILES[node.family]
    node.must(f"sed -i '/^enabled/d; /^baseurl/a enabled = 0' {file}")
    error, finding = refusals(node)
    assert all(file in text for text in (error.message, error.fix, finding.fix))
    assert file in node.fetch().text.splitlines()[-1]
    assert "enabled=1" in error.fix
    node.must(f"sed -i 's/^enabled.*/enabled=1/' {file}")
    assert "v1.35.4" in versions(ask(node, "v1.35"))
