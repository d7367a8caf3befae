"""Versions of Kubernetes, such as v1.34.4."""

import re
from dataclasses import dataclass

WRITTEN = re.compile(r"v?(\d+)\.(\d+)\.(\d+)")


@dataclass(frozen=True, order=True)
class Version:
    """A release of Kubernetes."""

    major: int
    minor: int
    patch: int

    @classmethod
    def parse(cls, text: str) -> Version:
        """Parse v1.34.4 or 1.34.4."""
        found = WRITTEN.fullmatch(text)
        if not found:
            raise ValueError(f"not a version like v1.34.4: {text}")
        return cls(*(int(part) for part in found.groups()))

    def __str__(self) -> str:
        return f"v{self.number}"

    @property
    def number(self) -> str:
        """The version without its v, as packages have it."""
        return f"{self.major}.{self.minor}.{self.patch}"

    @property
    def minor_name(self) -> str:
        """The minor, as in names of directories and repositories."""
        return f"v{self.major}.{self.minor}"
