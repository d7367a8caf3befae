"""Whether kubeadm can migrate the Corefile."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.facts.add_ons import corefile
from kubectl_upgrade.model.cluster.kubeadm_config import Broken
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.assembly import errors_of
from kubectl_upgrade.rules import known_minors, rules_for
from tests.support import golden
from tests.support.checks import TARGET, findings_of, results_of, with_add_ons
from tests.support.sample_facts import sample_facts


def _dns(facts: Facts, text: str, *images: str) -> Facts:
    return with_add_ons(facts, corefile=corefile(text), dns_images=images or ("r/coredns:v1.12.1",))


PLAIN = ".:53 {\n    errors\n    hosts {\n      10.0.0.1 a.example\n      fallthrough\n    }\n    cache 30\n}\n"


STRANGE = (
    ".:53 {\n    errors\n    template IN A {\n      answer x\n    }\n    forward . 1.1.1.1 {\n      bogus\n    }\n}\n"
)


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("text", "target", "message"),
    [
        (PLAIN, "v1.35.4", ""),
        (
            STRANGE,
            "v1.35.4",
            "blocker kubeadm v1.35 cannot migrate these parts of the Corefile: template, forward bogus",
        ),
        (STRANGE, "v1.34.9", ""),  # the same CoreDNS, so kubeadm migrates nothing
        (PLAIN, "v1.36.3", ""),
        (f"{PLAIN}x {{\n", "v1.35.4", "blocker the Corefile has unbalanced braces"),
    ],
)
def test_corefile_plugins_that_kubeadm_cannot_migrate_are_reported(text: str, target: str, message: str) -> None:
    facts = _dns(sample_facts(), text)
    found = results_of(facts, "coredns-migratable", target)
    assert [line.startswith(message) for line in found] == ([True] if message else [])
    assert not blockers(run_checks(facts, CheckContext(Version.parse(target)), {"coredns-migratable"}))


def test_a_later_hop_may_have_to_migrate_the_corefile() -> None:
    """Kubeadm 1.35 finds the CoreDNS that it would install. kubeadm 1.36 finds another one."""
    facts = _dns(sample_facts(), STRANGE, "r/coredns:v1.13.1")
    assert not results_of(facts, "coredns-migratable", "v1.35.4")
    golden.check(results_of(facts, "coredns-migratable", "v1.36.3"), "blocker", "v1.36")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("image", "blocks"),
    [
        ("registry:5000/coredns:v1.12.1", False),
        ("r/coredns:1.11.3@sha256:00", False),
        ("r/coredns:v1.13.1", False),
        ("r/coredns:v1.14.0", True),
        ("r/coredns:v1.11.2", True),
        ("r/coredns:latest", True),
        ("registry:5000/coredns", True),
    ],
)
def test_a_coredns_version_that_kubeadm_cannot_upgrade_blocks(image: str, blocks: bool) -> None:  # noqa: FBT001 - a table's column
    facts = _dns(sample_facts(), PLAIN, image)
    assert [line.split(" ")[0] for line in results_of(facts, "coredns-migratable")] == ["blocker"] * blocks
    assert bool(blockers(run_checks(facts, CheckContext(TARGET), {"coredns-migratable"}))) is blocks
    left_alone = replace(facts, kubeadm_config=replace(facts.kubeadm_config, dns_disabled=True))
    assert not blockers(run_checks(left_alone, CheckContext(TARGET), {"coredns-migratable"}))


@pytest.mark.slow
def test_a_cluster_without_coredns_needs_a_waiver() -> None:
    facts = with_add_ons(sample_facts(), corefile=None, dns_images=())
    (check_result,) = blockers(run_checks(facts, CheckContext(TARGET)))
    golden.check(str(check_result), "CoreDNS")
    assert not blockers(run_checks(facts, CheckContext(TARGET), {"coredns-migratable"}))


def test_unknown_facts_about_coredns_are_reported() -> None:
    facts = sample_facts()
    for changes in ({"corefile": Unknown("may not")}, {"dns_images": Unknown("may not")}):
        (found,) = results_of(with_add_ons(facts, **changes), "coredns-migratable")
        assert found.startswith("warn could not")
    assert "blocker 2 Deployments" in results_of(_dns(facts, PLAIN, "a:v1.12.1", "b:v1.12.1"), "coredns-migratable")[0]
    golden.check(results_of(with_add_ons(facts, corefile=Broken(why="x")), "coredns-migratable")[0], "blocker")


def ignored_with_waiver(facts, target):
    name = "coredns-migratable"
    return errors_of(name, run_checks(facts, CheckContext(Version.parse(target)), {name}))


@pytest.mark.repeated
@pytest.mark.parametrize("minor", known_minors()[-2:])
def test_a_coredns_from_a_patch_release_without_rules_does_not_block_the_next_patch(minor):
    images = rules_for(Version.parse(f"{minor}.0")).images[-1]
    known = Version.parse(images.coredns)
    running, target = (f"v{minor}.{images.last.patch + more}" for more in (1, 2))
    facts = _dns(sample_facts(version=running), PLAIN, f"r/coredns:{replace(known, patch=known.patch + 1)}")
    (finding,) = findings_of(facts, "coredns-migratable", target)
    assert finding.level.value == "warn"
    assert not ignored_with_waiver(facts, target), "kubeadm must still refuse a CoreDNS that it does not know"


@pytest.mark.slow
def test_a_plugin_only_warns_for_a_patch_release_without_rules_and_can_still_be_waived():
    facts = _dns(sample_facts(), STRANGE)
    golden.check(results_of(facts, "coredns-migratable", "v1.35.99"), "warn", "template")
    assert "CoreDNSUnsupportedPlugins" in ignored_with_waiver(facts, "v1.35.99")


def test_each_patch_release_is_judged_by_its_own_coredns():
    facts = _dns(sample_facts(version="v1.30.3"), PLAIN, "r/coredns:v1.11.3")
    assert not findings_of(facts, "coredns-migratable", "v1.31.14")
    golden.check(results_of(facts, "coredns-migratable", "v1.31.0"), "blocker", "v1.11.1")


@pytest.mark.parametrize(
    ("running", "target", "migrates"), [("v1.36.8", "v1.37.3", True), ("v1.37.3", "v1.38.0", False)]
)
def test_kubeadm_follows_a_pinned_tag_since_1_38(running, target, migrates):
    facts = _dns(sample_facts(version=running), STRANGE, "r/coredns:v1.12.1")
    facts = replace(facts, kubeadm_config=replace(facts.kubeadm_config, dns_image_tag="v1.12.1"))
    assert bool(findings_of(facts, "coredns-migratable", target)) is migrates
