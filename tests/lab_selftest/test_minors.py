"""Every minor has all the files that its build needs, and stamping changes only the reported version."""

import pytest

from tests.lab import minors
from tests.lab.errors import LabError
from tests.lab.versions import Version


@pytest.mark.parametrize("minor", minors.buildable())
def test_a_minor_has_every_part(minor: str) -> None:
    assert minors.newest(minor).minor_name == minor
    assert minors.source_version(minor, "etcd", "go.etcd.io/etcd/server/v3")
    assert all((minors.MINORS / minor / part / "go.sum").is_file() for part in ("kubernetes", "etcd"))


def test_minors_follow_each_other_without_a_gap() -> None:
    numbers = [int(name.split(".")[1]) for name in minors.buildable()]
    assert numbers == list(range(numbers[0], numbers[-1] + 1))


@pytest.mark.parametrize("minor", minors.buildable())
def test_a_release_candidate_is_never_a_default(minor: str) -> None:
    final = minors.source_version(minor, "kubernetes", "k8s.io/kubernetes") == str(minors.newest(minor))
    assert (minor in minors.known()) is final
    assert (minors.real_release(minor) is not None) is final


def test_an_unknown_minor_says_what_is_missing() -> None:
    with pytest.raises(LabError, match="a new minor is a new folder"):
        minors.newest("v1.7")


def test_both_version_packages_get_the_version() -> None:
    words = minors.stamps(Version(1, 35, 5))
    assert words.count("gitVersion=v1.35.5") == len(minors.STAMPED_PACKAGES)
    assert words.count("gitMinor=35") == len(minors.STAMPED_PACKAGES)


@pytest.mark.parametrize(
    ("version", "source", "minor"),
    [
        ("v1.34.4", "", "v1.34"),
        ("v1.34.4", "v1.36", "v1.36"),
        ("v1.36.4", "v1.36", "v1.36"),
        ("v1.37.3", "v1.36", "v1.37"),
    ],
)
def test_a_source_serves_its_minor_and_earlier_ones(version: str, source: str, minor: str) -> None:
    assert minors.source_of(Version.parse(version), source) == minor
