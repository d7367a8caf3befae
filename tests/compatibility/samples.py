"""Files written by released versions: tests/data/released/COMMIT/ has a folder for each release."""

from pathlib import Path

RELEASES = sorted(path for path in (Path(__file__).parents[1] / "data/released").iterdir() if path.is_dir())


def releases_with(sample):
    """A release has samples only of what it has stored in a new form."""
    return [release for release in RELEASES if (release / sample).exists()]
