"""Runs the scenarios and suites that have no result for the product's current code, and prints the verdict."""
# ruff: noqa: T201 - prints the verdict

import argparse
import fcntl
import math
import os
import signal
import sys
from pathlib import Path

from tools.proof import checkout, page
from tools.proof.items import Item, read_items
from tools.proof.results import RESULTS, CarryOver, read_results, write_results
from tools.proof.runner import busy_first, pending, run_items
from tools.proof.scenarios import DeclarationError
from tools.proof.verdict import report, verdict


class UsageError(Exception):
    """The command cannot do what it was asked to."""


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tools.proof", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="ITEM", help="run only these, even if they have a result")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--minutes", type=float, default=math.inf, help="run only what fits into this time")
    mode.add_argument("--verdict", action="store_true", help="run nothing")
    mode.add_argument("--explain", metavar="ITEM", help="record the cause of this item's unexplained failures")
    mode.add_argument("--carry-over", metavar="CODE", help="accept the results of this code for the current code")
    parser.add_argument("--repeat", nargs="+", default=[], metavar="ITEM", help="what --carry-over leaves out")
    parser.add_argument("--because", default="", metavar="TEXT", help="the reason for --explain or --carry-over")
    return parser


def _validate(arguments: argparse.Namespace) -> None:
    decides = bool(arguments.explain or arguments.carry_over)
    if decides != bool(arguments.because.strip()):
        raise UsageError("--explain and --carry-over need --because, and nothing else takes it")
    if arguments.repeat and not arguments.carry_over:
        raise UsageError("--repeat needs --carry-over; to run an item again, pass only its name")
    if arguments.names and (decides or arguments.verdict):
        raise UsageError("--verdict, --explain and --carry-over run nothing, so they take no items to run")
    if not arguments.explain and (changed := checkout.changed_since("HEAD")):
        raise UsageError(f"results belong to a commit, so commit or stash these files first: {', '.join(changed)}")


def _find(word: str, items: dict[str, Item]) -> Item:
    name = Path(word).name.removeprefix("test_").removesuffix(".py")
    if name not in items:
        raise UsageError(f"the proof has no item {word}; to list them, run: make proof ARGS=--verdict")
    return items[name]


def _explain(item: Item, because: str) -> None:
    results = read_results()
    failures = results.unexplained(item)
    if not failures:
        raise UsageError(f"{item.name} has no unexplained failure in {RESULTS}")
    for run in failures:
        run.explanation = because
    write_results(results)
    page.publish()


def _carry_over(old: str, repeat: list[Item], because: str) -> None:
    results, commit = read_results(), checkout.head()
    new = checkout.product_code(commit)
    known = {run.code for runs in results.runs.values() for run in runs} | {carry.new for carry in results.carried}
    if old == new or old not in known:
        raise UsageError(f"{old} is not an earlier code in {RESULTS}; to see those, run: make proof ARGS=--verdict")
    # A second decision about the same change corrects the first.
    results.carried = [carry for carry in results.carried if (carry.old, carry.new) != (old, new)]
    results.carried.append(CarryOver(old, new, commit, because, [item.name for item in repeat]))
    write_results(results)


def _lock_checkout() -> None:
    """Hold a lock until this process exits. A second proof would find the lab in use, and record false failures."""
    try:
        fcntl.flock(os.open(".", os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise UsageError(
            "another proof is running in this checkout; wait for it, or stop it with the kill command that it printed"
        ) from None


def _print_report(items: dict[str, Item]) -> str:
    """Returns the verdict."""
    results, code = read_results(), checkout.product_code("HEAD")
    print(*report(items.values(), results, code), sep="\n")
    return verdict(items.values(), results, code)


def _prove(arguments: argparse.Namespace) -> bool:
    """Whether all that was asked for has succeeded. A partial run can succeed while the proof is incomplete."""
    _validate(arguments)
    items, budget = read_items(), arguments.minutes * 60
    if arguments.explain:
        _explain(_find(arguments.explain, items), arguments.because)
        _print_report(items)
        return True
    if arguments.carry_over:
        _carry_over(arguments.carry_over, [_find(word, items) for word in arguments.repeat], arguments.because)
        _print_report(items)
        return True
    if arguments.verdict:
        return _print_report(items) == "PASSED"

    _lock_checkout()
    if named := list(dict.fromkeys(_find(word, items) for word in arguments.names)):
        outcomes = run_items(named, budget)
        _print_report(items)
        return all(outcomes.get(item.name) == "passed" for item in named)

    queue = pending(items.values(), read_results(), checkout.product_code("HEAD"))
    # With a budget not all items run, so those that have waited longest keep their turn.
    outcomes = run_items(queue if budget < math.inf else busy_first(queue), budget)
    result = _print_report(items)
    if result == "INCOMPLETE" and budget < math.inf:
        return "passed" in outcomes.values()
    return result == "PASSED" and not checkout.changed_since("HEAD")


def main() -> int:
    """Returns 1 if a test or the proof has not passed, 2 for wrong usage, and 130 after an interruption."""
    # A shell's background jobs ignore SIGINT, which the tests must not inherit.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    try:
        return 0 if _prove(_parser().parse_args()) else 1
    except (UsageError, DeclarationError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print(f"Interrupted. Commit {RESULTS}, and run make proof again to continue.", file=sys.stderr)
        return 130


if __name__ == "__main__":
    sys.exit(main())
