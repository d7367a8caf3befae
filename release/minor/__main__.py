"""Draft the files that support a new Kubernetes minor: `make minor MINOR=1.38`. A person completes them."""

import re
import sys
from pathlib import Path

from release.minor import lab
from release.minor.modules import MinorError, newest
from release.minor.rules import draft
from release.minor.source import Source

RULES = Path(__file__).parents[2] / "kubectl_upgrade/rules"


def main(minor: str) -> None:
    """Write the minor's rules and its directory for the lab. Existing files are kept."""
    if not re.fullmatch(r"1\.[0-9]+", minor):
        raise MinorError(f"MINOR={minor!r} is not a minor version; type for example: make minor MINOR=1.38")
    before = f"1.{int(minor[2:]) - 1}"
    new = Source.of(newest(minor))
    old = Source.of(newest(before))
    print(f"comparing {new.version} with {old.version}", file=sys.stderr)
    text = draft(old, new)
    rules = RULES / f"{minor}.yaml"
    if rules.exists():
        print(text, end="")
        print(f"{rules} exists and was not changed: the draft is printed instead", file=sys.stderr)
    else:
        rules.write_text(text)
        print(f"{rules} is written: review it, complete the fix of each flag, then run `make docs`", file=sys.stderr)
    folder = lab.MINORS / f"v{minor}"
    if folder.exists():
        print(f"{folder} exists and was not changed", file=sys.stderr)
        return
    try:
        lab.write(new, folder)
    except MinorError as error:
        raise MinorError(
            f"{error}\nThe rules are written, but {folder} is not: run this again when the cause is fixed"
        ) from error
    print(f"{folder} is written", file=sys.stderr)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:] or [""])
    except MinorError as error:
        sys.exit(f"Failed: {error}")
