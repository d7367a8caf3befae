"""When a plan may upgrade etcd members to the required minimum itself, and to which patch."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.packages import ImageSeen
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.selection.etcd import choose_etcd_tags, etcd_candidates, etcd_images
from tests.support import golden
from tests.support.checks import findings_of, with_etcd, with_host
from tests.support.sample_facts import sample_facts

TO = Version.parse("v1.34.4")
ETCD = "registry.k8s.io/etcd"
BEST, ENOUGH = f"{ETCD}:3.5.32-0", f"{ETCD}:3.5.26-0"
HERE, OFFERED, ABSENT = ImageSeen("here"), ImageSeen("offered"), ImageSeen("absent", "https://mirror answered 404")
BOTH = {BEST: HERE, ENOUGH: OFFERED}
SECOND = {BEST: ABSENT, ENOUGH: OFFERED}
NONE = {BEST: ABSENT, ENOUGH: ImageSeen("unauthorized", "https://mirror answered 401")}


@pytest.fixture
def old() -> Facts:
    """A cluster with the etcd of kubeadm 1.33 in which every needed image is available."""
    facts = sample_facts(version="v1.33.9")
    for name in ("cp1", "cp2", "cp3"):
        facts = with_host(with_etcd(facts, name, version="3.5.24"), name, images=BOTH)
    return facts


def _refusal(facts: Facts) -> str:
    """The reason why the plan does not move the members, as the check etcd-minimum reports it."""
    (finding, *_) = findings_of(facts, "etcd-minimum", TO, etcd_tags=choose_etcd_tags(facts, TO))
    assert finding.level.value == "blocker"
    before, found, why = finding.fix.partition("The plan does not do this for you: ")
    assert found
    assert "plan again" in before, "the fix still says what a user can do"
    return why


def test_no_blocker_when_the_plan_can_move_etcd(old: Facts) -> None:
    assert choose_etcd_tags(old, TO) == {"1.34": "3.5.32-0"}
    findings = findings_of(old, "etcd-minimum", TO, etcd_tags=choose_etcd_tags(old, TO))
    assert [(finding.level.value, finding.node) for finding in findings] == [
        ("warn", "cp1"),
        ("warn", "cp2"),
        ("warn", "cp3"),
    ]
    golden.check(findings[0].fix, "3.5.32-0")


def test_the_newest_image_that_all_nodes_can_pull_is_chosen(old: Facts) -> None:
    assert choose_etcd_tags(with_host(old, "cp2", images=SECOND), TO) == {"1.34": "3.5.26-0"}


@pytest.mark.parametrize("seen", [ImageSeen("unknown", "no answer"), ImageSeen("guarded", "401")])
def test_an_image_that_the_runtime_may_find_is_left_to_the_pull_in_the_first_hop(old: Facts, seen: ImageSeen) -> None:
    uncertain = with_host(old, "cp3", images={BEST: seen, ENOUGH: seen})
    assert choose_etcd_tags(uncertain, TO) == {"1.34": "3.5.32-0"}
    assert choose_etcd_tags(with_host(old, "cp3", images={BEST: seen, ENOUGH: OFFERED}), TO) == {"1.34": "3.5.26-0"}
    earlier = replace(old.kubeadm_config, kubernetes_version=Version.parse("v1.32.3"))
    assert isinstance(choose_etcd_tags(replace(uncertain, kubeadm_config=earlier), TO)["1.34"], Unknown)


def test_a_node_that_can_pull_no_image_blocks(old: Facts) -> None:
    why = _refusal(with_host(old, "cp3", images=NONE))
    golden.check(why, "cp3", "etcd:3.5.32-0", "404")


@pytest.mark.parametrize("unknown", ["not asked", "the script exited with code 1"])
def test_unknown_facts_block(old: Facts, unknown: str) -> None:
    assert unknown in _refusal(with_host(old, "cp2", images=Unknown(unknown)))


def test_what_kubeadm_would_write_does_not_matter(old: Facts) -> None:
    assert choose_etcd_tags(with_host(old, "cp2", rendered=Unknown("no answer")), TO) == {"1.34": "3.5.32-0"}


def test_etcd_is_not_moved_during_a_started_upgrade(old: Facts) -> None:
    pods = tuple(
        replace(pod, image=pod.image.replace("v1.33.9", "v1.33.5"))
        if (pod.node, pod.component) == ("cp3", "kube-scheduler")
        else pod
        for pod in old.static_pods
    )
    golden.check(_refusal(replace(old, static_pods=pods)), "cp3", "kube-scheduler", "v1.33.9")


def test_a_member_of_an_older_minor_blocks(old: Facts) -> None:
    facts = with_etcd(old, "cp3", version="3.4.30")
    golden.check(_refusal(facts), "3.5")
    assert etcd_candidates(facts, TO) == ()


def test_etcd_may_move_before_a_later_hop() -> None:
    """From 1.34 on kubeadm installs etcd 3.6. kubeadm 1.36 moves it before the hop to 1.37, whatever runs now."""
    facts, target = sample_facts(version="v1.34.4"), Version.parse("v1.37.1")
    assert etcd_candidates(facts, target) == (f"{ETCD}:3.6.11-0",)
    for name in ("cp1", "cp2", "cp3"):
        facts = with_host(facts, name, images={f"{ETCD}:3.6.11-0": OFFERED})
    assert choose_etcd_tags(facts, target) == {"1.37": "3.6.11-0"}


def test_a_started_upgrade_is_finished_before_etcd_moves() -> None:
    """The first control plane is at 1.36, and the plan brings the others there before it moves etcd."""
    facts, target = sample_facts(version="v1.35.4"), Version.parse("v1.37.1")
    for name in ("cp1", "cp2", "cp3"):
        facts = with_host(facts, name, images={f"{ETCD}:3.6.11-0": OFFERED})
    begun = replace(facts.kubeadm_config, kubernetes_version=Version.parse("v1.36.8"))
    assert choose_etcd_tags(replace(facts, kubeadm_config=begun), target) == {"1.37": "3.6.11-0"}


def test_nodes_are_asked_for_images_only_when_needed(old: Facts) -> None:
    assert etcd_candidates(old, TO) == (BEST, ENOUGH)
    own = replace(old.kubeadm_config, image_repository="mirror.example.com/k8s", etcd_image_repository="e.example.com")
    assert etcd_candidates(replace(old, kubeadm_config=own), TO)[0] == "e.example.com/etcd:3.5.32-0"
    mirror = replace(own, etcd_image_repository="none")
    assert etcd_candidates(replace(old, kubeadm_config=mirror), TO)[0] == "mirror.example.com/k8s/etcd:3.5.32-0"
    assert etcd_candidates(old, Version.parse("v1.33.12")) == ()
    external = replace(old.kubeadm_config, etcd="external")
    assert etcd_candidates(replace(old, kubeadm_config=external), TO) == ()
    for name in ("cp1", "cp2", "cp3"):
        old = with_etcd(old, name, version="3.5.26")
    assert etcd_candidates(old, TO) == ()


def test_images_for_members_that_may_be_too_old_are_asked_for_with_the_first_question(old: Facts) -> None:
    assert etcd_images(old.kubeadm_config, TO) == etcd_candidates(old, TO)
    assert etcd_images(old.kubeadm_config, Version.parse("v1.33.12")) == ()
    assert etcd_images(replace(old.kubeadm_config, etcd="external"), TO) == ()


@pytest.mark.parametrize(
    ("tags", "level", "message"),
    [
        ({"1.34": "3.5.32-0"}, "warn", "to 3.5.32-0"),
        ({"1.34": "3.5.26-0"}, "warn", "to 3.5.26-0"),
        ({"1.34": "3.5.25-0"}, "blocker", "3.5.25-0"),
        ({"1.34": "3.6.5-0"}, "blocker", "3.6.5-0"),
        ({"1.35": "3.5.32-0"}, "blocker", "replace-etcd"),
        ({}, "blocker", "replace-etcd"),
    ],
)
def test_apply_judges_the_plans_own_steps(old: Facts, tags: dict[str, str], level: str, message: str) -> None:
    """Apply asks nodes for no images. The plan's own step pulls them before anything changes."""
    findings = findings_of(with_host(old, "cp1", images=Unknown("not asked")), "etcd-minimum", TO, etcd_tags=tags)
    assert {finding.level.value for finding in findings} == {level}
    golden.check(findings[0].fix, message)
