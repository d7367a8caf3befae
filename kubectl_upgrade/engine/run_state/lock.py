"""The cluster's lock: a Lease that no other run may overwrite. It is read again before every change.

Three annotations identify the client that holds it: the run's ID, the *epoch*, which each takeover raises, and the hash
of the *nonce*, a secret in that client's journal. A `Fence` has the same three values. The other annotations tell other
machines how far the run has come.
"""

import hashlib
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

import msgspec

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.advice.continuing import commands_to_continue, where_the_plan_is
from kubectl_upgrade.engine.run_state.campaign_state import Campaign, CampaignState
from kubectl_upgrade.engine.run_state.last_apply import LastApply
from kubectl_upgrade.engine.run_state.stored_json import decode_json
from kubectl_upgrade.model.errors import ConflictError, LockedError, NotFoundError, PlanError
from kubectl_upgrade.model.names import LOCK_COLLECTION, LOCK_NAME, LOCK_PATH
from kubectl_upgrade.world import Cluster, Fence, Json

type _Annotate = Callable[[Holder], Mapping[str, str]]

_RUN, _EPOCH, _PLAN = "upgrade-cp/run", "upgrade-cp/epoch", "upgrade-cp/plan"
_NONCE, _SINCE, _STEP = "upgrade-cp/nonce-sha256", "upgrade-cp/since", "upgrade-cp/step"
_PAUSED, _ENDING, _CAMPAIGN = "upgrade-cp/paused", "upgrade-cp/ending", "upgrade-cp/campaign"
_LAST_APPLY, _PROGRESS = "upgrade-cp/last-apply", "upgrade-cp/progress"
_OWNER_DIGITS = 16
_RUN_ID = re.compile(r"[0-9a-f]{32}")
_NUMBER = re.compile(r"[0-9]{1,9}")
_UNKNOWN = "unknown"
# conflicts are rare: several targets write at the same moment, or the run is taken over
_TRIES = 20
ABORTING = "an abort has started and not finished, so the run cannot continue"


@dataclass(frozen=True, slots=True)
class Progress:
    """How many of the nodes that a run changes are done."""

    done: int
    planned: int
    activity: str = ""
    """what the run is doing, unless it is working on a target"""

    def encode(self) -> str:
        return msgspec.json.encode(self).decode()


@dataclass(frozen=True, slots=True)
class Holder:
    """The run that holds the lock, according to its Lease."""

    uid: str
    version: str
    """resourceVersion of the Lease when it was read"""
    who: str
    run: str
    epoch: int
    plan: str
    since: str
    created: str
    """when the run's first client took the lock, by the API server's clock"""
    step: str
    nonce_hash: str
    paused: tuple[str, ...]
    """pauses that the run has passed, as `hop/stage`"""
    ending: str
    """how the run is ending: `done` or `aborted`; else empty"""
    campaign: CampaignState | None = None
    last_apply: LastApply | None = None
    progress: Progress | None = None

    def command_to_continue(self, own: ApplyCommand | None) -> ApplyCommand:
        """Return the `apply` command that continues this run, with the takeover or approval that it needs.

        `own` is the command in this machine's journal, or None if this machine cannot resume the run.
        """
        command = own or (self.last_apply or LastApply()).command
        if self.campaign is None or self.campaign.state == "manual":
            return replace(command, campaign="", take_over="" if own else self.run[:8])
        approve = (self.campaign.approval,) if self.campaign.needs_approval else ()
        return replace(command, campaign=self.campaign.name, approve=approve)

    def __str__(self) -> str:
        at = f", at {self.step}" if self.step else ""
        campaign = f", campaign {self.campaign.name}" if self.campaign else ""
        return f"run {self.run[:8]} of {self.who} since {self.since}{at} (plan {self.plan[:19]}{campaign})"


@dataclass(frozen=True, slots=True, kw_only=True)
class Claim:
    """What this run writes into the lock."""

    fence: Fence
    nonce: str
    plan: str
    who: str
    since: str
    campaign: Campaign | None = None
    aborting: bool = False
    """an abort may still be refused, so it leaves the campaign's state to `note_ending`"""
    last_apply: LastApply | None = None
    """None for an abort"""

    @property
    def annotations(self) -> dict[str, str]:
        """The Lease's annotations that identify its holder."""
        return {
            _RUN: self.fence.run,
            _EPOCH: str(self.fence.epoch),
            _PLAN: self.plan,
            _NONCE: hash_nonce(self.nonce),
            _SINCE: self.since,
            **_last_apply_annotation(self.last_apply),
        }

    def campaign_annotation(self, recorded: CampaignState | None) -> dict[str, str]:
        """The campaign's state once this claim holds the lock. Raises a recorded stop that is not approved."""
        if self.campaign is not None:
            return {_CAMPAIGN: (recorded or CampaignState(name=self.campaign.name)).resumed(self.campaign).encode()}
        return {_CAMPAIGN: recorded.continued_manually().encode()} if recorded is not None and not self.aborting else {}

    def lease(self) -> Json:
        """The Lease. It has no renewTime, because the lock never expires."""
        annotations = self.annotations | self.campaign_annotation(None)
        return new_lease(LOCK_NAME, {"annotations": annotations}, {"holderIdentity": self.who})

    def holds(self, held: Holder) -> bool:
        """Does exactly this claim hold the lock?"""
        mine = (self.fence.run, self.fence.epoch, hash_nonce(self.nonce))
        return (held.run, held.epoch, held.nonce_hash) == mine


def new_lease(name: str, metadata: Json, spec: Json) -> Json:
    """The manifest of a Lease in kube-system."""
    metadata = {"name": name, "namespace": "kube-system", **metadata}
    return {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}


def _last_apply_annotation(last_apply: LastApply | None) -> dict[str, str]:
    return {_LAST_APPLY: last_apply.for_lock().encode()} if last_apply else {}


def hash_nonce(nonce: str) -> str:
    """The nonce's SHA-256. Only this hash is published."""
    return hashlib.sha256(nonce.encode()).hexdigest()


def owner(nonce: str) -> str:
    """The start of the nonce's hash, which names the owner in fences."""
    return hash_nonce(nonce)[:_OWNER_DIGITS]


def locked_error(held: Holder) -> LockedError:
    """The error for every client except the lock's holder."""
    return LockedError(
        f"the cluster is locked by {held}",
        fix="wait until that run has ended. If its operator cannot finish it, apply the same plan with "
        f"`--take-over {held.run[:8]}`, which locks that operator's client out",
    )


def another_plan(run: str, begun_with: str, this: str, *, recorded: ApplyCommand | None = None) -> PlanError:
    """The error for resuming a run with a plan that is not its own.

    `recorded`: the command that continues the run, if this machine has its plan.
    """
    otherwise = "end the run with `kubectl upgrade-cp abort` and create a new plan"
    if recorded:
        fix = f"to continue the run, apply its recorded plan:{commands_to_continue(run, recorded)}"
        fix += f"\n      or {otherwise}"
    else:
        fix = f"pass the original plan ({where_the_plan_is(run)}), or {otherwise}"
    return PlanError(
        f"run {run[:8]} was started with a different plan (digest {begun_with[:19]}; this one has {this[:19]})",
        fix=fix,
    )


async def holder(cluster: Cluster) -> Holder | None:
    """Read the lock's current holder. None if the Lease does not exist."""
    try:
        return _parse_holder(await cluster.get(LOCK_PATH))
    except NotFoundError:
        return None


async def take(cluster: Cluster, claim: Claim, *, create: bool) -> Holder:
    """Create the lock, confirm that this claim holds it, or raise its epoch to take the same run over.

    `create`: False if the lock existed a moment ago; if it is gone, somebody has ended the run. LockedError in that
    case, if another run holds the lock, or if another client took the run over first. PlanError if the run started with
    another plan. In a campaign, a pause or a failure that is not approved is raised.
    """
    for _ in range(_TRIES):
        held = await holder(cluster)
        try:
            if held is None and not create:
                raise LockedError(
                    f"run {claim.fence.run[:8]} was ended elsewhere a moment ago",
                    fix="run apply again: it checks the cluster again",
                    resumable=True,
                )
            if held is None:
                return _parse_holder(await cluster.create(LOCK_COLLECTION, claim.lease()))
            if held.run == claim.fence.run and held.plan not in {claim.plan, _UNKNOWN}:
                raise another_plan(held.run, held.plan, claim.plan)
            if claim.campaign and held.campaign and held.campaign.name != claim.campaign.name:
                raise locked_error(held)
            if claim.holds(held):
                return await _resume(cluster, claim, held)
            if held.run != claim.fence.run or held.epoch >= claim.fence.epoch:
                raise locked_error(held)
            annotations = claim.annotations | claim.campaign_annotation(held.campaign)
            return await _patch(cluster, held, annotations, claim.who)
        except ConflictError:
            continue  # somebody else has changed the lock: read it again
    raise LockedError("the lock Lease kube-system/upgrade-cp keeps changing", fix="run apply again", resumable=True)


async def _resume(cluster: Cluster, claim: Claim, held: Holder) -> Holder:
    """Update a lock that this claim already holds."""
    annotations: dict[str, str] = {}
    if claim.last_apply and claim.last_apply.for_lock() != held.last_apply:
        annotations |= _last_apply_annotation(claim.last_apply)
    if not claim.campaign and held.campaign and held.campaign.state != "manual":
        annotations |= claim.campaign_annotation(held.campaign)
    return await _patch(cluster, held, annotations) if annotations else held


async def require(cluster: Cluster, fence: Fence) -> Holder:
    """Raise LockedError unless this run still holds the lock with this epoch."""
    held = await holder(cluster)
    if held is None:
        raise LockedError(
            "the lock of this run is gone: someone deleted Lease kube-system/upgrade-cp",
            fix="run apply again: it checks the cluster, then creates the lock again",
            resumable=True,
        )
    _require_holder(held, fence)
    return held


def _require_holder(held: Holder, fence: Fence) -> None:
    if (held.run, held.epoch, held.nonce_hash[:_OWNER_DIGITS]) != (fence.run, fence.epoch, fence.owner):
        raise LockedError(f"the lock was taken over by {held}", fix="let that client finish the run")


async def note_step(cluster: Cluster, fence: Fence, step: str, progress: Progress) -> None:
    """Write into the lock what the run is doing, for other operators to read."""
    await _note(cluster, fence, lambda _: {_STEP: step, _PROGRESS: progress.encode()})


async def note_progress(cluster: Cluster, fence: Fence, progress: Progress, ended: LastApply | None) -> None:
    """Write into the lock how many nodes are done, and how `apply` has `ended`, if it has."""
    await _note(cluster, fence, lambda _: {_PROGRESS: progress.encode(), **_last_apply_annotation(ended)})


async def note_pause(cluster: Cluster, fence: Fence, subject: str, campaign: CampaignState | None = None) -> None:
    """Record that the run has reached a pause, for a client that takes over without the journal. The campaign's state
    is part of the same patch: if the client were killed between two patches, the next one would pass the pause.
    """
    state = {_CAMPAIGN: campaign.encode()} if campaign is not None else {}
    await _note(cluster, fence, lambda held: {_PAUSED: ",".join(dict.fromkeys((*held.paused, subject))), **state})


async def note_campaign(cluster: Cluster, fence: Fence, campaign: CampaignState) -> None:
    """Record why the run of a campaign stops."""
    await _note(cluster, fence, lambda _: {_CAMPAIGN: campaign.encode()})


async def note_ending(cluster: Cluster, fence: Fence, how: str) -> None:
    """Write into the lock that the run is ending. From then on, any client may only finish the clean-up.

    An abort takes the run from its campaign in the same patch.
    """

    def annotate(held: Holder) -> dict[str, str]:
        if how == "aborted" and held.campaign is not None:
            return {_ENDING: how, _CAMPAIGN: held.campaign.continued_manually().encode()}
        return {_ENDING: how}

    await _note(cluster, fence, annotate)


async def release(cluster: Cluster, fence: Fence) -> None:
    """Delete the lock if this run still holds it. A missing lock is no error."""
    for _ in range(_TRIES):
        held = await holder(cluster)
        if held is None:
            return
        _require_holder(held, fence)
        try:
            await cluster.delete(LOCK_PATH, uid=held.uid, version=held.version)
        except NotFoundError:
            return
        except ConflictError:
            continue
        return


async def _note(cluster: Cluster, fence: Fence, annotate: _Annotate) -> None:
    """Patch the annotations that `annotate` returns, and retry on a conflict.

    Raises LockedError if the lock is lost.
    """
    for _ in range(_TRIES):
        held = await require(cluster, fence)
        try:
            await _patch(cluster, held, annotate(held))
        except ConflictError:
            continue
        return


async def _patch(cluster: Cluster, held: Holder, annotations: Mapping[str, str], who: str = "") -> Holder:
    """Set these annotations, and the holder if `who` is given. Raises ConflictError if `held` is out of date."""
    metadata = {"uid": held.uid, "resourceVersion": held.version, "annotations": dict(annotations)}
    spec = {"spec": {"holderIdentity": who}} if who else {}
    return _parse_holder(await cluster.patch(LOCK_PATH, {"metadata": metadata, **spec}))


def _parse_holder(lease: Json) -> Holder:
    metadata = lease["metadata"]
    annotations = metadata.get("annotations") or {}
    run, epoch = annotations.get(_RUN, ""), annotations.get(_EPOCH, "0")
    last_apply = LastApply.decode(annotations.get(_LAST_APPLY, ""))
    return Holder(
        uid=metadata["uid"],
        version=metadata["resourceVersion"],
        who=(lease.get("spec") or {}).get("holderIdentity") or "somebody",
        # untrusted: anybody who may write this Lease may write anything, and operators copy the run's id into commands
        run=run if _RUN_ID.fullmatch(run) else "",
        epoch=int(epoch) if _NUMBER.fullmatch(epoch) else 0,
        plan=annotations.get(_PLAN, _UNKNOWN),
        since=annotations.get(_SINCE, _UNKNOWN),
        created=metadata.get("creationTimestamp", ""),
        step=annotations.get(_STEP, ""),
        nonce_hash=annotations.get(_NONCE, ""),
        paused=tuple(word for word in annotations.get(_PAUSED, "").split(",") if word),
        ending=annotations.get(_ENDING, ""),
        campaign=CampaignState.decode(annotations.get(_CAMPAIGN, "")),
        last_apply=last_apply.for_lock() if last_apply else None,
        progress=decode_json(annotations.get(_PROGRESS, ""), Progress),
    )
