"""Judges saved recordings again, by the steps of this checkout. Needs no cluster."""
# ruff: noqa: T201 - it prints its results

import argparse
import re
import sys
from collections.abc import Iterable
from pathlib import Path

from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.planfile.read import load_checked
from tests.effects.judge import Entry, Listed, Verdict, judge
from tests.lab.place import Place

_EXAMPLES = Path(__file__).parents[2] / "plans"


def never_seen(listed: Iterable[Entry], seen: Iterable[Entry]) -> list[str]:
    """The entries that no recording confirms for any version, with the steps that list them."""
    confirmed = set(map(_without_versions, seen))
    steps: dict[str, set[str]] = {}
    for entry in listed:
        if entry.effect.kind != "other" and (text := _without_versions(entry)) not in confirmed:
            steps.setdefault(text, set()).add(entry.step)
    return [f"{text} ({', '.join(sorted(names))})" for text, names in sorted(steps.items())]


def _without_versions(entry: Entry) -> str:
    return re.sub(r"v?\b\d+\.\d+(\.\d+)?|v\d+\.\d+(\.\d+)?", "VERSION", f"{entry.effect.kind} {entry.effect.what}")


def _of_examples() -> Iterable[Entry]:
    for file in _EXAMPLES.glob("*.yaml"):
        if b"kind: UpgradePlan" in (data := file.read_bytes()):
            yield from Listed(load_checked(data, file.name)).entries


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.effects", description=__doc__)
    parser.add_argument("recording", nargs="*", type=Path, help="a directory; by default, all of this machine's lab")
    parser.add_argument("--unseen", action="store_true", help="also print the entries that no recording confirms")
    arguments = parser.parse_args()
    verdicts: list[Verdict] = []
    for directory in arguments.recording or sorted(Place.default().effects.glob("*")):
        if not (directory / "nodes.jsonl").exists():
            parser.error(f"{directory} is not a recording")
        try:
            verdicts.append(judge(directory))
        except PlanError as error:
            print(f"{directory}: skipped, because this checkout rejects one of its plans: {error}")
        else:
            print(f"{directory}: {verdicts[-1]}")
    if arguments.unseen:
        listed = [*_of_examples(), *(entry for verdict in verdicts for entry in verdict.listed)]
        unseen = never_seen(listed, (entry for verdict in verdicts for entry in verdict.seen))
        print(f"Listed for these plans or those in plans/, but seen in none of {len(verdicts)} recordings:")
        print("\n".join(f"  {line}" for line in unseen))
    return 0 if verdicts and not any(verdict.missing for verdict in verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
