"""Signing keys of package repositories, and facts that contain them."""

from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.packages import Offers
from kubectl_upgrade.model.host.repository_key import RepositoryKey, SigningKey
from tests.support.checks import TARGET, with_host, with_system
from tests.support.sample_facts import sample_facts

NOW, DAY = 1_798_243_200, 86_400  # 2026-12-26
EXPIRED, EXPIRING, EXTENDED = (SigningKey("AAAA", NOW + days * DAY) for days in (-1, 3, 730))
OTHER = SigningKey("BBBB", None)


def with_key(trusted: SigningKey, *published: SigningKey, refused: bool = False) -> Facts:
    key = RepositoryKey(keyring="/k8s.gpg", trusted=(trusted,), line="v1.35", published=published)
    offers = Offers(versions=(TARGET,), refused={"v1.35": "NO_PUBKEY"} if refused else {}, key=key)
    return with_host(with_system(sample_facts(), "w1", clock=NOW), "w1", offers=offers)
