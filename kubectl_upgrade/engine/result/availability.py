"""Measures the availability of the API server during a run, with periodic small reads and writes."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import partial

from kubectl_upgrade.engine.run_state.events import ApiAsked, Note, Watch
from kubectl_upgrade.engine.run_state.lock import new_lease
from kubectl_upgrade.engine.run_state.measurements import DELAY_SECONDS, Kind
from kubectl_upgrade.engine.run_state.retry import unanswered
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import (
    AccessError,
    ApiError,
    ConflictError,
    ConnectTimeoutError,
    RenewalError,
    StepError,
    UpgradeError,
)
from kubectl_upgrade.model.names import LOCK_COLLECTION, PROBE_NAME, PROBE_PATH
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.world import Clock, Cluster, Json

# how long creating the probe's Lease may delay the run
_CREATE_SECONDS = 10
# outages recorded in the journal, for each kind of request and each apply
_MAX_OUTAGES = 200
# how often the figures are recorded, and how soon after an outage has begun or ended, or a request was delayed
_RECORD_SECONDS, _RECORD_NEWS_SECONDS = 30, 5
# a sleep that lasts this much longer than it should means that the client was suspended
_SUSPENDED_SECONDS = 10
# client-go's timeout for connecting
_CONNECT_SECONDS = 30


@dataclass(slots=True)
class RequestCounts:
    """Counts for one kind of request."""

    requests: int = 0
    failed: int = 0
    delayed: int = 0
    """requests that succeeded after more than DELAY_SECONDS"""
    twice: bool = False
    """two consecutive requests failed"""
    gap: float = 0.0
    """longest time between two successful requests, in seconds"""
    outages: list[journal_event.StoredOutage] = field(default_factory=list)
    """each with `since` (the last response before it), `seconds` and `failed` requests. The last may still grow"""
    pending_since: datetime | None = None
    """when the request was sent whose result is unknown"""
    rejection: str = ""
    """the error with which the API server has responded to the latest request"""
    _recorded: int = 0
    """how many outages the journal has with their final length"""

    def describe(self, kind: str) -> str:
        return f"{self.failed} of {self.requests} {kind} failed, at most {self.gap:.1f} s between successes"

    def figures(self) -> journal_event.RequestFigures:
        """The totals so far, and the outages that the previous entry lacked or that may have grown since."""
        outages = [outage.copy() for outage in self.outages[self._recorded :]]
        self._recorded = max(0, len(self.outages) - 1)
        return journal_event.RequestFigures(
            requests=self.requests,
            failed=self.failed,
            delayed=self.delayed,
            twice=self.twice,
            gap=round(self.gap, 3),
            outages=outages,
        )

    def note_outage(self, since: datetime, seconds: float, failed: int) -> None:
        """Add an outage, or update the current one. Beyond _MAX_OUTAGES, only one that sets a new record is added."""
        outage = journal_event.StoredOutage(since=_text(since), seconds=round(seconds, 3), failed=failed)
        if self.outages and self.outages[-1]["since"] == outage["since"]:
            self.outages[-1] = outage
        elif len(self.outages) < _MAX_OUTAGES or seconds > self.gap:
            self.outages.append(outage)
        self.gap = max(self.gap, seconds)


def _text(at: datetime) -> str:
    return at.isoformat(timespec="milliseconds")


class Probe:
    """Sends the requests and counts the results. It never raises an error and never delays the run."""

    def __init__(self, cluster: Cluster, clock: Clock, every_seconds: int, watch: Watch = lambda _: None) -> None:
        self.reads, self.writes = RequestCounts(), RequestCounts()
        self.refused = ""
        """the message of a 4xx response that stopped the probe early; this does not count as an outage"""
        self.news = 0
        """grows whenever an outage begins or ends, or a request is delayed"""
        self._since = clock.now()
        self._suspended: list[journal_event.Period] = []
        self._without_login: dict[datetime, journal_event.Period] = {}
        self._cluster, self._clock, self._every, self._watch = cluster, clock, every_seconds, watch

    def figures(self, subject: str) -> journal_event.Availability:
        """The next event for the journal. It covers the time until the first request without a result."""
        until = min(counts.pending_since or self._clock.now() for counts in (self.reads, self.writes))
        return journal_event.Availability(
            subject,
            since=_text(self._since),
            until=_text(until),
            reads=self.reads.figures(),
            writes=self.writes.figures(),
            suspended=list(self._suspended),
            without_login=list(self._without_login.values()),
        )

    async def run(self, uid: str) -> None:
        """Send requests until cancelled, or until the Lease is gone or replaced: another client ended the run."""

        async def write() -> None:
            at = self._clock.now().isoformat(timespec="microseconds").replace("+00:00", "Z")
            await self._cluster.patch(PROBE_PATH, {"metadata": {"uid": uid}, "spec": {"renewTime": at}})

        async def read() -> None:
            await self._cluster.get(PROBE_PATH)

        await asyncio.gather(self._repeat(read, "reads", self.reads), self._repeat(write, "writes", self.writes))

    async def _send(self, request: Callable[[], Awaitable[None]]) -> None:
        """Send the request, and repeat it while connecting times out, for as long as other clients would wait.

        The probe's own requests have a shorter timeout than theirs.
        """
        deadline, held = self._clock.monotonic() + _CONNECT_SECONDS, False
        while True:
            try:
                return await request()
            except ApiError as error:
                # the attempt that finally connects may have no time left for the response
                held = isinstance(error, ConnectTimeoutError) or (held and error.timed_out)
                if not held or self._clock.monotonic() >= deadline:
                    raise

    async def _repeat(self, request: Callable[[], Awaitable[None]], kind: Kind, counts: RequestCounts) -> None:
        """Send one kind of request at every interval and update `counts`, until cancelled or refused with a 4xx."""
        answered, answered_at, failing = self._clock.monotonic(), self._clock.now(), 0
        # `answered` (monotonic) and `answered_at` are the time of the last success, and `failing` counts the failures
        # since. They are reset after a period that says nothing about the API.
        sent_at = answered_at
        try:
            while True:
                began, counts.pending_since = self._clock.monotonic(), self._clock.now()
                try:
                    await self._send(request)
                except RenewalError as error:  # nothing was sent, so this says nothing about the API
                    if kind == "reads":
                        self._note_failed_login(error, sent_at)
                    await self._clock.sleep(self._every)
                    answered, answered_at, failing = self._clock.monotonic(), self._clock.now(), 0
                    continue
                except AccessError as error:
                    if isinstance(error, ApiError) and not error.starting and not unanswered(error):
                        self.refused = self.refused or error.message
                        return
                    counts.rejection = error.message if isinstance(error, ApiError) and error.status else ""
                    counts.failed += 1
                    failing += 1
                    counts.twice = counts.twice or failing > 1
                    self.news += failing == 1
                    counts.note_outage(answered_at, self._clock.monotonic() - answered, failing)
                    self._watch(ApiAsked(kind, answered=False, silent=self._clock.monotonic() - answered))
                else:
                    now, counts.rejection = self._clock.monotonic(), ""
                    self._watch(ApiAsked(kind, answered=True, silent=now - answered))
                    counts.delayed += now - began > DELAY_SECONDS
                    self.news += bool(failing) or now - began > DELAY_SECONDS
                    if failing:
                        counts.note_outage(answered_at, now - answered, failing)
                    counts.gap = max(counts.gap, now - answered)
                    answered, answered_at, failing = now, self._clock.now(), 0
                counts.requests, counts.pending_since = counts.requests + 1, None
                sent_at = self._clock.now()
                # a slow answer shortens the sleep
                if await self._sleep(max(0.0, began + self._every - self._clock.monotonic()), kind):
                    answered, answered_at, failing = self._clock.monotonic(), self._clock.now(), 0
        finally:
            if failing:
                counts.note_outage(answered_at, self._clock.monotonic() - answered, failing)

    def _note_failed_login(self, error: RenewalError, since: datetime) -> None:
        if since not in self._without_login:
            self._watch(Note(f"warning: {visible(error.message)}. If this lasts, stop the run and {error.fix}"))
        seconds = (self._clock.now() - since).total_seconds()
        self._without_login[since] = {"since": _text(since), "seconds": round(seconds, 3)}

    async def _sleep(self, seconds: float, kind: Kind) -> bool:
        """Sleep, and return whether the client was suspended meanwhile, which a monotonic clock may not show."""
        due = self._clock.now() + timedelta(seconds=seconds)
        await self._clock.sleep(seconds)
        late = (self._clock.now() - due).total_seconds()
        if late > _SUSPENDED_SECONDS and kind == "reads":
            self._suspended.append({"since": _text(due), "seconds": round(late, 3)})
        return late > _SUSPENDED_SECONDS


@asynccontextmanager
async def measure_availability(run: Run, run_began: str) -> AsyncIterator[None]:
    """Measure inside this block, if the plan asks for it, and record the figures in the journal as they accumulate."""
    wanted, history = run.plan.availability, run.history
    uid = await _create_lease(run) if wanted is not None else ""
    if wanted is None or not uid:
        yield
        return
    probe = Probe(run.world.probe or run.world.cluster, run.world.clock, wanted.every_seconds, run.watch)
    if not (history.shared or history.adopted or history.visited):
        run_began = ""  # this journal has the beginning of the run

    async def record(*, interim: bool = False) -> None:
        with suppress(UpgradeError):  # the run's own entries report a journal that cannot be written
            await history.record(replace(probe.figures(wanted.write), run_began=run_began, interim=interim))

    task = asyncio.create_task(probe.run(uid))
    recorder = asyncio.create_task(_record_periodically(run.world.clock, probe, partial(record, interim=True)))
    stopped = True
    try:
        yield
        stopped = False
    except StepError as error:
        if rejection := probe.writes.rejection or probe.reads.rejection:
            error.add_note(f"the API server rejects the requests of the availability probe: {visible(rejection)}")
        raise
    finally:
        task.cancel()
        recorder.cancel()
        ended, _ = await asyncio.gather(task, recorder, return_exceptions=True)
        if isinstance(ended, Exception):
            run.note(f"the availability probe stopped early: {ended!r}")
        if probe.refused:
            run.note(f"the availability probe stopped early: {probe.refused}")
        if stopped:  # a successful run prints a summary
            reads, writes = probe.reads.describe("reads"), probe.writes.describe("writes")
            run.note(f"API requests during this apply: {reads}; {writes}")
        await record()


async def _record_periodically(clock: Clock, probe: Probe, record: Callable[[], Awaitable[None]]) -> None:
    recorded, news = clock.monotonic(), 0
    while True:
        await clock.sleep(_RECORD_NEWS_SECONDS)
        if probe.news != news or clock.monotonic() >= recorded + _RECORD_SECONDS:
            recorded, news = clock.monotonic(), probe.news
            writing = asyncio.ensure_future(record())
            try:
                await asyncio.shield(writing)
            finally:
                await writing  # the final entry must come after this one


async def _create_lease(run: Run) -> str:
    """The uid of the Lease that the probe writes, which is created if necessary. Empty if that fails."""
    body = new_lease(PROBE_NAME, metadata={}, spec={"holderIdentity": run.short_id})

    async def make() -> Json:
        try:
            return await run.cluster.create(LOCK_COLLECTION, body)
        except ConflictError:  # left by an earlier apply
            return await run.world.cluster.get(PROBE_PATH)

    try:
        made = await run.api(make, _CREATE_SECONDS)
    except ApiError as error:
        run.note(f"availability is not measured: {error.message}")
        return ""
    return str(made["metadata"]["uid"])
