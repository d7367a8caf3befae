"""Compares the cluster at the end of a run with the cluster before it. The run's last line comes from this alone.

It knows nothing about the run, the health gate's excuses or time limits. Boot IDs tell it which nodes have rebooted.

Each rule takes the two snapshots and yields findings about *subjects*, which are pairs such as `("Deployment",
"shop/web")`. The findings of one subject are then merged into a `Problem` in one section of the result.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum, auto
from itertools import pairwise
from typing import NamedTuple

from kubectl_upgrade.model.run.comparison import Comparison, Problem
from kubectl_upgrade.text.formatting import natural_sort_key, several, some_of
from kubectl_upgrade.workloads.snapshots.snapshot import FAILURES, REPEATED, RESTARTS, Outcome, Snapshot, State, Subject

# evictions that follow each other more closely belong to one incident
_INCIDENT_SECONDS = 30
_WITHOUT_PODS = {"Node": "is not Ready", "APIService": "is not Available"}
_NO_BEFORE = "the state before the run: it was not recorded, or has been lost"


class _Section(IntEnum):
    """The parts of the result. A subject with several findings is listed in the first of their sections."""

    WORSE = auto()
    STILL_UNHEALTHY = auto()
    STARTING = auto()
    ONE_OFF = auto()
    RECOVERED = auto()


class _Rank(IntEnum):
    """The order within a section."""

    NODE_OR_CONTROL_PLANE = auto()
    OUTAGE = auto()
    ON_NODES = auto()
    DEGRADED = auto()
    JOB = auto()


class _Finding(NamedTuple):
    subject: Subject
    text: str
    section: _Section
    rank: _Rank
    not_ready_nodes: tuple[str, ...] = ()


_FAILURES = {
    Outcome.FAILED: ("has failed, or has pods that failed", _Section.WORSE),
    Outcome.RETRYING: ("is retrying a pod that failed", _Section.STARTING),
    Outcome.ONE_OFF: ("was created during the run, and exited with an error", _Section.ONE_OFF),
    Outcome.RECOVERED: ("had a failure, and a later attempt has worked", _Section.RECOVERED),
}


def compare(before: Snapshot | None, after: Snapshot) -> Comparison:
    """What is worse than before, whoever has caused it. Without `before`, nothing can be called worse or healthy."""
    unread = {f"{part}: {why}" for part, why in after.unread.items()}
    if before is None:
        current = [*_missing_replicas(after, after), *_on_nodes(after, after), *_not_started(after, after)]
        unhealthy = _problems(current, after, after)[_Section.STILL_UNHEALTHY]
        unknown = (
            f"{problem.subject}: it {problem.problem}, and its earlier state is unknown" for problem in unhealthy
        )
        return Comparison(compared=0, unread=(_NO_BEFORE, *sorted(unread), *unknown))
    unread |= {f"{part}: {why}" for part, why in before.unread.items() if part not in after.unread}

    def is_known(subject: Subject) -> bool:
        return before.covers(subject) and after.covers(subject)

    rules = (_missing_replicas, _vanished, _on_nodes, _lost_capacity, _not_started, _no_longer_ready, _evictions)
    findings = [finding for rule in rules for finding in rule(before, after)]
    if RESTARTS not in before.unread:
        findings += _restarts(before, after)
    if FAILURES not in before.unread:
        findings += _failures(before, after)
    problems = _problems((finding for finding in findings if is_known(finding.subject)), before, after)
    with_pods = (subject for subject, state in after.states.items() if state.wanted and subject[0] not in _WITHOUT_PODS)
    return Comparison(
        compared=sum(map(is_known, with_pods)),
        worse=problems[_Section.WORSE],
        still_unhealthy=problems[_Section.STILL_UNHEALTHY],
        starting=problems[_Section.STARTING],
        one_off_failures=problems[_Section.ONE_OFF],
        recovered=problems[_Section.RECOVERED],
        unread=tuple(sorted(unread)),
    )


def _broken(*, is_new: bool) -> _Section:
    return _Section.WORSE if is_new else _Section.STILL_UNHEALTHY


def _is_not_ready(node: str, snapshot: Snapshot) -> bool:
    return bool(snapshot.states.get(("Node", node), State()).missing)


def _ready_nodes(snapshot: Snapshot) -> frozenset[str]:
    return frozenset(name for name in snapshot.boots if not _is_not_ready(name, snapshot))


def _listed(nodes: Iterable[str]) -> str:
    return some_of(sorted(nodes, key=natural_sort_key))


def _missing_replicas(before: Snapshot, after: Snapshot) -> Iterator[_Finding]:
    for subject, state in after.states.items():
        if not state.missing:
            continue
        text = _WITHOUT_PODS.get(subject[0], f"has {state.ready} of {several(state.wanted, 'pod')} Ready")
        if state.reason:
            text += f" ({state.reason})"
        lacked = before.states.get(subject, State()).missing
        lost = [node for node in state.unready_on if _is_not_ready(node, after) and not _is_not_ready(node, before)]
        # an outage is named by itself, whatever has caused it
        if not state.ready or state.missing - len(lost) > lacked:
            lost = []
        rank = _Rank.DEGRADED if state.ready else _Rank.OUTAGE
        yield _Finding(subject, text, _section_of_missing(subject, state, before), rank, tuple(sorted(set(lost))))


def _section_of_missing(subject: Subject, state: State, before: Snapshot) -> _Section:
    """Decide whether missing replicas are worse than before, were already missing, or are only starting."""
    earlier = before.states.get(subject, State())
    if state.missing <= earlier.missing:
        # a DaemonSet loses a Ready pod with each Node that leaves
        return _broken(is_new=state.ready < earlier.ready and subject[0] != "DaemonSet")
    has_lost_none = before.ready is not None and state.ready >= before.ready.get(subject, 0)
    starting = state.starting
    # a StatefulSet creates its next pod only when the previous one is Ready
    if subject[0] == "StatefulSet" and 0 < starting == len(state.unready_on):
        starting = state.missing
    if not has_lost_none or state.missing - starting > earlier.missing:
        return _Section.WORSE
    return _Section.STILL_UNHEALTHY if state.missing > starting else _Section.STARTING


def _vanished(before: Snapshot, after: Snapshot) -> Iterator[_Finding]:
    """Report pods that are gone although no controller misses them, and nobody has edited or deleted their workload."""
    up = _ready_nodes(after)
    for subject, earlier in before.placements.items():
        now, state = after.placements.get(subject), after.states.get(subject)
        remaining = earlier.nodes.intersection(after.boots)
        if subject[0] == "Pod":
            if now is None and earlier.nodes and not remaining:
                yield _Finding(subject, f"was lost with Node {_listed(earlier.nodes)}", _Section.WORSE, _Rank.DEGRADED)
        elif now and state and now.revision == earlier.revision and state.wanted < len(remaining):
            lost = (remaining & up) - now.nodes - _taken_over(subject, before, after)
            if lost:
                text = f"no longer runs on {_listed(lost)}, although it was not edited"
                yield _Finding(subject, text, _Section.WORSE, _Rank.DEGRADED if state.ready else _Rank.OUTAGE)


def _taken_over(subject: Subject, before: Snapshot, after: Snapshot) -> set[str]:
    """The nodes that have moved to a DaemonSet with a similar name. Some drivers have one for each kernel."""
    namespace, _, name = subject[1].partition("/")
    prefix, nodes = f"{namespace}/{name.partition('-')[0]}-", set[str]()
    for other, now in after.placements.items():
        if other[0] == subject[0] and other[1].startswith(prefix):
            earlier = before.placements.get(other)
            nodes |= now.nodes - earlier.nodes if earlier else now.nodes
    return nodes


def _on_nodes(before: Snapshot, after: Snapshot) -> Iterator[_Finding]:
    """Report static pods, drivers, devices and conditions that are lost or faulty.

    Nodes that are not Ready are skipped, because each of them is reported as a whole.
    """
    up = _ready_nodes(after)
    nowhere: frozenset[str] = frozenset()
    for subject in before.present.keys() | after.faulty.keys():
        lost = before.present.get(subject, nowhere) - after.present.get(subject, nowhere)
        if nodes := (lost | after.faulty.get(subject, nowhere)) & up:
            state = "is true" if subject[0] == "condition" else "is not Ready"
            section = _broken(is_new=bool(nodes - before.faulty.get(subject, nowhere)))
            yield _Finding(subject, f"{state} on {_listed(nodes)}", section, _Rank.ON_NODES)


def _lost_capacity(before: Snapshot, after: Snapshot) -> Iterator[_Finding]:
    """Report fewer devices, and a new taint on most nodes. People and controllers taint single nodes on purpose."""
    up = _ready_nodes(after)
    for device, amounts in after.devices.items():
        earlier = before.devices.get(device, {})
        if nodes := [node for node, amount in amounts.items() if node in up and amount < earlier.get(node, 0)]:
            had, has = sum(earlier[node] for node in nodes), sum(amounts[node] for node in nodes)
            text = f"has dropped from {had:.15g} to {has:.15g} allocatable on {_listed(nodes)}"
            yield _Finding(("device", device), text, _Section.WORSE, _Rank.ON_NODES)
    untainted = before.untainted & up
    for key, tainted in after.taints.items():
        if 2 * len(tainted & untainted) > len(untainted):
            yield _Finding(("taint", key), f"is new on {_listed(tainted & untainted)}", _Section.WORSE, _Rank.ON_NODES)


def _not_started(before: Snapshot, after: Snapshot) -> Iterator[_Finding]:
    for subject, reason in after.stuck.items():
        yield _Finding(subject, f"cannot start ({reason})", _broken(is_new=subject not in before.stuck), _Rank.JOB)
    for subject, reason in after.slow.items():
        yield _Finding(subject, f"has not started yet ({reason})", _Section.STARTING, _Rank.JOB)


def _no_longer_ready(before: Snapshot, after: Snapshot) -> Iterator[_Finding]:
    """Report pods with `restartPolicy: Never`, such as those of virtual machines, that are no longer Ready.

    No controller counts them as missing.
    """
    pods: dict[Subject, list[str]] = {}
    for key in before.ready_once & after.unready_once.keys():
        subject, name = after.unready_once[key]
        pods.setdefault(subject, []).append(name)
    for subject, names in pods.items():
        text = f"has {several(len(names), 'pod')} Running but no longer Ready ({_listed(names)})"
        yield _Finding(subject, text, _Section.WORSE, _Rank.DEGRADED)


def _evictions(before: Snapshot, after: Snapshot) -> Iterator[_Finding]:
    """Report workloads whose pods the kubelets have evicted repeatedly since `before`.

    The replacement of an evicted pod is Ready for a while, so the number of replicas does not show this.
    """
    for subject, times in after.evictions.items():
        old, new = [at for at in times if at <= before.taken], [at for at in times if at > before.taken]
        if before.taken and len(new) >= REPEATED:
            section = _Section.RECOVERED
            if _keeps_happening(new, after.taken):
                section = _broken(is_new=not _keeps_happening(old, before.taken))
            yield _Finding(subject, f"has had {len(new)} pods evicted by kubelets", section, _Rank.DEGRADED)


def _keeps_happening(times: Sequence[float], now: float) -> bool:
    """Whether these sorted times form several separate incidents, and the last is too recent to call them over."""
    pauses = [later - earlier for earlier, later in pairwise(times)]
    if not pauses or now - times[-1] > 2 * max(*pauses, _INCIDENT_SECONDS):
        return False
    incidents = [times[0]]
    for at in times:
        if at - incidents[-1] > _INCIDENT_SECONDS:
            incidents.append(at)
    return len(incidents) >= REPEATED


def _restarts(before: Snapshot, after: Snapshot) -> Iterator[_Finding]:
    """Report workloads whose containers have restarted repeatedly since `before`, not counting reboots.

    Restarts that continue are worse, unless at least as many pods of the workload were restarting before.
    """
    failing: Counter[Subject] = Counter()
    most: Counter[Subject] = Counter()
    for pod in after.restarted:
        rebooted = pod.node in before.boots and before.boots[pod.node] != after.boots.get(pod.node)
        if rebooted and pod.only_at_boot:
            continue
        counts = {
            container: container.restarts - before.restarts.get(container.key, 0) - rebooted
            for container in pod.containers
        }
        may_recur = any(container.may_recur(count) for container, count in counts.items())
        # a long back-off allows few restarts during a run
        if pod.crash_looping or (may_recur and not pod.with_control_plane):
            failing[pod.subject] += 1
        if max(counts.values()) >= REPEATED:
            most[pod.subject] = max(most[pod.subject], *counts.values())
    for subject, restarts in most.items():
        earlier = max(before.states.get(subject, State()).restarting, len(before.faulty.get(subject, ())))
        section = _broken(is_new=failing[subject] > earlier) if failing[subject] else _Section.RECOVERED
        yield _Finding(subject, f"has restarted {restarts} times", section, _Rank.DEGRADED)


def _failures(before: Snapshot, after: Snapshot) -> Iterator[_Finding]:
    """Report Jobs and pods that have failed since `before`, and CronJobs whose last Job has failed."""
    for subject, failures in after.failures.items():
        new = failures - before.failures.get(subject, frozenset())
        earlier, state = before.states.get(subject, State()), after.states.get(subject, State())
        outcome = min((after.outcomes[checksum] for checksum in new), default=None)
        is_first_retry = outcome is Outcome.RETRYING and not earlier.failing
        if state.failing and (new or earlier.failing) and not is_first_retry:
            never_recovered = earlier.failing and state.last_success in {0, earlier.last_success}
            section = _broken(is_new=bool(new) and not never_recovered)
            yield _Finding(subject, "has not succeeded since its last Job failed", section, _Rank.JOB)
        elif outcome:
            text, section = _FAILURES[outcome]
            yield _Finding(subject, text, section, _Rank.JOB)


def _problems(findings: Iterable[_Finding], before: Snapshot, after: Snapshot) -> dict[_Section, tuple[Problem, ...]]:
    """Merge the findings into one problem for each subject, and sort those into their sections.

    Among problems of one rank, the one that has lost the most Ready pods comes first.
    """
    by_subject: dict[Subject, list[_Finding]] = {}
    for finding in findings:
        by_subject.setdefault(finding.subject, []).append(finding)
    ranked = []
    for (kind, name), own in by_subject.items():
        section = min(finding.section for finding in own)
        decisive = [finding for finding in own if finding.section is section]
        rank = min(finding.rank for finding in decisive)
        is_down = any(finding.rank is _Rank.OUTAGE for finding in own) and kind not in _WITHOUT_PODS
        if kind in {"Node", "static pod"}:
            rank = _Rank.NODE_OR_CONTROL_PLANE
        nodes = decisive[0].not_ready_nodes if len(decisive) == 1 and section is _Section.WORSE else ()
        lost = (before.ready or {}).get((kind, name), 0) - after.states.get((kind, name), State()).ready
        problem = Problem(kind, name, ", and ".join(finding.text for finding in own), is_down, nodes)
        ranked.append(((bool(nodes), rank, -max(lost, 0), kind, natural_sort_key(name)), section, problem))
    ranked.sort(key=lambda row: row[0])
    return {section: tuple(problem for _, its, problem in ranked if its is section) for section in _Section}
