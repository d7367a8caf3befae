"""The timeline of a run as SVG: one row each for the API, etcd and every node.

The axis shows only the *applies*, the calls of `apply` that worked on the run. The time between two of them is a
*break* of fixed width.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from xml.etree.ElementTree import Element

from kubectl_upgrade.report.availability import longest_gap
from kubectl_upgrade.report.formats.html_elements import tag
from kubectl_upgrade.report.run_report import RunReport, TargetReport, Work
from kubectl_upgrade.report.run_summary import UNFOLDED_NODES, format_time, total_time
from kubectl_upgrade.report.times import kind_of
from kubectl_upgrade.text.formatting import duration, several

LEGEND = (
    ("prepare", "download and back up"),
    ("drain", "drain"),
    ("kubeadm", "kubeadm"),
    ("rest", "packages and kubelet"),
    ("waits", "waits"),
    ("well", "API available, etcd healthy"),
    ("unmeasured", "API not measured"),
    ("failed", "failed or unavailable"),
    ("less", "etcd member down"),
)

NOTES = (
    "A dotted line marks the time between two applies. The etcd row shows healthy members; a member counts as "
    "down while its node is upgraded."
)

# in percent of the width: the minimum width of a bar and of a failed bar, and the minimum distance between two marks
_MIN_BAR, _MIN_FAILED, _MIN_DISTANCE = 0.25, 0.7, 13.0
_HEIGHT = 20
# width of one break, and of all breaks at most, in percent of the axis
_BREAK, _ALL_BREAKS = 2.5, 30.0
# possible seconds between two marks, and how many marks there should be at most
_STEPS = (5, 10, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14400, 28800, 86400)
_MARKS = 6


def timeline(report: RunReport, targets: Sequence[TargetReport]) -> Iterator[Element]:
    """A table with the timeline. If there are many nodes, the rest go into a second, collapsed table."""
    axis = Axis([(apply.began, apply.ended) for apply in report.applies])
    cluster = [row for row in (_api(report, axis), _etcd(report, axis)) if row is not None]
    lanes = [_lane(report, target, axis) for target in targets]
    yield _table_timeline(axis, [*cluster, *lanes[:UNFOLDED_NODES]])
    if lanes[UNFOLDED_NODES:]:
        summary = tag("summary", f"{len(lanes) - UNFOLDED_NODES} more")
        yield tag("details", summary, _table_timeline(axis, lanes[UNFOLDED_NODES:]))


def _table_timeline(axis: Axis, rows: Sequence[Element]) -> Element:
    texts: list[Element] = []
    last = -_MIN_DISTANCE
    for mark in axis.marks():
        if mark.x - last >= _MIN_DISTANCE and mark.x <= 100 - _MIN_DISTANCE / 1.5:
            texts.append(tag("text", mark.text, x=f"{mark.x:.2f}%", y=12))
            last = mark.x
    scale = tag("svg", *texts, class_="scale", height=16, width="100%", aria_hidden="true")
    head = tag("tr", tag("th", "", scope="col"), tag("td", scale), tag("th", "Total", scope="col", class_="number"))
    return tag("table", tag("thead", head), tag("tbody", *rows), class_="timeline")


def _row(name: str, about: str, marks: Sequence[Element], axis: Axis, figure: str) -> Element:
    """`about` describes the row for screen readers."""
    breaks = (
        tag("line", tag("title", mark.text), x1=f"{mark.x:.2f}%", x2=f"{mark.x:.2f}%", y1=0, y2=_HEIGHT, class_="break")
        for mark in axis.breaks()
    )
    lane = tag("svg", *breaks, *marks, height=_HEIGHT, width="100%", role="img", aria_label=about)
    return tag("tr", tag("th", name, scope="row"), tag("td", lane), tag("td", figure, class_="number"))


def _bar(axis: Axis, since: datetime, until: datetime, kind: str, tooltip: str, *, part: float = 1.0) -> Element:  # noqa: PLR0913 - the properties of a bar
    """`part` is the bar's share of the row's height."""
    left, right = axis.x(since), axis.x(until)
    width, height = max(right - left, _MIN_FAILED if kind == "failed" else _MIN_BAR), (_HEIGHT - 4) * part
    place = {"x": f"{left:.2f}%", "width": f"{width:.2f}%", "y": f"{_HEIGHT - 2 - height:g}", "height": f"{height:g}"}
    return tag("rect", tag("title", tooltip), **place, class_=kind, rx=1)


def _lane(report: RunReport, target: TargetReport, axis: Axis) -> Element:
    marks = [_work(work, axis) for work in (*target.works, *target.soaks)]
    about = f"{target.name}: {target.result}, {several(len(target.works), 'step')}"
    return _row(target.name, about, marks, axis, total_time(report, target))


def _work(work: Work, axis: Axis) -> Element:
    """The bar of a step. An interrupted step has no end, and is marked at its start."""
    if work.ended is None:
        return _bar(axis, work.began, work.began, "failed", f"{work.step}, {format_time(work.began)}: interrupted")
    took = (work.ended - work.began).total_seconds()
    tooltip = f"{work.step}, {format_time(work.began)}, {took:.1f} s{': failed' if work.how == 'failed' else ''}"
    kind = "failed" if work.how == "failed" else kind_of(work.step)
    return _bar(axis, work.began, work.ended, kind, tooltip)


def _api(report: RunReport, axis: Axis) -> Element | None:
    if not report.measured:
        return None
    marks = [_bar(axis, m.since, m.until, "well", "the API was available", part=0.4) for m in report.measured]
    for period in report.unmeasured:
        tooltip = f"not measured for {duration(period.seconds)} from {format_time(period.since)}: {period.reason}"
        until = period.since + timedelta(seconds=period.seconds)
        marks.append(_bar(axis, period.since, until, "unmeasured", tooltip, part=0.4))
    for outage in report.outages:
        tooltip = f"{outage.kind}: failed {outage.failed}, gap {outage.seconds:.1f} s from {format_time(outage.since)}"
        marks.append(_bar(axis, outage.since, outage.since + timedelta(seconds=outage.seconds), "failed", tooltip))
    gap = longest_gap(report.availability.values())
    return _row("API", f"API: {gap}", marks, axis, gap.removeprefix("longest "))


def _etcd(report: RunReport, axis: Axis) -> Element | None:
    if not report.etcd:
        return None
    members = len(report.plan.control_planes)
    least = min(count for _, count in report.etcd)
    ends = [at for at, _ in report.etcd[1:]] + [report.applies[-1].ended]
    marks = []
    for (at, count), end in zip(report.etcd, ends, strict=True):
        kind = "well" if count == members else "less"
        marks.append(_bar(axis, at, end, kind, f"{count} of {members} members", part=count / members))
    healthy = f"{least}\N{EN DASH}{members} healthy" if least < members else f"{members} healthy"
    return _row("etcd", f"etcd: at least {least} of {members} members", marks, axis, healthy)


@dataclass(frozen=True, slots=True)
class Mark:
    """A text on the axis: a time of day, or the length of a break."""

    x: float
    """percent from the left"""
    text: str


class Axis:
    """Converts times to percent of the width."""

    def __init__(self, parts: Sequence[tuple[datetime, datetime]]) -> None:
        """`parts`: begin and end of each apply, in order."""
        self._parts = parts
        self._break = min(_BREAK, _ALL_BREAKS / len(parts))
        self._seconds = sum((end - begin).total_seconds() for begin, end in parts) or 1.0
        self._scale = (100 - self._break * (len(parts) - 1)) / self._seconds

    def x(self, at: datetime) -> float:
        """Percent from the left. A time in a break is at the end of the apply before it."""
        left = 0.0
        for begin, end in self._parts:
            if at <= end:
                return left + max(0.0, (at - begin).total_seconds()) * self._scale
            left += (end - begin).total_seconds() * self._scale + self._break
        return 100.0

    def breaks(self) -> Iterator[Mark]:
        """The length of each break, in its middle."""
        for (_, end), (begin, _) in zip(self._parts, self._parts[1:], strict=False):
            yield Mark(self.x(begin) - self._break / 2, f"{duration((begin - end).total_seconds())} later")

    def marks(self) -> Iterator[Mark]:
        """The beginning of each apply, and about six round times of day."""
        step = next((step for step in _STEPS if self._seconds / step <= _MARKS), _STEPS[-1])
        form = "%H:%M:%S" if step < _STEPS[3] else "%H:%M"
        for begin, end in self._parts:
            midnight = begin.replace(hour=0, minute=0, second=0, microsecond=0)
            yield Mark(self.x(begin), begin.strftime(form))
            number = int((begin - midnight).total_seconds() // step) + 1
            while (at := midnight + timedelta(seconds=number * step)) < end:
                yield Mark(self.x(at), at.strftime(form))
                number += 1
