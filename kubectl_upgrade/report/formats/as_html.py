"""Renders the report of a run as one HTML page, whose Content-Security-Policy forbids scripts, images and fonts.

A run consists of one or more *applies*, the calls of `apply` that worked on it. Its *targets* are usually nodes.
"""

from base64 import b64encode
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from hashlib import sha256
from heapq import nlargest
from importlib import resources
from xml.etree.ElementTree import Element

from kubectl_upgrade import full_version
from kubectl_upgrade.differences.summary import Differences
from kubectl_upgrade.report.availability import longest_gap, not_measured
from kubectl_upgrade.report.differences import ABOUT, notes, title
from kubectl_upgrade.report.formats.html_elements import document, tag
from kubectl_upgrade.report.formats.timeline import LEGEND, NOTES, timeline
from kubectl_upgrade.report.operating_system import NODE_COLUMNS, PACKAGE_COLUMNS, node_rows, packages
from kubectl_upgrade.report.run_report import Apply, RunReport, TargetReport
from kubectl_upgrade.report.run_summary import (
    CHANGES_TITLE,
    IMPACT_TITLE,
    NODE_TIME_COLUMNS,
    REHEARSAL,
    UNFOLDED_NODES,
    change_sections,
    describe_start,
    format_time,
    has_not_ended,
    headline,
    how_apply_ended,
    impact_sections,
    interruptions,
    needing_attention,
    node_times,
    record_lines,
    total_time,
    working_seconds,
)
from kubectl_upgrade.report.times import TIMES_TITLE, NodeTimes
from kubectl_upgrade.text.formatting import duration, several

_DETAILED_TARGETS = 200
_NOT_ENDED = " shows whether this run is still in progress. If it is not, run apply again to continue where it stopped."


def html_of(report: RunReport) -> str:
    """The report as an HTML page."""
    style = (resources.files("kubectl_upgrade.report.formats") / "report.css").read_text()
    allowed = b64encode(sha256(style.encode()).digest()).decode()
    policy = f"default-src 'none'; style-src 'sha256-{allowed}'; base-uri 'none'; form-action 'none'"
    cluster = report.plan.cluster
    head = tag(
        "head",
        tag("meta", charset="utf-8"),
        tag("meta", http_equiv="Content-Security-Policy", content=policy),
        tag("meta", name="viewport", content="width=device-width, initial-scale=1"),
        tag("meta", name="color-scheme", content="light dark"),
        tag("title", f"{cluster.name}: {' to '.join(map(str, report.plan.version_path))}"),
        _style(style),
    )
    outcome = _statements(CHANGES_TITLE, change_sections(report)), _statements(IMPACT_TITLE, impact_sections(report))
    top = _rehearsal(report), _header(report), _figures(report), *outcome, _trouble(report)
    body = tag(
        "body",
        tag("main", *top, *_sections(report)),
        tag("footer", f"Report written by upgrade-cp {full_version()} · run {report.run} · all times are UTC"),
    )
    return document(tag("html", head, body, lang="en"))


def _style(text: str) -> Element:
    """The CSS without changes: the policy contains its hash."""
    element = Element("style")
    element.text = text
    return element


def _rehearsal(report: RunReport) -> Element | None:
    return tag("p", REHEARSAL, class_="rehearsal") if report.rehearsal else None


def _header(report: RunReport) -> Element:
    way = " → ".join(map(str, report.plan.version_path))
    began = f"Started {describe_start(report.applies[0])}" if report.applies else ""
    return tag(
        "header",
        tag("p", tag("span", report.state, class_=f"state {report.state}"), tag("span", way, class_="way")),
        tag("h1", headline(report)),
        tag("p", f"{began} · plan ", tag("code", report.digest[:19], title=report.digest), class_="quiet"),
    )


def _figures(report: RunReport) -> Element:
    """The four key figures at the top of the page, each with a name, a value and a detail."""
    done, planned = report.nodes
    roles = Counter(target.role for target in report.targets)
    nodes = f"{several(roles['control plane'], 'control plane')}, {several(roles['worker'], 'worker')}"
    left = interruptions(report)
    figures = (
        ("Run time", duration(report.seconds), _span(report)),
        ("Nodes done", f"{done} of {planned}", nodes),
        ("API requests", *_api(report)),
        ("Interruptions", str(len(left)) if left else "none", _kinds(report, left)),
    )
    cells = ((tag("dt", name), tag("dd", value), tag("dd", more, class_="quiet")) for name, value, more in figures)
    return tag("dl", *(tag("div", *cell) for cell in cells), class_="figures")


def _api(report: RunReport) -> tuple[str, str]:
    figures = report.availability.values()
    if not figures:
        return "not measured", ""
    failed, requests = sum(seen.failed for seen in figures), sum(seen.requests for seen in figures)
    details = longest_gap(figures), not_measured(report.unmeasured)
    return f"{failed} of {requests} failed", "; ".join(filter(None, details))


def _kinds(report: RunReport, left: list[Apply]) -> str:
    """Count the applies by how they ended: `1 failed, 2 interrupted`."""
    counts = Counter(how_apply_ended(report, apply) for apply in left)
    return ", ".join(f"{count} {how}" for how, count in counts.items())


def _span(report: RunReport) -> str:
    """The detail for the run time: how much time passed between applies if that is significant, or else the end."""
    if not report.applies:
        return ""
    whole = (report.applies[-1].ended - report.applies[0].began).total_seconds()
    if whole > report.seconds * 1.1:
        return f"plus {duration(whole - report.seconds)} between applies"
    return f"until {format_time(report.applies[-1].ended)}"


def _trouble(report: RunReport) -> Element | None:
    """What needs attention: failed and skipped targets, skipped trials, and how to continue."""
    targets = needing_attention(report)
    items = [*map(_problem, targets), *(tag("li", str(skipped)) for skipped in report.skipped)]
    parts = [tag("ul", *items)] if items else []
    if has_not_ended(report):
        parts.append(tag("p", tag("code", "kubectl upgrade-cp status"), _NOT_ENDED))
    elif report.state != "ended elsewhere" and report.applies and report.applies[-1].how in {"failed", "stopped"}:
        last = report.applies[-1]
        already_shown = any(last.message == target.why for target in targets)
        parts += [
            part for part in (None if already_shown else _message(last.message), _fix(last.fix)) if part is not None
        ]
    return tag("section", tag("h2", "Needs attention"), *parts, class_="trouble") if parts else None


def _statements(heading: str, sections: Mapping[str, Sequence[str]]) -> Element:
    rows = [
        (tag("th", name, scope="row"), tag("td", *(tag("p", line) for line in lines)))
        for name, lines in sections.items()
    ]
    return tag("section", tag("h2", heading), _table(("", ""), rows), class_="record")


def _problem(target: TargetReport) -> Element:
    return tag("li", tag("b", target.name), f" {target.result}", _message(target.why))


def _message(text: str) -> Element | None:
    return tag("pre", text) if text else None


def _fix(text: str) -> Element | None:
    return tag("p", tag("b", "Next: "), text, class_="fix") if text else None


def _sections(report: RunReport) -> Iterator[Element]:
    detailed = _detailed_targets(report)
    if report.applies:
        legend = (tag("li", tag("i", class_=f"key {kind}"), words) for kind, words in LEGEND)
        yield tag(
            "section",
            tag("h2", "Timeline"),
            tag("ul", *legend, class_="legend"),
            *timeline(report, detailed),
            _left_out(report, detailed),
            tag("p", NOTES, class_="quiet small"),
        )
    pairs = ((tag("th", name, scope="row"), tag("td", text)) for name, text in record_lines(report))
    yield tag("section", tag("h2", "Audit record"), _table(("", ""), list(pairs)), class_="record")
    if rows := node_rows(report):
        lists = (_packages(names, updates) for names, updates in packages(report))
        nodes = _node_table(_plain_table(NODE_COLUMNS, rows), len(rows))
        yield tag("section", tag("h2", "Operating system"), nodes, *lists, class_="every")
    yield tag("section", tag("h2", "Stages"), _stages(report), class_="stages")
    yield tag("section", tag("h2", TIMES_TITLE), _times(report))
    yield tag(
        "section",
        tag("h2", "Applies"),
        tag("ol", *(_apply(report, apply) for apply in report.applies), class_="applies"),
    )
    steps = (_steps(report, target) for target in detailed)
    yield tag("section", tag("h2", "Steps"), _left_out(report, detailed), *steps, class_="every")
    if report.differences:
        yield _differences(report.differences)


def _detailed_targets(report: RunReport) -> list[TargetReport]:
    """The targets whose steps the page shows. With all steps of thousands of nodes, it would not fit into a ticket."""

    def importance(target: TargetReport) -> tuple[bool, bool, float]:
        has_trouble = target.result == "skipped" or any(work.how in {"failed", "open"} for work in target.works)
        return target.role != "worker", has_trouble, report.times.get(target.name, NodeTimes()).total

    started = [target for target in report.targets if target.works]
    chosen = {target.name for target in nlargest(_DETAILED_TARGETS, started, key=importance)}
    return [target for target in started if target.name in chosen]


def _left_out(report: RunReport, detailed: Sequence[TargetReport]) -> Element | None:
    """A note that says how many targets are shown without their steps; None if all have them."""
    if not (more := sum(bool(target.works) for target in report.targets) - len(detailed)):
        return None
    text = "Of the workers, those that failed or were interrupted are shown, and the slowest. "
    text += f"The steps of {several(more, 'other')} are in the JSON report."
    return tag("p", text, class_="quiet small")


def _node_table(table: Element, rows: int) -> Element:
    return tag("details", tag("summary", several(rows, "row")), table) if rows > UNFOLDED_NODES else table


def _differences(differences: Differences) -> Element:
    about = tag("p", ABOUT, class_="quiet") if differences.changed else None
    changed = (
        tag("details", tag("summary", title(diff, differences)), tag("pre", *map(_diff_line, diff.lines)))
        for diff in differences.changed
    )
    others = tag("ul", *(tag("li", note) for note in notes(differences)))
    return tag("section", tag("h2", "Differences"), about, *changed, others, class_="every")


def _diff_line(line: str) -> Element:
    return tag({"+": "ins", "-": "del"}.get(line[:1], "span"), f"{line}\n")


def _packages(names: str, updates: Sequence[Sequence[str]]) -> Element:
    summary = tag("summary", tag("b", names), tag("span", f" {several(len(updates), 'package')}"))
    return tag("details", summary, _plain_table(PACKAGE_COLUMNS, updates))


def _plain_table(names: Sequence[str], rows: Sequence[Sequence[str]]) -> Element:
    cells = [(tag("th", first, scope="row"), *(tag("td", text) for text in others)) for first, *others in rows]
    return _table(tuple(name.capitalize() for name in names), cells)


def _stages(report: RunReport) -> Element:
    rows = []
    for stage in report.stages:
        took = duration(working_seconds(report, stage.began, stage.ended)) if stage.began and stage.ended else ""
        state = "whole" if stage.done == stage.planned else "part"
        skipped = f", {stage.skipped} skipped" if stage.skipped else ""
        done = tag("td", f"{stage.done} of {stage.planned}{skipped}", class_=f"number {state}")
        hop, _, name = stage.stage.partition("/")
        rows.append(
            (
                tag("th", f"{hop}/", tag("wbr"), name, scope="row"),
                done,
                _number(format_time(stage.began)),
                _number(took),
            )
        )
    return _table(("Stage", "Targets done", "Started", "Duration"), rows)


def _times(report: RunReport) -> Element:
    cells = [
        (tag("th", name, scope="row"), tag("td", result), *map(_number, seconds))
        for name, result, *seconds in node_times(report)
    ]
    names = tuple(name if name == "kubeadm" else name.capitalize() for name in NODE_TIME_COLUMNS)
    return _node_table(_table(names, cells), len(cells))


def _apply(report: RunReport, apply: Apply) -> Element:
    what = tag("span", how_apply_ended(report, apply), class_=f"state {apply.how}")
    took = duration((apply.ended - apply.began).total_seconds())
    line = tag("p", tag("b", describe_start(apply)), f", {took} ", what)
    return tag("li", line, _message(apply.message), _fix(apply.fix))


def _steps(report: RunReport, target: TargetReport) -> Element:
    rows = []
    for work in target.works:
        took = f"{(work.ended - work.began).total_seconds():.1f} s" if work.ended else ""
        how = tag("td", {"already": "already done", "open": "interrupted"}.get(work.how, work.how), class_=work.how)
        step = tag("th", work.step, scope="row")
        rows.append((step, tag("td", work.stage, class_="quiet"), _number(format_time(work.began)), _number(took), how))
    summary = tag("summary", tag("b", target.name), tag("span", f" {target.result}, {total_time(report, target)}"))
    return tag("details", summary, _table(("Step", "Stage", "Started", "Duration", ""), rows))


def _number(text: str) -> Element:
    return tag("td", text, class_="number")


def _table(names: tuple[str, ...], rows: Sequence[Sequence[Element]]) -> Element:
    """A table. Each column's name is aligned like its cells."""
    classes = [cell.get("class", "").partition(" ")[0] for cell in rows[0]] if rows else [""] * len(names)
    cells = (tag("th", name, scope="col", class_=kind) for name, kind in zip(names, classes, strict=True))
    head = tag("thead", tag("tr", *cells))
    table = tag("table", head, tag("tbody", *(tag("tr", *cells) for cells in rows)))
    return tag("div", table, class_="scroll")
