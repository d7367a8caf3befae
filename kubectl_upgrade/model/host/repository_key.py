"""The OpenPGP key with which apt verifies a node's Kubernetes repository."""

from dataclasses import dataclass
from datetime import UTC, datetime
from math import inf

# how long before its expiry a key is reported, and a plan tries to refresh it
_NOTICE_SECONDS = 60 * 24 * 3600


@dataclass(frozen=True, slots=True)
class SigningKey:
    """A primary key."""

    fingerprint: str
    expires: int | None
    """seconds since 1970; None if it never expires"""

    @property
    def valid_until(self) -> float:
        return inf if self.expires is None else self.expires

    def expires_soon(self, now: float) -> bool:
        """Whether it has expired or is about to."""
        return self.valid_until < now + _NOTICE_SECONDS

    def expiry(self, now: float) -> str:
        """`expires on 2026-12-29`, for a message."""
        if self.expires is None:
            return "never expires"
        day = datetime.fromtimestamp(self.expires, UTC).date()
        return f"{'expired' if self.expires <= now else 'expires'} on {day}"


@dataclass(frozen=True, slots=True, kw_only=True)
class RepositoryKey:
    """What a node trusts for its Kubernetes repository, and what that repository publishes (offers.sh)."""

    keyring: str
    """path of the file on the node"""
    trusted: tuple[SigningKey, ...]
    """the keys in that file; at least one"""
    line: str
    """the minor whose repository was asked for its Release.key (`v1.35`)"""
    published: tuple[SigningKey, ...] = ()
    """the keys in Release.key; empty if it could not be downloaded"""
    renewed_line: str = ""
    """another minor whose repository has a later expiry date; others are only asked while the key expires soon"""
    renewed: tuple[SigningKey, ...] = ()
    """the trusted keys with the signatures from that repository"""

    @property
    def current(self) -> SigningKey:
        """The trusted key that the repository also publishes; otherwise the one that expires last."""
        published = {key.fingerprint for key in self.published}
        return max(self.trusted, key=lambda key: (key.fingerprint in published, key.valid_until))

    @property
    def refreshed(self) -> SigningKey:
        """`current` after a refresh, which never shortens its validity."""
        current = self.current
        copies = [key for key in (*self.published, *self.renewed) if key.fingerprint == current.fingerprint]
        return max((current, *copies), key=lambda key: key.valid_until)

    @property
    def untrusted(self) -> tuple[str, ...]:
        """Fingerprints that the repository publishes and the node does not have."""
        trusted = {key.fingerprint for key in self.trusted}
        return tuple(key.fingerprint for key in self.published if key.fingerprint not in trusted)

    def expires_soon(self, now: float) -> bool:
        """Whether the key has expired or is about to, even after a refresh."""
        return self.refreshed.expires_soon(now)

    def needs_refresh(self, now: float) -> bool:
        """Whether a later expiry date is published, or may be by the time a plan is applied."""
        return self.refreshed != self.current or self.expires_soon(now)

    @property
    def mismatch(self) -> str:
        """Describes published keys that the node does not trust; empty if there are none."""
        if not self.untrusted:
            return ""
        return (
            f"the {self.line} repository publishes the signing key {', '.join(self.untrusted)}, but {self.keyring} "
            f"has {self.current.fingerprint}"
        )

    @property
    def how_to_renew(self) -> str:
        """The fix for a key that no repository has extended."""
        return (
            f"copy Release.key of the newest minor version on pkgs.k8s.io to the {self.line} repository of your "
            f"mirror, or install it on the nodes as {self.keyring} (see `kubectl upgrade-cp explain guides/packages`)"
        )
