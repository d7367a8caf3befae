"""Packages that nodes have, and packages and images that they can get."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kubectl_upgrade.checks import CHECKS, blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.host.system import Host, PackageLock
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import needed_images
from kubectl_upgrade.world import FactOutput
from tests.support import golden
from tests.support.checks import TARGET, findings_of, found, host_of, with_host, with_system
from tests.support.sample_facts import sample_facts


def test_a_package_lock_that_is_held_for_long_warns() -> None:
    lock = PackageLock(file="/var/lib/dpkg/lock", pid=7, seconds=40, program="apt-get")
    facts = with_system(sample_facts(), "w1", locks=(lock,))
    golden.check(found(facts, "package-lock"), "5 min", "info", "w1")
    facts = with_system(facts, "w1", locks=(lock, replace(lock, pid=8, seconds=3600, program="unattended-upgr")))
    ((level, message),) = found(facts, "package-lock")
    assert level == "warn"
    golden.check(message, "60 min", "unattended-upgr", "/var/lib/dpkg/lock")


def test_broken_packages_during_an_installation_only_warn() -> None:
    lock = PackageLock(file="/var/lib/dpkg/lock", pid=7, seconds=40, program="dpkg")
    facts = with_system(sample_facts(), "w1", locks=(lock,), broken=("a unpacked",))
    assert [level for level, _ in found(facts, "packages-sound")] == ["warn"]


def test_package_holds_share_one_line() -> None:
    facts = sample_facts()
    packages = host_of(facts, "w1").packages
    assert isinstance(packages, Packages)
    facts = with_host(facts, "w1", packages=replace(packages, held=("kubeadm", "kubectl", "cri-tools")))
    where = "on w1: cri-tools, kubectl; on every node: kubeadm; on 4 of 5 nodes: kubelet"
    golden.check(found(facts, "package-holds"), where, "info")
    for name in facts.hosts:
        facts = with_host(facts, name, packages=replace(packages, held=()))
    assert found(facts, "package-holds") == []


@pytest.mark.parametrize(
    ("dpkg", "expected"),
    [
        (False, "w1: the package manager of this operating system (fedora 43) is not supported"),
        (
            True,
            "w1: the kubelet is not installed, either as a package or as a plain binary (operating system: fedora 43)",
        ),
    ],
)
def test_an_os_that_is_not_supported_is_named(*, dpkg: bool, expected: str) -> None:
    facts = with_system(sample_facts(), "w1", dpkg=dpkg)
    host = host_of(facts, "w1").host
    assert isinstance(host, Host)
    unknown = Packages(family="unknown", repository="none", held=(), installed={})
    facts = with_host(facts, "w1", host=replace(host, os_id="fedora", os_version="43"), packages=unknown)
    assert found(facts, "os-supported") == [("blocker", expected)]
    assert [j.check for j in blockers(run_checks(facts, CheckContext(TARGET), {"os-supported"}))] == ["os-supported"]


@pytest.mark.parametrize(
    ("family", "trouble", "expected"),
    [
        ("binary", "", ""),
        ("binary", "there is no such file", "w1: there is no such file"),
        (
            "sysext",
            "",
            "w1: the kubelet comes from a systemd-sysext image (debian 12), which a plan cannot replace",
        ),
    ],
)
def test_binaries_need_a_download_source_and_image_based_systems_are_unsupported(
    family: str, trouble: str, expected: str
) -> None:
    packages = Packages(family=family, repository="none", held=(), installed={}, trouble=trouble)
    facts = with_host(sample_facts(), "w1", packages=packages)
    assert found(facts, "os-supported") == ([("blocker", expected)] if expected else [])


def test_a_problem_of_several_nodes_is_reported_once() -> None:
    packages = Packages(family="binary", repository="none", held=(), installed={}, trouble="there is no such file")
    facts = with_host(with_host(sample_facts(), "w1", packages=packages), "w2", packages=packages)
    golden.check(found(facts, "os-supported"), "blocker", "w1", "w2")


def test_dpkg_problems_do_not_matter_where_kubernetes_is_no_package() -> None:
    lock = PackageLock(file="/var/lib/dpkg/lock", pid=7, seconds=4000, program="apt-get")
    facts = with_system(sample_facts(), "w1", broken=("a unpacked",), locks=(lock,))
    for check in ("packages-sound", "package-lock"):
        assert len(found(facts, check)) == 1
        plain = Packages(family="binary", repository="none", held=(), installed={})
        assert found(with_host(facts, "w1", packages=plain), check) == []


def test_packages_that_cannot_be_read_block() -> None:
    facts = with_host(sample_facts(), "w1", packages=Unknown("several apt sources"))
    golden.check(found(facts, "os-supported"), "blocker", "w1")


DATA = Path(__file__).parents[1] / "data" / "facts"


ALL = ("cp1", "cp2", "cp3", "w1", "w2")


def recorded(fact: str, case: str) -> Any:
    """The fact as parsed from a node's recorded output."""
    return FACTS[fact].parse(FactOutput(0, (DATA / fact / f"{case}.txt").read_text()))


def with_facts(facts: Facts, *names: str, **found: Any) -> Facts:
    """Replace facts of these nodes."""
    hosts = dict(facts.hosts)
    for name in names:
        host = hosts[name]
        assert isinstance(host, HostFacts)
        hosts[name] = replace(host, **found)
    return replace(facts, hosts=hosts)


@pytest.fixture
def healthy() -> Facts:
    """A cluster at v1.34.4 in which every node can get v1.35.4."""
    facts = with_facts(sample_facts(version="v1.34.4"), *ALL, offers=recorded("offers", "control-plane"))
    return with_facts(facts, "cp1", "cp2", "cp3", images=recorded("images", "all-offered"))


def findings(facts: Facts, check: str, context: CheckContext | None = None) -> list[tuple[str, str | None, str]]:
    return [
        (each.level.value, each.node, each.message)
        for each in CHECKS[check].judge(facts, context or CheckContext(TARGET))
    ]


def test_available_packages_and_images_pass(healthy: Facts) -> None:
    assert findings(healthy, "packages-offered") == []
    assert findings(healthy, "images-offered") == []


def test_apply_does_not_ask_again() -> None:
    """Apply's first stage downloads them before anything changes."""
    facts = sample_facts(version="v1.34.4")
    assert findings(facts, "packages-offered") + findings(facts, "images-offered") == []


@pytest.mark.parametrize(
    ("case", "level", "expected"),
    [
        ("lagging", "blocker", "v1.35.3"),
        ("half", "blocker", "v1.35.4"),
        ("unbelieved", "blocker", "v1.35"),
        ("silent", "warn", "8 s"),
        ("one-for-all", "warn", "v1.35.4"),
    ],
)
def test_a_repository_without_the_target_is_reported(healthy: Facts, case: str, level: str, expected: str) -> None:
    ((result, node, message),) = findings(
        with_facts(healthy, "w2", offers=recorded("offers", case)), "packages-offered"
    )
    assert (result, node) == (level, "w2")
    golden.check(message, expected)


def test_a_repository_that_does_not_answer_points_to_download(healthy: Facts) -> None:
    (finding,) = findings_of(with_facts(healthy, "w2", offers=recorded("offers", "silent")), "packages-offered")
    assert "upgrade-cp download" in finding.fix


def test_nodes_with_the_same_problem_share_one_line(healthy: Facts) -> None:
    facts = with_facts(healthy, *ALL, offers=recorded("offers", "lagging"))
    ((_, node, message),) = findings(facts, "packages-offered")
    assert node is None
    golden.check(message, "cp1", "cp2", "cp3")


def test_a_node_that_could_not_ask_is_reported(healthy: Facts) -> None:
    ((level, node, _),) = findings(with_facts(healthy, "w1", offers=Unknown("killed")), "packages-offered")
    assert (level, node) == ("warn", "w1")
    ((level, node, message),) = findings(with_facts(healthy, "cp2", images=Unknown("killed")), "images-offered")
    assert (level, node) == ("warn", "cp2")
    assert message.endswith(": killed")


def test_installed_packages_need_no_repository(healthy: Facts) -> None:
    """As on nodes of a started upgrade."""
    installed = {"kubeadm": "1.35.4-1.1", "kubelet": "1.35.4-1.1"}
    packages = Packages(family="apt", repository="v1.35", held=(), installed=installed)
    facts = with_facts(healthy, "w1", offers=recorded("offers", "lagging"), packages=packages)
    assert findings(facts, "packages-offered") == []
    half = replace(packages, installed=installed | {"kubelet": "1.34.4-1.1"})
    assert len(findings(with_facts(facts, "w1", packages=half), "packages-offered")) == 1


def test_excluded_workers_and_binaries_need_no_repository(healthy: Facts) -> None:
    facts = with_facts(healthy, "w1", offers=recorded("offers", "lagging"))
    assert findings(facts, "packages-offered", CheckContext(TARGET, left_out=frozenset({"w1"}))) == []
    strange = Packages(family="sysext", repository="none", held=(), installed={})
    assert findings(with_facts(facts, "w1", packages=strange), "packages-offered") == []


def test_control_planes_need_the_versions_in_between_too(healthy: Facts) -> None:
    context = CheckContext(Version.parse("v1.35.4"), intermediate_versions=(Version.parse("v1.34.9"),))
    ((level, node, message),) = findings(healthy, "packages-offered", context)
    assert (level, node) == ("warn", None)
    golden.check(message, "cp1", "cp2", "cp3")


@pytest.mark.parametrize(
    ("case", "level", "expected"),
    [
        ("lagging-mirror", "blocker", "registry.k8s.io/kube-scheduler:v1.35.4"),
        ("guarded", "info", "credentials"),
        (
            "nobody-answers",
            "warn",
            "registry.k8s.io/kube-apiserver:v1.35.4",
        ),
    ],
)
def test_a_registry_without_an_image_is_reported(healthy: Facts, case: str, level: str, expected: str) -> None:
    ((result, node, message),) = findings(with_facts(healthy, "cp2", images=recorded("images", case)), "images-offered")
    assert (result, node) == (level, "cp2")
    golden.check(message, expected)


def test_images_of_an_unknown_minor_are_reported_once(healthy: Facts) -> None:
    later = Version.parse("v1.35.99")
    images = {
        image: recorded("images", "all-offered").popitem()[1] for image in needed_images(healthy.kubeadm_config, later)
    }
    facts = with_facts(healthy, "cp1", "cp2", "cp3", images=images)
    golden.check(findings(facts, "images-offered", CheckContext(later)), "info", "v1.35.99")


DROP_IN = "/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf"


def test_changed_files_of_packages_are_reported() -> None:
    """The kubelet's flags stand in the drop-in that belongs to the package kubeadm."""
    assert found(with_host(sample_facts(), "w1", changed_files=()), "changed-files") == []
    facts = sample_facts()
    for node in ("w1", "w2"):
        facts = with_host(facts, node, changed_files=(DROP_IN, "/usr/bin/kubeadm"))
    (unit, program) = found(facts, "changed-files")
    assert unit[0] == "blocker"
    golden.check(unit[1], "w1", "w2", DROP_IN)
    assert (program[0], program[1].endswith("overwrite them: /usr/bin/kubeadm")) == ("warn", True)
    ((level, _),) = found(with_host(sample_facts(), "w1", changed_files=Unknown("it hangs")), "changed-files")
    assert level == "warn"
