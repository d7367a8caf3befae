"""The check of the repository's signing key."""

import pytest

from kubectl_upgrade.model.host.repository_key import SigningKey
from tests.support import golden
from tests.support.checks import findings_of, results_of
from tests.support.signing_keys import EXPIRED, EXPIRING, EXTENDED, OTHER, with_key

KEY = "the repository's signing key in /k8s.gpg"


@pytest.mark.parametrize(
    ("trusted", "published", "expected"),
    [
        (
            EXPIRED,
            (EXTENDED,),
            "2026-12-25",
        ),
        (EXPIRING, (OTHER, EXTENDED), "2026-12-29"),
        (EXPIRING, (EXPIRED,), "2026-12-29"),
        (EXPIRING, (), "2026-12-29"),
        (EXPIRING, (OTHER,), "/k8s.gpg"),
    ],
)
def test_an_expiring_key_is_reported(trusted: SigningKey, published: tuple[SigningKey, ...], expected: str) -> None:
    (found,) = results_of(with_key(trusted, *published), "repository-key")
    golden.check(found, expected)


@pytest.mark.parametrize("published", [(), (EXTENDED,), (EXPIRED,), (OTHER,)])
def test_a_valid_key_that_apt_accepts_needs_nothing(published: tuple[SigningKey, ...]) -> None:
    facts = with_key(EXTENDED, *published)
    assert results_of(facts, "repository-key") == []


@pytest.mark.parametrize("published", [(OTHER,), (EXTENDED, OTHER)])
def test_a_repository_signed_by_another_key_blocks(published: tuple[SigningKey, ...]) -> None:
    (finding,) = findings_of(with_key(EXTENDED, *published, refused=True), "repository-key")
    assert finding.level.value == "blocker"
    golden.check(finding.fix)


@pytest.mark.parametrize("published", [OTHER, EXTENDED])
def test_a_plan_that_downloads_nothing_only_warns(published: SigningKey) -> None:
    (finding,) = findings_of(with_key(EXPIRING, published), "repository-key", same_version=True)
    assert finding.level.value == "warn"
