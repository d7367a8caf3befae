"""`check --contexts` and `check --all-contexts`: one table for many clusters."""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal.findings import result_data
from kubectl_upgrade.cli.terminal.output import as_text
from kubectl_upgrade.cli.terminal.suggested import complete_in_data, remember
from kubectl_upgrade.cli.usable_plan import try_planning
from kubectl_upgrade.cli.waves.flags import require_no_single_cluster
from kubectl_upgrade.cli.waves.survey import ask_each
from kubectl_upgrade.cli.waves.table import cluster_table, first_line, totals
from kubectl_upgrade.engine.run_state.api_reachable import require_api
from kubectl_upgrade.model.errors import AccessError, PreflightError, UpgradeError, UsageError
from kubectl_upgrade.model.redaction import redacted
from kubectl_upgrade.model.text import natural_sort_key, several, some_of
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_gathered, gather_for_upgrade
from kubectl_upgrade.report.fleet_check import ClusterCheck, check_from_facts, with_checks
from kubectl_upgrade.rules import oldest_supported, rules_for
from kubectl_upgrade.world.kubeconfig import names

if TYPE_CHECKING:
    from kubectl_upgrade.facts.gather import ProbeWorkers
    from kubectl_upgrade.planner.options import Options
    from kubectl_upgrade.world import Json, World

# each cluster opens an ssh connection to many of its nodes
_AT_ONCE = 10
_COLUMNS = ("CONTEXT", "VERSION", "SUPPORT ENDS", "CERTIFICATE", "RUNTIME", "BACKUP", "TARGET", "STATE", "BLOCKERS")
_ONE_CLUSTER = "`kubectl upgrade-cp check --context NAME` prints the details for one cluster"


@dataclass(frozen=True, slots=True)
class FleetCheck:
    """The same check for many clusters."""

    connection: Connection
    requested: RequestedVersion
    options: Options
    probe_workers: ProbeWorkers
    has_policy: bool = False
    """a cluster is then ready only if a plan can be made for it"""

    def run(self, contexts: Sequence[str], form: str) -> None:
        """Print the results as `table`, `json` or `yaml`. `contexts`: the flag's values; none for all contexts.

        Raises PreflightError if a cluster is blocked, and otherwise AccessError if one could not be fully checked.
        """
        require_no_single_cluster(self.connection, many="several contexts")
        clusters = ask_each(self._chosen(contexts), self._check, _AT_ONCE)
        data = _data(clusters, self.connection)
        remember(self.connection)  # or suggested commands would name the last context
        sys.stdout.write("\n".join([*_table(clusters), ""]) if form == "table" else as_text(data, form))
        if blocked := [context for context, found in clusters.items() if found.state == "blocked"]:
            raise PreflightError(f"blockers in {several(len(blocked), 'cluster')}: {some_of(blocked)}", _ONE_CLUSTER)
        if unsure := [context for context, found in clusters.items() if found.state != "ready"]:
            raise AccessError(f"could not check {several(len(unsure), 'cluster')}: {some_of(unsure)}", _ONE_CLUSTER)

    def _chosen(self, values: Sequence[str]) -> list[str]:
        """The contexts in the order of their names. Raises UsageError unless the kubeconfig has them all."""
        known = names("contexts", self.connection.options(0))
        wanted = {name for value in values for name in value.split(",")} if values else set(known)
        fix = "`kubectl config get-contexts` lists the contexts; --kubeconfig selects another file"
        if unknown := sorted(wanted.difference(known)):
            raise UsageError(f"--contexts: the kubeconfig has no context {some_of([*map(repr, unknown)])}", fix)
        if not wanted:
            raise UsageError("the kubeconfig has no contexts", fix)
        # natural() converts digits to numbers, which is safe for ASCII only
        return sorted(wanted, key=lambda name: (natural_sort_key(name.encode("ascii", "replace").decode()), name))

    async def _check(self, context: str) -> ClusterCheck:
        try:
            world = replace(self.connection, context=context).world()
        except UpgradeError as error:
            return ClusterCheck(state="invalid", message=error.message)
        try:
            return await self._inspect(world)
        finally:
            await world.close()

    async def _inspect(self, world: World) -> ClusterCheck:
        """What was read stays in the row, even if no target can be chosen or the API server stops answering."""
        found = ClusterCheck(state="unreachable")
        try:
            await require_api(world)
            facts = await gather_for_upgrade(world, self.requested, self.options, self.probe_workers, also=("backups",))
            found, requested = check_from_facts(facts, world.clock.now()), self.requested
            # a cluster at the newest known minor is up to date, not blocked
            following = requested.minor_after(facts.kubeadm_config.kubernetes_version)
            if requested == RequestedVersion() and following > oldest_supported() and rules_for(following) is None:
                requested = RequestedVersion(latest_patch=True)
            checked = await check_gathered(world, facts, requested, self.options)
            found = with_checks(found, checked)
            if self.has_policy:
                try_planning(checked)
        except UsageError as error:  # the policy does not fit this cluster
            return replace(found, state="invalid", message=error.message)
        except UpgradeError as error:
            state = "blocked" if isinstance(error, PreflightError) else found.state
            return replace(found, state=state, message=error.message)
        return found


def _table(clusters: Mapping[str, ClusterCheck]) -> Iterator[str]:
    yield from cluster_table([_COLUMNS, *(_row(context, found) for context, found in clusters.items())], sys.stdout)
    ended = sum(found.support.ended for found in clusters.values() if found.support)
    yield totals(found.state for found in clusters.values()) + (f"; {ended} out of support" if ended else "")


def _row(context: str, found: ClusterCheck) -> tuple[str, ...]:
    last = (found.state, "; ".join(_reasons(found)))
    if found.version is None or found.oldest is None:
        return context, *"-" * (len(_COLUMNS) - 3), *last
    support, expiry, doubt = found.support, found.certificate, "?" if found.unread else ""
    ends = "?" if support is None else f"{'' if support.exact else 'before '}{support.date}"
    return (
        context,
        f"{found.version}" + (f" (oldest {found.oldest})" if found.oldest.line != found.version.line else ""),
        ends + (" (ended)" if support and support.ended else ""),
        f"{expiry.at:%Y-%m-%d}{doubt}{' (expired)' if expiry.expired else ''}" if expiry else "?",
        some_of([runtime.replace("://", " ") for runtime in found.runtimes], 2) or "?",
        f"{found.backup:%Y-%m-%d}{doubt}" if found.backup else doubt or "none",
        str(found.target or "-"),
        *last,
    )


def _reasons(found: ClusterCheck) -> Iterator[str]:
    """The checks that block; for an incomplete cluster, those that could not be completed."""
    result, prefix = ("unknown", "not checked: ") if found.state == "incomplete" else ("blocker", "")
    if checks := list(dict.fromkeys(one.check for one in found.results if one.result == result)):
        yield prefix + some_of(checks)
    if found.message:
        yield first_line(" ".join(found.message.split()))


def _data(clusters: Mapping[str, ClusterCheck], connection: Connection) -> Json:
    """The table as data. docs/reference/output.md describes the fields."""
    states = dict(Counter(found.state for found in clusters.values()))
    rows = []
    for context, found in clusters.items():
        remember(replace(connection, context=context))
        rows.append(complete_in_data(_cluster_data(context, found)))
    return {"states": states, "clusters": rows}


def _cluster_data(context: str, found: ClusterCheck) -> Json:
    expiry = found.certificate
    return {
        "context": context,
        "state": found.state,
        "message": redacted(found.message),
        "cluster": found.name,
        "from": found.version and str(found.version),
        "to": found.target and str(found.target),
        "oldest": found.oldest and str(found.oldest),
        "endOfSupport": found.support and found.support._asdict(),
        "certificate": expiry and {**expiry._asdict(), "at": expiry.at.isoformat()},
        "runtimes": list(found.runtimes),
        "backup": found.backup and found.backup.isoformat(),
        "unread": list(found.unread),
        "checks": [result_data(one) for one in found.results],
    }
