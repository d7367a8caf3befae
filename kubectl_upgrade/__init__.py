"""Upgrade kubeadm clusters from a reviewed plan file."""

from functools import cache

# Plans and bundles have only this version, so that they do not change with every commit.
__version__ = "0.2.0"


@cache
def full_version() -> str:
    """The version with its commit, such as `0.2.0+g1a2b3c4d`. It is valid under both SemVer and PEP 440."""
    from kubectl_upgrade.commit import UNKNOWN, find_commit  # noqa: PLC0415 - most commands do not need it

    commit, dot, dirty = find_commit().partition(".")
    return f"{__version__}+{UNKNOWN if commit == UNKNOWN else f'g{commit[:8]}'}{dot}{dirty}"
