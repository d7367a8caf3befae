"""Measures the availability of the API server during a run, with periodic small reads and writes."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import asdict, dataclass, field
from datetime import datetime, timedelta
from typing import Literal

from kubectl_upgrade.engine.run_state.events import ApiAsked, Watch
from kubectl_upgrade.engine.run_state.retry import unanswered
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import AccessError, ApiError, ConflictError, ConnectTimeoutError, UpgradeError
from kubectl_upgrade.model.names import LOCK_COLLECTION, PROBE_NAME, PROBE_PATH
from kubectl_upgrade.world import Clock, Cluster, Json

# how long creating the probe's Lease may delay the run
_CREATE_SECONDS = 10
# outages recorded in the journal, for each kind of request and each apply
_MAX_OUTAGES = 200
# a successful request that takes longer counts as delayed
DELAY_SECONDS = 2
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
    outages: list[Json] = field(default_factory=list)
    """at most 200, each with `since` (the last response before it, in UTC), `seconds` and `failed` requests"""

    def describe(self, kind: str) -> str:
        return f"{self.failed} of {self.requests} {kind} failed, at most {self.gap:.1f} s between successes"

    def entry(self) -> Json:
        return {**asdict(self), "gap": round(self.gap, 3)}

    def add_outage(self, now: datetime, seconds: float, failed: int) -> None:
        """Record an outage that has ended, or that was still going on when the probe stopped."""
        if len(self.outages) < _MAX_OUTAGES:
            since = (now - timedelta(seconds=seconds)).isoformat(timespec="milliseconds")
            self.outages.append({"since": since, "seconds": round(seconds, 3), "failed": failed})


class Probe:
    """Sends the requests and counts the results. It never raises an error and never delays the run."""

    def __init__(self, cluster: Cluster, clock: Clock, every_seconds: int, watch: Watch = lambda _: None) -> None:
        self.reads, self.writes = RequestCounts(), RequestCounts()
        self.refused = ""
        """the message of a 4xx response that stopped the probe early; this does not count as an outage"""
        self._cluster, self._clock, self._every, self._watch = cluster, clock, every_seconds, watch

    async def run(self, uid: str) -> None:
        """Send requests until cancelled, or until the Lease is gone or replaced: another client ended the run."""

        async def write() -> None:
            at = self._clock.now().isoformat(timespec="microseconds").replace("+00:00", "Z")
            await self._cluster.patch(PROBE_PATH, {"metadata": {"uid": uid}, "spec": {"renewTime": at}})

        async def read() -> None:
            await self._cluster.get(PROBE_PATH)

        await asyncio.gather(self._repeat(read, "reads", self.reads), self._repeat(write, "writes", self.writes))

    async def _send(self, request: Callable[[], Awaitable[None]]) -> None:
        """Wait for a connection as long as other clients do, although the probe's requests have a short timeout."""
        deadline, held = self._clock.monotonic() + _CONNECT_SECONDS, False
        while True:
            try:
                return await request()
            except ApiError as error:
                # the attempt that finally connects may have no time left for the response
                held = isinstance(error, ConnectTimeoutError) or (held and error.timed_out)
                if not held or self._clock.monotonic() >= deadline:
                    raise

    async def _repeat(
        self, request: Callable[[], Awaitable[None]], kind: Literal["reads", "writes"], counts: RequestCounts
    ) -> None:
        answered = self._clock.monotonic()
        failing = 0
        try:
            while True:
                began = self._clock.monotonic()
                try:
                    await self._send(request)
                except AccessError as error:
                    if isinstance(error, ApiError) and not error.starting and not unanswered(error):
                        self.refused = self.refused or error.message
                        return
                    counts.failed += 1
                    failing += 1
                    counts.twice = counts.twice or failing > 1
                    self._watch(ApiAsked(kind, answered=False, silent=self._clock.monotonic() - answered))
                else:
                    now = self._clock.monotonic()
                    self._watch(ApiAsked(kind, answered=True, silent=now - answered))
                    counts.delayed += now - began > DELAY_SECONDS
                    if failing:
                        counts.add_outage(self._clock.now(), now - answered, failing)
                    counts.gap, answered, failing = max(counts.gap, now - answered), now, 0
                counts.requests += 1
                # a slow answer shortens the sleep
                await self._clock.sleep(max(0.0, began + self._every - self._clock.monotonic()))
        finally:
            if failing:
                silent = self._clock.monotonic() - answered
                counts.add_outage(self._clock.now(), silent, failing)
                counts.gap = max(counts.gap, silent)


@asynccontextmanager
async def measured(run: Run) -> AsyncIterator[None]:
    """Measure inside this block, if the plan asks for it, and record the result in the journal."""
    wanted = run.plan.availability
    uid = await _create_lease(run) if wanted is not None else ""
    if wanted is None or not uid:
        yield
        return
    probe = Probe(run.world.probe or run.world.cluster, run.world.clock, wanted.every_seconds, run.watch)
    since = run.world.clock.now().isoformat(timespec="milliseconds")
    task = asyncio.create_task(probe.run(uid))
    stopped = True
    try:
        yield
        stopped = False
    finally:
        task.cancel()
        (ended,) = await asyncio.gather(task, return_exceptions=True)
        if isinstance(ended, Exception):
            run.note(f"the availability probe stopped early: {ended!r}")
        if probe.refused:
            run.note(f"the availability probe stopped early: {probe.refused}")
        if stopped:  # a successful run prints a summary
            reads, writes = probe.reads.describe("reads"), probe.writes.describe("writes")
            run.note(f"API requests during the run: {reads}; {writes}")
        with suppress(UpgradeError):  # the first error matters more
            figures = {"since": since, "reads": probe.reads.entry(), "writes": probe.writes.entry()}
            await run.history.record("availability", wanted.write, **figures)


async def _create_lease(run: Run) -> str:
    """The uid of the Lease that the probe writes, which is created if necessary. Empty if that fails."""
    body = {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {"name": PROBE_NAME, "namespace": "kube-system"},
        "spec": {"holderIdentity": run.short_id},
    }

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
