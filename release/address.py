"""The address of the repository. The project is not published, so only a release knows it: from REPOSITORY_URL."""

from __future__ import annotations

import os


def repository_url() -> str:
    """Such as `https://example.org/owner/name`; empty outside of a release."""
    return os.environ.get("REPOSITORY_URL", "").removesuffix("/")
