"""The address of the repository. The project is not published, so only a release knows it: from REPOSITORY_URL."""

import os
import sys
from urllib.parse import urlsplit


def repository_url() -> str:
    """Such as `https://example.org/owner/name`; empty outside of a release."""
    return os.environ.get("REPOSITORY_URL", "").removesuffix("/")


def image_name() -> str:
    """The container image of the repository in GitHub's registry, without a tag; empty outside of a release."""
    path = urlsplit(repository_url()).path
    return f"ghcr.io{path.lower()}" if path else ""


if __name__ == "__main__":
    sys.stdout.write(f"{image_name()}\n")
