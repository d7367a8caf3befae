"""The events in a run's journal, with their fields. journal_entry.py converts them to and from the stored JSON.

To add an event, add a class with `@_event`. To add a field, give it a default, because stored journals lack it.
Names are stored, so they never change. A field's value must be JSON, so nested objects are TypedDicts.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar, NotRequired, TypedDict, dataclass_transform

# Metadata of a field. Without it, a field is stored under its own name unless it is None.
OMIT_EMPTY = "omit-empty"
STORED_AS = "stored-as"


@dataclass(frozen=True)
class JournalEvent:
    """Something that has happened in a run. An event of another version is read as an instance of this class."""

    NAME: ClassVar[str]
    subject: str


EVENTS: dict[str, type[JournalEvent]] = {}


@dataclass_transform(kw_only_default=True, frozen_default=True, field_specifiers=(field,))
def _event[EventT: JournalEvent](name: str) -> Callable[[type[EventT]], type[EventT]]:
    """Make a class a dataclass, and register it under the name that the journal stores."""

    def register(kind: type[EventT]) -> type[EventT]:
        if name in EVENTS:
            raise TypeError(f"{kind.__name__} and {EVENTS[name].__name__} are both stored as {name}")
        kind.NAME = name
        EVENTS[name] = kind
        return dataclass(frozen=True, kw_only=True)(kind)

    return register


@_event("apply-begins")
class ApplyBegins(JournalEvent):
    """A client starts or continues the run. The subject is its user."""

    tool: str = ""
    """its version; empty before 0.2.0"""
    estimate: int | None = None
    """the seconds that it expects the rest of the run to take"""
    last_apply: str | None = None
    """an encoded LastApply; None for an abort"""


@_event("apply-ends")
class ApplyEnds(JournalEvent):
    """The client exits before the end of the run. The subject is `stopped` or `failed`."""

    message: str
    fix: str
    last_apply: str | None = None
    """an encoded LastApply"""


@_event("run-begins")
class RunBegins(JournalEvent):
    """The subject is the plan's digest."""

    plan: str
    """the plan's text"""
    cluster: str | None = None
    """the cluster's name"""
    to: str = ""
    """the target version"""


@_event("run-ending")
class RunEnding(JournalEvent):
    """The cleanup starts. The subject is `done` or `aborted`."""


@_event("run-ends")
class RunEnds(JournalEvent):
    """The subject is `elsewhere` if another client has ended the run."""


@_event("takes-over")
class TakesOver(JournalEvent):
    """The client claims the epoch in the subject."""


@_event("taken-over")
class TakenOver(JournalEvent):
    """The takeover with the epoch in the subject is complete."""


@_event("adopted")
class Adopted(JournalEvent):
    """The node in the subject has the run's marks, but this journal does not have the changes to it."""


@_event("prepared")
class Prepared(JournalEvent):
    """Like `Adopted`, for a node on which the run has only run non-disruptive stages."""


@_event("pause")
class Pause(JournalEvent):
    """The run has passed or stopped at the pause in the subject, which is not repeated."""


@_event("soaked")
class Soaked(JournalEvent):
    """The soak after the stage in the subject, `hop/stage`, is over."""

    nodes: Sequence[str]
    pods: int
    """how many application pods were Ready on these nodes during it"""
    seconds: int | None = None


@_event("target-begins")
class TargetBegins(JournalEvent):
    """The subject of a target's events is `hop/stage/target`."""


@_event("target-done")
class TargetDone(JournalEvent):
    """The target has finished its stage."""

    gate: float | None = None
    """seconds in its gate; None if it was not timed"""
    between: float
    """the other seconds outside its steps; 0 if it was not timed"""
    left: bool = field(default=False, metadata={OMIT_EMPTY: True})
    """it counts as done because its Node was deleted"""


@_event("target-skipped")
class TargetSkipped(JournalEvent):
    """The worker could not be drained, and the run continues without it."""

    message: str


@_event("image-pulled")
class ImagePulled(JournalEvent):
    """The target has pulled this image before its drain, so it has to pull it after its reboot too."""

    image: str


@_event("pod-placed")
class PodPlaced(JournalEvent):
    """kube-scheduler has placed a test pod of this run, so it has to respond before each drain."""

    subject: str = ""


@_event("outside-window")
class OutsideWindow(JournalEvent):
    """The target with this name has been in progress outside its maintenance window, until the time of the entry."""

    since: str
    """in ISO 8601; a later entry with the same value extends the period"""


@_event("step-begins")
class StepBegins(JournalEvent):
    """The subject of a step's events is its ID."""


@_event("step-done")
class StepDone(JournalEvent):
    """The step has succeeded."""

    seconds: float
    already: bool = False
    """it had nothing to do"""
    told: Sequence[str] = field(default=(), metadata={OMIT_EMPTY: True})
    """the lines that it recorded for the report"""


@_event("step-failed")
class StepFailed(JournalEvent):
    """The step has failed."""

    seconds: float
    message: str
    output: str | None = None
    """the file in the run's directory to which its output was saved"""


@_event("step-undone")
class StepUndone(JournalEvent):
    """The step has to run again."""


@_event("differences")
class Differences(JournalEvent):
    """The result of one trial on one node. It holds no secret. The subject is the step's ID."""

    differences: Mapping[str, Sequence[str]]
    """document → its difference; empty if it stays the same"""
    not_shown: dict[str, str] = field(metadata={STORED_AS: "notShown"})
    """document → why its difference is not known"""
    identity: dict[str, str]
    """a name or an address of this node that occurs in the differences → its placeholder"""
    skipped: str
    """why the trial was skipped"""


@_event("node-inspected")
class NodeInspected(JournalEvent):
    """What the node in the subject has, before or after the run changes it."""

    certificates: Mapping[str, int]
    """kubeadm's name of a certificate → its expiry, in seconds since 1970"""
    names: Sequence[str]
    """the subject alternative names of the API server's certificate"""
    etcd: str
    """the version in etcd's manifest; empty if it is not known"""


@_event("baseline")
class Baseline(JournalEvent):
    """The health baseline was recorded or changed."""

    subject: str = ""
    baseline: str
    """as baseline_store.py encodes it"""


@_event("health")
class Health(JournalEvent):
    """The result of the run for workloads, and the excuses that the health gate has used."""

    subject: str = ""
    workloads: int
    """how many were compared"""
    excuses: Sequence[Mapping[str, str]] = ()
    """each from `Excuse.as_stored`"""
    comparison: Mapping[str, Any] | None = None
    """from `Comparison.as_stored`; None if the run has recorded no comparison"""


@_event("outages")
class Outages(JournalEvent):
    """The periods in which these workloads had no Ready pod. They replace those of earlier entries."""

    subject: str = ""
    workloads: Sequence[tuple[str, str, Sequence[tuple[float, float | None]]]]
    """kind, name, and each start and end in seconds since 1970; the end is None until it is known"""


@_event("unplanned-workers")
class UnplannedWorkers(JournalEvent):
    """At the end of the run, these workers are not in its plan, and have an older kubelet."""

    subject: str = ""
    nodes: Sequence[str]


@_event("disk-pressure")
class DiskPressure(JournalEvent):
    """The Node with this name has got the condition DiskPressure."""


@_event("undrained")
class Undrained(JournalEvent):
    """The target's kubelet is about to be upgraded under these Ready pods."""

    since: int
    """by the clock of the API servers, in seconds since 1970"""
    pods: Mapping[str, tuple[str, str, str, int]]
    """uid → its name, the kind and name of its workload, and its restarts"""


@_event("pods-changed")
class PodsChanged(JournalEvent):
    """What has happened to the pods of an `Undrained` target, in addition to earlier entries."""

    pods: Mapping[str, str]
    """name → `restarted`, `replaced` or `removed`"""
    compared: bool = False
    """all its pods were compared"""


class LostVolume(TypedDict):
    """A volume whose data a workload loses."""

    uid: str
    """of the pod that a drain evicts; empty in a rollout"""
    workload: str
    volume: str
    node: str
    deleted: bool
    """otherwise the data stays on the node"""
    state: bool
    """otherwise it is scratch space"""


class PodImage(TypedDict):
    """The image that a container runs under a tag."""

    pod: str
    workload: str
    container: str
    tag: str
    digest: str


@_event("pods-leaving")
class PodsLeaving(JournalEvent):
    """A drain or rollout is about to evict pods with local volumes or persistent data. The subject is its target."""

    volumes: Sequence[LostVolume]
    images: Sequence[PodImage]


@_event("pods-stayed")
class PodsStayed(JournalEvent):
    """A drain has given up without evicting these pods, so they have lost nothing."""

    uids: Sequence[str]


class ChangedImage(TypedDict):
    """The digests that a workload has run under one tag."""

    workload: str
    tag: str
    before: str
    after: str


@_event("images-changed")
class ImagesChanged(JournalEvent):
    """The result of comparing the images of `PodsLeaving` with those of the pods' replacements."""

    images: Sequence[ChangedImage]


class Period(TypedDict):
    """A period that starts at a time in ISO 8601."""

    since: str
    seconds: float


class StoredOutage(Period):
    """The period after the last response, and how many requests failed in it."""

    failed: int


class RequestFigures(TypedDict):
    """The figures of reads or of writes. `RequestCounts` describes the fields."""

    requests: int
    failed: int
    delayed: NotRequired[int]
    twice: bool
    gap: float
    outages: list[StoredOutage]


@_event("availability")
class Availability(JournalEvent):
    """The figures of the availability probe in one apply so far. The subject is the object that it writes."""

    since: str
    until: str
    reads: RequestFigures
    writes: RequestFigures
    suspended: Sequence[Period] = field(default=(), metadata={OMIT_EMPTY: True})
    """when the client was suspended"""
    without_login: Sequence[Period] = field(default=(), metadata={OMIT_EMPTY: True})
    """when its credential could not be renewed"""
    run_began: str = field(default="", metadata={OMIT_EMPTY: True})
    """when the run began, if this journal does not have its beginning"""
    interim: bool = field(default=False, metadata={OMIT_EMPTY: True})
    """the probe was still running"""


@_event("neighbours")
class Neighbours(JournalEvent):
    """Software that an upgrade does not change, and certificates that it does not renew. Each is a line for the
    summary: `calico/node:v3.29.1 (DaemonSet calico-system/calico-node)`.
    """

    subject: str = ""
    network: Sequence[str] = ()
    storage: Sequence[str] = ()
    cloud: Sequence[str] = ()
    runtimes: Sequence[str] = ()
    """`containerd 2.1.5 (5 nodes)`"""
    serving_certificates: Sequence[str] = ()
    """when the first kubelet serving certificate that nothing renews expires"""
    kubeone: bool = False
    """KubeOne has deployed something here; only the JSON report shows it"""


@_event("restore-source")
class RestoreSource(JournalEvent):
    """A repair restores etcd from the data of the node in the subject."""


@_event("writes-tested")
class WritesTested(JournalEvent):
    """A repair has tested a write through each API server."""

    subject: str = ""
    errors: Mapping[str, str]
    """node → why its write failed"""
