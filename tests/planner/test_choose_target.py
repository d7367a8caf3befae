"""Which version `plan` chooses when the user names none."""

import pytest

from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.packages import Offers
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import LATEST_PATCH, RequestedVersion, Version
from kubectl_upgrade.planner.choose_target import Choice, choose_target, newest_minor_to_ask_for
from kubectl_upgrade.rules import known_minors
from tests.support import golden
from tests.support.checks import findings_of, with_host
from tests.support.sample_facts import sample_facts

NEXT_MINOR = ""

USUAL = "1.34.4 1.34.6 1.35.0 1.35.4 1.35.10 1.36.0"


def offering(versions: str, **refused: str) -> Offers:
    return Offers(
        versions=tuple(sorted(map(Version.parse, versions.split()))),
        refused={line.replace("_", "."): reason for line, reason in refused.items()},
    )


def all_offering(versions: str = USUAL, **others: Maybe[Offers]) -> dict[str, Maybe[Offers]]:
    return {name: others.get(name, offering(versions)) for name in ("cp1", "cp2", "cp3")}


def chosen(facts: Facts, requested: str, offers: dict[str, Maybe[Offers]]) -> Choice:
    return choose_target(facts, offers, RequestedVersion.parse(requested))


def refused(facts: Facts, requested: str, offers: dict[str, Maybe[Offers]]) -> str:
    with pytest.raises(PreflightError) as caught:
        chosen(facts, requested, offers)
    return f"{caught.value.message}\n-> {caught.value.fix}"


@pytest.mark.parametrize(
    ("text", "requested"),
    [
        ("", RequestedVersion()),
        ("latest-patch", RequestedVersion(latest_patch=True)),
        ("v1.35", RequestedVersion(minor=Version(1, 35, 0))),
        ("1.35", RequestedVersion(minor=Version(1, 35, 0))),
        ("1.35.4", RequestedVersion(Version(1, 35, 4))),
        ("v1.36.0-rc.1", RequestedVersion(Version(1, 36, 0, "rc.1"))),
    ],
)
def test_accepted_targets(text: str, requested: RequestedVersion) -> None:
    assert RequestedVersion.parse(text) == requested


@pytest.mark.parametrize("text", ["v1", "latest", "v1.35.x", "1.035", "v1.35.4.1", " ", "v1.35 "])
def test_refused_targets(text: str) -> None:
    with golden.raises(ValueError):
        RequestedVersion.parse(text)


@pytest.mark.parametrize(
    ("requested", "target", "reason"),
    [
        (NEXT_MINOR, "v1.35.10", "v1.34"),
        (LATEST_PATCH, "v1.34.6", "cluster"),
        ("v1.36", "v1.36.0", "as requested"),
    ],
)
def test_the_newest_patch_is_chosen(requested: str, target: str, reason: str) -> None:
    choice = chosen(sample_facts(), requested, all_offering())
    assert str(choice.target) == target
    golden.check(choice.why[0], reason)
    assert len(choice.why) == 1


def test_a_pre_release_is_never_chosen() -> None:
    assert str(chosen(sample_facts(), NEXT_MINOR, all_offering("1.35.1 1.35.2-rc.1")).target) == "v1.35.1"
    assert "v1.35" in refused(sample_facts(), NEXT_MINOR, all_offering("1.35.0-rc.1"))


def test_a_release_that_breaks_clusters_is_never_chosen() -> None:
    assert str(chosen(sample_facts(), "v1.35", all_offering("1.35.0 1.35.4")).target) == "v1.35.4"
    golden.check_lines(refused(sample_facts(), "v1.35", all_offering("1.35.0")), "v1.35")


def test_the_version_must_be_available_to_every_control_plane() -> None:
    choice = chosen(sample_facts(), NEXT_MINOR, all_offering(cp2=offering("1.34.4 1.35.4")))
    assert str(choice.target) == "v1.35.4"
    golden.check(choice.why[1:], "cp2", "v1.35.10")


def test_control_planes_without_a_common_version_are_refused() -> None:
    lagging = offering("1.34.4", v1_35="E: Connection refused")
    message = refused(sample_facts(), NEXT_MINOR, all_offering("1.35.4", cp2=lagging, cp3=offering("1.35.3")))
    golden.check_lines(message, "v1.35", "v1.34")
    golden.check(message, "cp1", "cp2", "cp3")
    assert "--to: latest-patch" in message


def test_a_control_plane_with_unknown_versions_is_refused() -> None:
    message = refused(sample_facts(), NEXT_MINOR, all_offering(cp2=Unknown("Connection timed out")))
    assert "  cp2: Connection timed out" in message
    assert "--to vX.Y.Z" in message
    golden.check(refused(sample_facts(), NEXT_MINOR, {}))


def test_an_older_version_is_never_chosen() -> None:
    for offered in ("1.34.4", "1.35.4", "1.34.9 1.35.4"):
        choice = chosen(sample_facts(version="v1.34.9"), LATEST_PATCH, all_offering(offered))
        assert str(choice.target) == "v1.34.9"
        golden.check(choice.why[0], "v1.34")


def test_patches_that_some_nodes_lack_are_reported() -> None:
    choice = chosen(sample_facts(), LATEST_PATCH, all_offering("1.34.4", cp3=offering("1.34.4 1.34.6")))
    golden.check(choice.why[1:], "cp1", "cp2", "v1.34.6")


def test_the_next_minor_must_be_supported() -> None:
    message = refused(sample_facts(version="v1.99.1"), NEXT_MINOR, all_offering("1.100.0"))
    golden.check(message, "v1.99", "1.29")
    assert str(chosen(sample_facts(version="v1.99.1"), LATEST_PATCH, all_offering("1.99.7")).target) == "v1.99.7"


def test_a_started_hop_is_finished_first() -> None:
    half = sample_facts(version="v1.35.0", nodes={"w1": {"kubelet": Version.parse("v1.34.4")}})
    choice = chosen(half, NEXT_MINOR, all_offering())
    assert str(choice.target) == "v1.35.10"
    golden.check(choice.why[0], "v1.35")


@pytest.mark.parametrize(
    ("current", "requested", "line"),
    [
        ("v1.34.4", "", "v1.35"),
        ("v1.34.4", "latest-patch", "v1.34"),
        ("v1.34.4", "v1.36", "v1.36"),
        ("v1.34.4", "v1.36.3", "v1.36"),
        ("v1.34.4", "v1.99.0", "v1.38"),
        ("v1.41.2", "v1.41.3", "v1.41"),
    ],
)
def test_nodes_are_asked_only_about_minors_up_to_the_target(current: str, requested: str, line: str) -> None:
    """A typing error would otherwise cost a hundred requests for package indexes."""
    assert newest_minor_to_ask_for(Version.parse(current), RequestedVersion.parse(requested)) == line


def test_releases_that_were_skipped_for_a_defect_are_named() -> None:
    facts, offers = sample_facts(version="v1.28.15"), all_offering("1.29.3 1.29.4")
    golden.check(refused(facts, NEXT_MINOR, offers), "v1.29.3", "v1.29.4", "known-bad-patch")
    golden.check(chosen(sample_facts(version="v1.29.3"), LATEST_PATCH, offers).why[1], "v1.29.4")


@pytest.mark.parametrize("cluster", known_minors()[-2:])
def test_a_requested_minor_without_rules_is_not_blamed_on_the_repository(cluster: str) -> None:
    facts = sample_facts(version=f"v{cluster}.0")
    following = f"v1.{Version.parse(f'{known_minors()[-1]}.0').minor + 1}"
    with pytest.raises(PreflightError) as caught:
        chosen(facts, following, all_offering(f"{cluster}.0"))
    (finding,) = findings_of(facts, "known-minor", f"{following}.0")
    assert (caught.value.message, caught.value.fix) == (finding.message, finding.fix)


def test_a_signature_that_debian_13_rejects_is_named_as_the_cause() -> None:
    error = (
        "OpenPGP signature verification failed: https://mirror.example/v1.35/deb  InRelease: Sub-process /usr/bin/sqv "
        "returned an error code (1), error message is: Error: Policy rejected packet type  Caused by:     Signature "
        "Packet v3 is not considered secure since 2026-02-01T00:00:00Z"
    )
    offers = offering("1.34.4", v1_35=error)
    fix = refused(sample_facts(), "v1.35", all_offering(cp1=offers)).partition("\n-> ")[2]
    golden.check(fix, "Debian 13", "v1.35")
    (finding,) = findings_of(with_host(sample_facts(), "cp1", offers=offers), "packages-offered")
    assert (finding.level.value, finding.fix) == ("blocker", fix)
