"""`explain`: describe a check, step, stage, warning, field or term, or print a page of the manual."""

import sys
from collections.abc import Iterator, Sequence
from difflib import get_close_matches
from typing import TYPE_CHECKING, Annotated, Any, NamedTuple

import typer

from kubectl_upgrade.checks.base import Level
from kubectl_upgrade.cli import manual
from kubectl_upgrade.cli.completion import explain_topics
from kubectl_upgrade.cli.terminal.output import OutputFlag, write_data
from kubectl_upgrade.cli.terminal.wrapping import columns_of, wrap_after, wrap_message, wrap_text
from kubectl_upgrade.model.errors import UsageError

if TYPE_CHECKING:
    from kubectl_upgrade.checks.base import Check
    from kubectl_upgrade.cli.views.terms import Term
    from kubectl_upgrade.steps.base import Step

_WIDTH = 100
_KEY = 15


def explain(
    name: Annotated[
        str,
        typer.Argument(
            metavar="NAME",
            autocompletion=explain_topics,
            help="What to explain, such as quorum, hop or guides/rollback. If omitted, the main topics are listed.",
        ),
    ] = "",
    *,
    output: OutputFlag = "text",
) -> None:
    """Explain a check, a step or a stage: what it reads or runs, what it prevents, and how to waive or undo it.

    It also explains warnings, fields and terms, and prints pages of the manual. Does not contact the cluster.
    """
    from kubectl_upgrade.checks import CHECKS
    from kubectl_upgrade.planner.order.stage_purposes import STAGES
    from kubectl_upgrade.repair.plans.steps import STEPS as REPAIR_STEPS
    from kubectl_upgrade.steps import STEPS

    known = (*CHECKS, *STEPS, *STAGES)
    if output != "text" and name in {"", *known}:
        write_data([entry for entry in _entries() if name in {"", entry["name"]}], output)
        return
    if not name:
        lines = _list()
    elif name in CHECKS:
        lines = _check(CHECKS[name])
    elif name in STEPS:
        lines = _step(name, STEPS[name])
    elif name in STAGES:
        lines = _stage(name, STAGES[name])
    elif name in REPAIR_STEPS and output == "text":
        lines = _repair_step(name, REPAIR_STEPS[name].title)
    else:
        meanings = _terms_named(name, known)
        if output != "text":
            write_data([term._asdict() for term in meanings], output)
            return
        lines = _terms(meanings)
    sys.stdout.write("".join(f"{line}\n" for line in lines))


def _terms_named(name: str, others: Sequence[str]) -> list[Term]:
    """The terms, warnings and fields of this name, or else its page. A UsageError may suggest `others`."""
    from kubectl_upgrade.cli.views.terms import Term, terms

    known = list(terms())
    if meanings := [term for term in known if term.name == name.partition("/")[0]]:
        return meanings
    if text := manual.read(name):
        return [Term(name, "page", text)]
    names = {*others, *manual.titles(), *(term.name for term in known)}
    typed = name.lower().replace("_", "-")
    similar, sections = get_close_matches(typed, names, n=3), manual.sections_about(name)[:3]
    # A path, or a whole heading such as `exit-codes`, means a section. Any other name is more likely a typo.
    means_section = "/" in name or any(section.endswith(f"/{typed}") for section in sections)
    close = sections if sections and (means_section or not similar) else similar
    meant = f"did you mean {' or '.join(close)}? " if close else ""
    raise UsageError(
        f"there is no check, step, stage, warning, field, term or page {name!r}",
        fix=f"{meant}`kubectl upgrade-cp explain` lists the checks, steps, stages and pages",
    )


def _terms(meanings: Sequence[Term]) -> Iterator[str]:
    for term in meanings:
        if term.kind == "page":
            for line in term.what.splitlines():  # indented lines are code, which must not be wrapped
                yield line if line.startswith("    ") else wrap_message(line, _width())
        else:
            yield from (f"{term.name} ({term.kind})", *_paragraph("  ", term.what))


def _entries() -> Iterator[dict[str, object]]:
    """All checks, steps and stages, for json and yaml."""
    from kubectl_upgrade.checks import CHECKS
    from kubectl_upgrade.planner.order.stage_purposes import STAGES
    from kubectl_upgrade.steps import STEPS

    for name, check in CHECKS.items():
        yield {"name": name, "kind": "check", "what": check.what, "waivable": check.waivable}
    for name, step in STEPS.items():
        yield {"name": name, "kind": "step", "what": step.TITLE}
    for name, what in STAGES.items():
        yield {"name": name, "kind": "stage", "what": what}


def _list() -> Iterator[str]:
    from kubectl_upgrade.checks import CHECKS
    from kubectl_upgrade.checks.topics import checks_by_topic
    from kubectl_upgrade.planner.order.stage_purposes import STAGES
    from kubectl_upgrade.steps import CURRENT_STEPS

    width = max(map(len, (*CHECKS, *CURRENT_STEPS, *STAGES, *manual.titles())))
    yield "Checks, and what each one requires (* may be waived):"
    for topic, checks in checks_by_topic().items():
        yield f"\n{topic}:"
        for check in checks:
            yield from wrap_text(f"{'*' if check.waivable else ' '} {check.name:<{width}}  ", check.what, sys.stdout)
    yield ""
    yield "Steps:"
    for name, step in CURRENT_STEPS.items():
        yield from wrap_text(f"  {name:<{width}}  ", step.TITLE, sys.stdout)
    yield ""
    yield from _paragraph("", "Stages, in the order of an upgrade, followed by those of rollbacks and maintenance:")
    for name, what in STAGES.items():
        yield from wrap_text(f"  {name:<{width}}  ", what, sys.stdout)
    yield "\nPages of the manual:"
    for name, title in manual.titles().items():
        yield from wrap_text(f"  {name:<{width}}  ", title, sys.stdout)


def _check(check: Check) -> Iterator[str]:
    yield from _head(check.name, "check", check.what, check.why)
    yield from _pair("levels", ", ".join(level.value for level in check.levels))
    yield from _pair("reads", _read(check))
    if check.kubeadm_errors:
        yield from _pair(
            "kubeadm", f"if the check is waived, kubeadm ignores the preflight errors {', '.join(check.kubeadm_errors)}"
        )
    yield from _pair("stops", _when(check))
    yield from _pair("waive", _waive(check))


def _repair_step(name: str, title: str) -> Iterator[str]:
    """The comment at the top of the step's script describes it."""
    from kubectl_upgrade import node

    comment = node.bundle()[f"actions/{name}.sh"].decode().partition("\n\n")[0].splitlines()[1:]
    yield from _head(name, "step of a repair", title, " ".join(line.lstrip("#") for line in comment))


def _read(check: Check) -> str:
    parts = ["the API server"] if check.reads else []
    if check.on_nodes:
        parts.append(f"on nodes: {', '.join(check.scripts)}")
    return "; ".join(parts) or "only the target version"


def _when(check: Check) -> str:
    if Level.BLOCKER not in check.levels:
        return "nothing: its findings are only reported"
    applies = (
        "`apply` before its first change (after that, it only warns)"
        if check.blocks_only_before_start
        else "every `apply`"
    )
    return f"`plan` and `check` (exit 4), and {applies}"


def _waive(check: Check) -> str:
    if Level.BLOCKER not in check.levels:
        return "nothing to waive"
    if check.mandatory:
        return "not possible: fix the cause"
    some = " (some of its findings cannot be waived)" if check.partly_mandatory else ""
    return f"--waive '{check.name}=REASON@until=YYYY-MM-DD' with plan or check{some}"


def _step(name: str, step: type[Step]) -> Iterator[str]:
    from kubectl_upgrade.steps.traits import actions_run

    yield from _head(name, "step", step.TITLE, step.__doc__ or "")
    yield from _pair("on", "the whole cluster" if step.ON == "cluster" else "a node")
    yield from _pair("kind", kind(step))
    if step.READS:
        yield from _pair("reads", f"on nodes: {', '.join(step.READS)}")
    if actions := actions_run(step):
        yield from _pair("runs", f"{', '.join(actions)} on the node; `show PLAN --text` prints it")
    if step.CHANGES:
        yield from _pair("changes", f"values that the plan pins: {', '.join(sorted(step.CHANGES))}")
    if not step.WAITS:
        yield from _pair("undo", step.UNDO or "not possible")
    for value in values(step):
        meaning = f": {value.meaning}" if value.meaning else ""
        yield from _pair("with", f"{value.name} ({value.default}){meaning}")


class Value(NamedTuple):
    """A value in a step's `with`."""

    name: str
    default: str
    """`required`, `optional`, `default 900`, or what `plan` writes instead of the default"""
    meaning: str


def kind(step: type[Step]) -> str:
    """Describe whether a step is a wait, a non-disruptive change or a change."""
    if step.WAITS:
        return "a wait: changes nothing and runs again on every resume"
    return "non-disruptive: it may run on many nodes at a time" if step.NON_DISRUPTIVE else "a change"


def values(step: Any) -> Iterator[Value]:
    """The values that a step accepts in its `with`."""
    from kubectl_upgrade.documents.codec import encode, fields_of
    from kubectl_upgrade.documents.schema import descriptions_of

    described = descriptions_of(step)
    for field in fields_of(step):
        default = "required" if field.required else _describe_default(encode(field.default))
        yield Value(field.key, default, described.get(field.name, ""))


def _describe_default(value: object) -> str:
    if value is None:
        return "optional"
    return f"default {str(value).lower() if isinstance(value, bool) else value}"


def _stage(name: str, what: str) -> Iterator[str]:
    yield f"{name} (stage)"
    yield ""
    yield from _paragraph("  ", what)
    yield ""
    yield from _pair("steps", "`show PLAN --verbose` lists the steps for each node")


def _head(name: str, kind: str, what: str, why: str) -> Iterator[str]:
    yield from wrap_text("", f"{name} ({kind}): {what}", sys.stdout)
    yield ""
    yield from _paragraph("  ", why)
    yield ""


def _pair(key: str, words: str) -> Iterator[str]:
    yield from _paragraph(f"  {key:<{_KEY - 2}}", words)


def _paragraph(prefix: str, text: str) -> list[str]:
    return wrap_after(prefix, " ".join(text.split()), _width())


def _width() -> int:
    return min(columns_of(sys.stdout) or _WIDTH, _WIDTH)
