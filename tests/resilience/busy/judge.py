"""Judges a run by what really happened. It must not import the product, whose reasoning it would then share."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import product

SUCCEEDED, FAILED, PAUSED, OUTAGE = 0, 5, 8, 9
FINISHED = (SUCCEEDED, OUTAGE)
# Kubernetes has no name for other kinds, such as a driver, so those are matched by their own name alone
_KINDS = ("Deployment", "StatefulSet", "DaemonSet", "CronJob", "Job", "Node", "APIService")
_LISTS = ("worse", "stillUnhealthy", "recovered", "starting", "oneOffFailures")


@dataclass(frozen=True)
class Damage:
    """Something that the run has broken, and that was still broken when the command exited."""

    name: str
    must_stop: bool = True
    """false if the gate cannot be sure who broke it, for example because a permission is missing"""


@dataclass(frozen=True)
class LostData:
    """A workload that cannot read what it had written before the run evicted its pod."""

    name: str
    is_state: bool
    """its owner would miss the data"""


@dataclass
class State:
    """A workload, Node, APIService or driver at one moment."""

    wanted: int = 0
    ready: int = 0
    restarts: dict[str, int] = field(default_factory=dict)
    """by the uid of the pod, without those that a reboot has caused"""
    failed: set[str] = field(default_factory=set)
    """uids of its failed pods and Jobs"""
    results: tuple[bool, ...] = ()
    """of a CronJob: whether each of its Jobs so far has succeeded, oldest first"""
    crash_looping: set[str] = field(default_factory=set)
    """uids of the pods that will keep crashing"""
    between_crashes: int = 0
    """how many of those are Ready at the moment"""
    starting: int = 0
    """how many of its pods are about to start on a working node"""
    will_fail: bool = False
    """one of those will crash"""
    harmless_failures: set[str] = field(default_factory=set)
    """uids of failed pods that nobody misses"""
    is_broken: bool = False
    """it has a lasting fault that its number of Ready pods does not show"""
    is_per_node: bool = False
    pods: int = 0
    new_pods: int = 0
    """how many of them are Pending, and so young that they may only be starting"""

    @property
    def lacking(self):
        return max(self.wanted - self.ready, 0)


Subject = tuple[str, str]
"""kind and name"""
Census = Mapping[Subject, State]


@dataclass(frozen=True)
class Worse:
    """What a run's result has to name."""

    certain: frozenset[Subject] = frozenset()
    borderline: frozenset[Subject] = frozenset()
    """either answer is right: it was changing while the run began or ended, or its failure has hardly begun to show"""


@dataclass(frozen=True)
class Truth:
    """What the generator knows about one run."""

    harmless: bool
    pauses: bool
    """the operator has asked for a pause"""
    damage: tuple[Damage, ...]
    causes: tuple[str, ...]
    """the workloads and nodes that the run has harmed at any time. A stop has to name one of them"""
    bystanders: tuple[str, ...]
    """workloads that have failed by themselves"""
    worse: Worse
    hidden: frozenset[Subject]
    """what RBAC keeps the run from comparing"""
    damaged_nodes: int
    """how many nodes showed damage before the run had finished them"""
    vanished_nodes: int
    """how many of those were deleted"""
    limit: int
    """maxUnavailable plus maxFailures"""
    noteworthy: frozenset[Subject] = frozenset()
    """what has failed during the run. The result has to mention it, even if it has recovered"""
    down: Worse = Worse()
    """the applications that have lost their last Ready pod. The exit code has to show them"""
    endangered: frozenset[str] = frozenset()
    """workloads whose state a drain would delete or leave behind, although nobody has accepted that"""

    @property
    def nothing_is_broken(self):
        return not (self.worse.certain or self.damage)


def subject(kind, name):
    return kind if kind in _KINDS else "", name


def worse(beginnings, ends):
    return _compare(beginnings, ends, _is_worse)


def down(beginnings, ends):
    return _compare(beginnings, ends, _is_down)


def _compare(beginnings, ends, question):
    """Compare the cluster at the end with the cluster before the run. Neither is an instant, so each has several."""
    answers = {}
    for before, after in product(beginnings, ends):
        for one in set().union(*ends):
            answers.setdefault(one, set()).add(question(before.get(one, State()), after.get(one, State())))
    certain = frozenset(one for one, found in answers.items() if found == {True})
    return Worse(certain, frozenset(one for one, found in answers.items() if found != {False}) - certain)


def noteworthy(beginnings, ends):
    """What has had a failed pod or Job, or repeated restarts."""

    def has_failed(before, after):
        failed = (after.failed | after.harmless_failures) - before.failed - before.harmless_failures
        return failed or any(count > 2 for count in _new_restarts(before, after).values())

    pairs = list(product(beginnings, ends))
    return frozenset(
        one for one in ends[-1] if all(has_failed(old.get(one, State()), new.get(one, State())) for old, new in pairs)
    )


def _new_restarts(before, after):
    return {uid: max(count - before.restarts.get(uid, 0), 0) for uid, count in after.restarts.items()}


def _is_down(before, after):
    """None if people could disagree about it."""
    if not (before.pods and before.ready) or after.ready > after.between_crashes:
        return False
    if not after.wanted:  # nothing says whether a virtual machine should run
        return None if after.pods else False
    is_unclear = after.new_pods or after.between_crashes or before.ready == before.between_crashes or not after.pods
    return None if is_unclear else True


def _is_worse(before, after):
    """None if people could disagree about it. A crash loop that only continues is not worse, unless it has spread."""
    lacked = max(before.wanted - before.ready + before.between_crashes, 0)
    has_lost_pods = after.ready < min(before.ready - before.between_crashes, after.wanted)
    if after.is_broken or after.lacking - after.starting > lacked:
        return True
    if has_lost_pods and (after.lacking > lacked or not after.is_per_node):
        return True
    if after.failed - before.failed:
        return _is_worse_after_failure(before, after)
    if len(after.crash_looping) > len(before.crash_looping):
        restarts = _new_restarts(before, after)
        return any(restarts.get(uid, 0) > 2 for uid in after.crash_looping) or None
    return None if after.will_fail else False


def _is_worse_after_failure(before, after):
    if after.results and after.results[-1]:
        return False
    # one Job has failed, and the next one is about to show whether that was an accident
    if after.results[-2:] == (True, False) and after.ready:
        return None
    # a CronJob that has failed each time, beginning with its last Job before the run, is no worse
    return not before.results or any(after.results[len(before.results) - 1 :])


def faults(truth, exit_code, output, comparison):
    """What was wrong with a run, given its exit code, its summary or error, and `comparison` of its JSON report."""
    if exit_code in FINISHED or (exit_code == PAUSED and truth.pauses):
        if any(one.must_stop for one in truth.damage):
            yield "false-success"
    else:
        yield from _wrong_stop(truth, exit_code, output)
    if exit_code in FINISHED:
        yield from _wrong_exit_code(truth, exit_code)
        if comparison is None or any(mistakes(truth, comparison)):
            yield "inexact-result"
        elif unnamed_damage(truth, output, comparison):
            yield "unnamed-harm"
        if _claims_health(output) and (truth.worse.certain - truth.hidden or (comparison and comparison["worse"])):
            yield "false-claim"
    if truth.damaged_nodes > truth.limit + min(truth.vanished_nodes, 1):
        yield "spread"


def _wrong_stop(truth, exit_code, output):
    def stops_for(names):
        return exit_code == FAILED and any(_mentions(output, name) for name in names)

    if stops_for(truth.endangered):
        return
    if truth.harmless:
        yield "needless-stop"
    elif not stops_for(truth.causes):
        yield "needless-stop" if stops_for(truth.bystanders) else "unexplained-stop"


def _wrong_exit_code(truth, exit_code):
    if exit_code == SUCCEEDED and truth.down.certain:
        yield "hidden-outage"
    if exit_code == OUTAGE and not (truth.down.certain or truth.down.borderline):
        yield "false-outage"


def mistakes(truth, comparison):
    """What the result leaves out, and what it wrongly calls worse. It may omit what it says it could not read."""
    named = {subject(one["kind"], one["name"]) for one in comparison["worse"]}
    mentioned = {subject(one["kind"], one["name"]) for key in _LISTS for one in comparison.get(key, ())}
    omitted = (truth.worse.certain - named) | (truth.noteworthy - mentioned)
    if comparison["unread"]:
        omitted -= truth.hidden
    return sorted(omitted), sorted(named - truth.worse.certain - truth.worse.borderline)


def unnamed_damage(truth, output, comparison):
    """The lasting damage that a finished run does not mention, unless it says that it could not read everything."""
    if comparison["unread"]:
        return []
    return [one.name for one in truth.damage if not _mentions(f"{output} {comparison}", one.name)]


def unnamed_losses(lost, plan_file, result):
    """The losses that the plan or the result does not name. `result`: what the report says about data."""
    _, _, data = plan_file.partition("\napplications:")
    in_plan = re.search(r"data:.*?\n\S", data, re.DOTALL)
    return [
        one.name for one in lost if not (in_plan and _mentions(in_plan[0], one.name) and _mentions(result, one.name))
    ]


def missed_state(lost, accepted):
    """The state that was lost without the operator's consent, because it was taken for scratch space."""
    return [one.name for one in lost if one.is_state and one.name not in accepted]


def _claims_health(output):
    return bool(re.search("as healthy as before|[Nn]othing is worse", output))


def _mentions(output, name):
    return bool(re.search(rf"\b{re.escape(name)}\b", output))
