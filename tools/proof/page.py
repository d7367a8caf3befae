"""Generates the tables of what was tested from the declarations and the results.

A table replaces the text between `<!-- generated: NAME -->` and `<!-- end -->`. It does not depend on the product's
current code, so only a new result or declaration changes it.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from tools.proof.items import Item, item_of, read_suites
from tools.proof.results import Results, read_results
from tools.proof.scenarios import RUN_ONCE, TRAITS, Scenario, read_scenarios

PAGE = Path("docs/reference/tested.md")
PUBLISHED = (PAGE, Path("README.md"))
GENERATED = re.compile(r"<!-- generated: ([\w-]+) -->\n.*?<!-- end -->", re.DOTALL)


def _row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |"


def _head(*cells: str) -> str:
    return f"{_row(*cells)}\n|{'---|' * len(cells)}"


def _last_pass(item: Item, results: Results) -> str:
    """The cell of an item that has passed."""
    run = results.last_pass(item)
    if run is None:
        raise ValueError(f"{item.name} has no pass")
    cell = f"{run.finished[:10]}, `{run.commit[:8]}`"
    if any(later.failed and later.finished > run.finished for later in results.runs_of(item)):
        return f"{cell}; **has failed since**"
    if results.unexplained(item):
        return f"{cell}; **has an unexplained failure**"
    return cell


def _coverage(passed: list[Scenario]) -> Iterator[str]:
    has_run = {trait for scenario in passed for trait in scenario.traits}
    yield _head("", "Tested on a real cluster", "Run once, outside the test suite", "Not tested")
    for kind, traits in TRAITS.items():
        columns = (has_run, RUN_ONCE - has_run, set(traits) - has_run - RUN_ONCE)
        yield _row(kind, *(", ".join(one for one in traits if one in column) for column in columns))


def _untested(passed: list[Scenario]) -> str:
    has_run = RUN_ONCE | {trait for scenario in passed for trait in scenario.traits}
    never = ", ".join(trait for traits in TRAITS.values() for trait in traits if trait not in has_run)
    return f"**Never tested:** {never}."


def _scenarios(passed: list[Scenario], results: Results) -> Iterator[str]:
    yield _head("Scenario", "Cluster", "What it proves", "Last pass")
    for scenario in passed:
        cluster = [f"{' and '.join(scenario.nodes)} nodes", scenario.versions, *scenario.has]
        last_pass = "Run by CI" if scenario.in_ci else _last_pass(item_of(scenario), results)
        yield _row(f"`{scenario.name}`", "; ".join(cluster), scenario.proves, last_pass)


def _suites(passed: list[Item], results: Results) -> Iterator[str]:
    if passed:
        yield _head("Suite", "What it proves", "Last pass")
    for suite in passed:
        yield _row(f"`{suite.name}`", suite.proves, _last_pass(suite, results))


def _without_pass(names: list[str]) -> str:
    if not names:
        return ""
    return f"**No recorded pass:** {', '.join(f'`{name}`' for name in names)}."


def tables() -> dict[str, str]:
    """The text of each table by its name."""
    results, scenarios, suites = read_results(), read_scenarios(), read_suites()
    passed = [one for one in scenarios if one.in_ci or results.last_pass(item_of(one))]
    passed.sort(key=lambda one: not one.in_ci)
    waiting = [one for one in scenarios if one not in passed]
    passed_suites = [one for one in suites if results.last_pass(one)]
    waiting_suites = [one for one in suites if one not in passed_suites]
    lines = {
        "untested": [_untested(passed)],
        "coverage": _coverage(passed),
        "scenarios": [_without_pass([one.name for one in waiting]), "", *_scenarios(passed, results)],
        "suites": [_without_pass([one.name for one in waiting_suites]), "", *_suites(passed_suites, results)],
    }
    return {name: "\n".join(table).strip() for name, table in lines.items()}


def with_tables(text: str, current: dict[str, str]) -> str:
    """The text of a file, with its generated tables replaced."""
    return GENERATED.sub(lambda found: f"<!-- generated: {found[1]} -->\n\n{current[found[1]]}\n\n<!-- end -->", text)


def publish() -> None:
    """Update the tables in the manual and in the README."""
    current = tables()
    for file in PUBLISHED:
        file.write_text(with_tables(file.read_text(), current))


if __name__ == "__main__":
    publish()
