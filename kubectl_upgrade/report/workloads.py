"""The sections of a summary or report about the health of workloads.

The *comparison* says how their health at the end of a run differs from that at its start. The *health gate* stops a run
when a workload gets worse. An *excuse* is its recorded reason for continuing anyway, such as a scale-down.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from kubectl_upgrade.model.run.comparison import ALL_HEALTHY, Comparison, Problem
from kubectl_upgrade.model.run.excuse import Excuse, Kind
from kubectl_upgrade.text.formatting import several, some_of, visible

if TYPE_CHECKING:
    from kubectl_upgrade.model.run import journal_event
    from kubectl_upgrade.report.skipped_trials import SkippedTrial

_NAMED = 4


def comparison_of(health: journal_event.Health | None) -> Comparison | None:
    """None if the run has recorded none, for example because it has not reached its end."""
    return Comparison.of(health.comparison) if health and health.comparison else None


def health_verdict(health: journal_event.Health | None) -> str:
    """Return one sentence about the health of the workloads at the end of the run."""
    if health is None:
        return "The final comparison of the workloads was done by another client, whose report has the result."
    if comparison := comparison_of(health):
        return comparison.verdict
    if count := len(gate_excuses(health)):
        return f"The health gate passed with {several(count, 'exception')} ({health.workloads} compared)."
    return f"{ALL_HEALTHY} ({health.workloads} compared)." if health.workloads else "No workloads were compared."


def gate_excuses(health: journal_event.Health | None) -> list[Excuse]:
    """The excuses that the health gate has used."""
    return list(map(Excuse.of, health.excuses)) if health else []


def all_excuses(health: journal_event.Health | None, skipped: Iterable[SkippedTrial]) -> list[Excuse]:
    """Return the gate's excuses, and one for each other unhealthy or unread workload and each skipped test.

    This is the key `excuses` of the JSON report. Programs rely on it being empty only after a flawless run.
    """
    excuses = gate_excuses(health)
    named = {excuse.subject for excuse in excuses if excuse.kind is not Kind.SCALED_DOWN}
    comparison = comparison_of(health) or Comparison(compared=0)
    changed = (*comparison.worse, *comparison.not_worse)
    for kind, problems in ((Kind.NOT_COMPARED, changed), (Kind.UNSTABLE, comparison.still_unhealthy)):
        excuses += (
            Excuse(kind, problem.subject, f"it {problem.problem}")
            for problem in problems
            if problem.subject not in named
        )
    for text in comparison.unread:
        subject, _, why = text.partition(": ")
        excuses.append(Excuse(Kind.NOT_READABLE, subject, why))
    for trial in skipped:
        excuses += (Excuse(Kind.TEST_SKIPPED, f"{trial.step} on {node}", trial.reason) for node in trial.nodes)
    return excuses


def workload_sections(health: journal_event.Health | None, most: int | None = None) -> dict[str, list[str]]:
    """The details of the verdict, as lines under their headings. `most` limits the lines of each section.

    With that limit, what is not worse is left to `not_worse_line`.
    """
    comparison, excuses = comparison_of(health) or Comparison(compared=0), gate_excuses(health)
    if comparison_of(health):  # nothing is wrong with these, and autoscalers cause many
        excuses = [excuse for excuse in excuses if excuse.kind is not Kind.SCALED_DOWN]
    listed = {problem.subject for problem in (*comparison.worse, *comparison.still_unhealthy)}
    sections = {
        "Worse than before": _problem_lines(comparison.worse, excuses, most),
        "Still unhealthy, as before the run": _problem_lines(comparison.still_unhealthy, excuses, most),
        "Not compared": list(comparison.unread),
        "Did not stop the run": list(
            _excuse_lines((excuse for excuse in excuses if excuse.subject not in listed), most)
        ),
    }
    if most is None:
        for label, problems in _not_worse(comparison).items():
            sections[label] = _problem_lines(problems, (), most)
    return {heading: first_lines(lines, most) for heading, lines in sections.items() if lines}


def not_worse_line(health: journal_event.Health | None) -> str:
    """The summary's line about what has recovered or is still starting. Empty if there is nothing to say."""
    groups = _not_worse(comparison_of(health) or Comparison(compared=0))
    names = {label: [problem.subject for problem in problems] for label, problems in groups.items() if problems}
    return visible(" ".join(f"{label}: {some_of(subjects, _NAMED)}." for label, subjects in names.items()))


def _not_worse(comparison: Comparison) -> dict[str, tuple[Problem, ...]]:
    return {
        "Still starting": comparison.starting,
        "One-off pods that failed": comparison.one_off_failures,
        "Failed and recovered": comparison.recovered,
    }


def first_lines(lines: Sequence[str], most: int | None) -> list[str]:
    """Up to `most` lines of a section, safe to print."""
    shown = [visible(line) for line in lines[:most]]
    if more := len(lines) - len(shown):
        shown.append(f"and {more} more, which `kubectl upgrade-cp report` lists")
    return shown


def _problem_lines(problems: Sequence[Problem], excuses: Iterable[Excuse], most: int | None) -> list[str]:
    """Return a line for each problem, with its excuse if it has one.

    If `most` is set, workloads that only lack their pods on a NotReady Node get no line. That Node's line names them.
    """
    beside = {excuse.subject: f"; {excuse.kind}: {excuse.evidence}" for excuse in excuses}
    lines = []
    for problem in problems:
        line = f"{problem.subject} {problem.problem}"
        if most and problem.not_ready_nodes:
            continue
        if most and problem.kind == "Node":
            affected = [other.subject for other in problems if problem.name in other.not_ready_nodes]
            if affected:
                line += f", which affects {some_of(affected, most)}"
        lines.append(line + beside.get(problem.subject, ""))
    return lines


def _excuse_lines(excuses: Iterable[Excuse], most: int | None) -> Iterator[str]:
    """One line for each kind and evidence, with up to `most` subjects."""
    alike: dict[tuple[Kind, str], list[str]] = {}
    for excuse in excuses:
        alike.setdefault((excuse.kind, excuse.evidence), []).append(excuse.subject)
    for (kind, evidence), subjects in alike.items():
        yield f"{kind}: {some_of(subjects, most or len(subjects))} ({evidence})"
