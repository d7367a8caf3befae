"""Every minor's rules can be read, and are about the minor in the name of their file."""

from pathlib import Path

import pytest

from kubectl_upgrade import rules
from kubectl_upgrade.checks.add_ons.coredns import shipped_with
from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import images_with, known_minors, read_rules, rules_between, rules_for
from kubectl_upgrade.rules.rule_types import RemovedFlag

FOLDER = Path(rules.__file__).parent
FILES = sorted(FOLDER.glob("*.yaml"))


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_a_note_has_at_most_one_condition(file: Path) -> None:
    for note in read_rules(file.read_bytes(), file.name).notes:
        assert note.conditions <= 1, note
        assert bool(note.flag) == bool(note.component), note


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_a_file_is_about_its_own_minor(file: Path) -> None:
    version = Version.parse(f"v{file.stem}.0")
    found = rules_for(version)
    assert found is not None
    assert found.minor == file.stem
    assert {bad.version.line for bad in found.bad_patches} <= {version.line}


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_suggested_etcd_tags_reach_the_minimum_within_the_minor(file: Path) -> None:
    found = rules_for(Version.parse(f"v{file.stem}.0"))
    assert found is not None
    rule = found.etcd
    if rule is None:
        return
    versions = [etcd_version(tag) for tag in rule.tags]
    assert versions, "a rule with a minimum suggests tags"
    assert versions == sorted(versions, key=str, reverse=True), "the newest tag comes first"
    assert all(version and version.line == rule.minimum.line and version >= rule.minimum for version in versions)
    assert rule.better in {None, *versions}
    single = rule.for_members(1).minimum
    assert single.line == rule.minimum.line
    assert single <= rule.minimum


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_every_minor_names_the_images_of_its_kubeadm(file: Path) -> None:
    found = rules_for(Version.parse(f"v{file.stem}.0"))
    assert found is not None
    ends = [end for images in found.images for end in (images.first, images.last)]
    assert ends
    assert ends == sorted(ends)
    for images in found.images:
        assert images.last.pre or "-rc." not in images.source, "a release can have other tags than its candidate"
    assert {end.line for end in ends} == {f"v{file.stem}"}
    assert shipped_with(int(file.stem[2:])), (
        "its CoreDNS is newer than the library that checks/add_ons/coredns.py is read from"
    )


def test_each_minor_reaches_its_end_of_life_after_the_previous_one():
    dates = [rules_for(Version.parse(f"v{minor}.0")).end_of_life.date for minor in known_minors()]
    assert dates == sorted(set(dates))


@pytest.mark.parametrize("release", ["v1.30.14", "v1.33.6", "v1.34.0", "v1.34.9", "v1.35.3", "v1.36.0", "v1.37.0"])
def test_images_of_releases_are_known(release: str) -> None:
    assert images_with(Version.parse(release))


GOOD = 'minor: "1.34"\ncgroupV1: supported\n'


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (GOOD.replace("1.34", "1.34.1"), '1:8: minor: "1.34.1" is not a minor version such as 1.35'),
        (GOOD.replace("V1", "v1"), '2:11: cgroupv1: unknown field "cgroupv1"'),
        ('minor: "1.34"\n', "1:1: rules: missing required field: cgroupV1"),
        (f"{GOOD}removedGates:\n- gate: A1\n", "4:3: removedGates[0]: missing required field: source"),
        (
            f"{GOOD}removedGates:\n- {{gate: A1=true, source: 'https://a'}}\n",
            '4:10: removedGates[0].gate: "A1=true" is not',
        ),
        (
            f"{GOOD}removedGates:\n- {{gate: A1, source: 'https://a', components: [apiserver]}}\n",
            '4:48: removedGates[0].components[0]: "apiserver" is not one of: kubelet, ',
        ),
        (
            f"{GOOD}removedFlags:\n- {{component: kubelet, flag: --a, fix: b, source: 'https://c'}}\n",
            '4:30: removedFlags[0].flag: "--a" is not a flag such as boot-id-file',
        ),
        (
            f"{GOOD}etcd: {{minimum: '3.5', why: a, source: 'https://b'}}\n",
            '3:17: etcd.minimum: "3.5" is not a release',
        ),
        (f"{GOOD}notes: []\n", "3:8: notes: 0 items, but only 1 to "),
        (f"{GOOD}etcd: *x\n", "3:7: anchors and aliases are not supported"),
    ],
)
def test_every_problem_of_a_file_has_its_line(text: str, problem: str) -> None:
    assert read_rules(GOOD.encode(), "1.34.yaml").minor == "1.34"
    with pytest.raises(ValueError, match=r"^1\.34\.yaml:\d+:\d+: ") as refused:
        read_rules(text.encode(), "1.34.yaml")
    assert f"1.34.yaml:{problem}" in str(refused.value)


def _between(current: str, target: str) -> list[str]:
    return [found.minor for found in rules_between(Version.parse(current), Version.parse(target))]


def test_skipping_minors_needs_the_rules_of_all_of_them() -> None:
    assert _between("v1.34.9", "v1.35.1") == ["1.35"]
    assert _between("v1.34.0", "v1.36.1") == ["1.35", "1.36"]
    assert _between("v1.35.0", "v1.35.4") == []
    assert _between("v1.36.0", "v1.34.4") == []
    assert _between("v1.35.0", "v1.99.0")[:1] == ["1.36"]
    assert rules_for(Version.parse("v1.99.0")) is None


def test_minors_are_in_numeric_order() -> None:
    assert list(known_minors()) == sorted((file.stem for file in FILES), key=lambda stem: int(stem[2:]))


def test_a_pattern_matches_all_flags_with_that_prefix() -> None:
    flag = RemovedFlag(component="etcd", flag="experimental-*", fix="a", source="https://b")
    assert flag.matches("experimental-watch-progress-notify-interval")
    assert not flag.matches("watch-progress-notify-interval")
    assert not RemovedFlag(component="etcd", flag="a", fix="b", source="https://c").matches("a-b")
