"""`check --contexts` and `check --all-contexts`: one table for many clusters."""

import sys
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.planning.usable_plan import try_planning
from kubectl_upgrade.cli.terminal.ended_runs import close_ended_run
from kubectl_upgrade.cli.terminal.findings import result_data
from kubectl_upgrade.cli.terminal.output import as_text
from kubectl_upgrade.cli.terminal.suggested import complete_in_data, remember
from kubectl_upgrade.cli.waves.counter import quiet_seconds
from kubectl_upgrade.cli.waves.flags import require_no_single_cluster
from kubectl_upgrade.cli.waves.survey import ask_each
from kubectl_upgrade.cli.waves.table import cluster_table, first_line, totals
from kubectl_upgrade.engine.run_state.api_reachable import require_api
from kubectl_upgrade.model.errors import AccessError, PreflightError, UpgradeError, UsageError
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_gathered, gather_for_upgrade
from kubectl_upgrade.review.fleet.check import ClusterCheck, check_from_facts, with_checks
from kubectl_upgrade.rules import oldest_supported, rules_for
from kubectl_upgrade.text.formatting import natural_sort_key, several, some_of
from kubectl_upgrade.text.redaction import redacted
from kubectl_upgrade.world.api.kubeconfig import names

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
        clusters = ask_each(self._chosen(contexts), self._check, _AT_ONCE, quiet_seconds())
        data = _data(clusters, self.connection)
        remember(self.connection)  # or suggested commands would name the last context
        sys.stdout.write("\n".join([*_table(clusters), ""]) if form == "table" else as_text(data, form))
        if blocked := [context for context, cluster in clusters.items() if cluster.state == "blocked"]:
            raise PreflightError(f"blockers in {several(len(blocked), 'cluster')}: {some_of(blocked)}", _ONE_CLUSTER)
        if unsure := [context for context, cluster in clusters.items() if cluster.state != "ready"]:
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
        # natural_sort_key converts digits to numbers, which is safe for ASCII only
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
        """Run the checks on one cluster, and return its row. An error becomes the row's state and message.

        What was read stays in the row, even if no target can be chosen or the API server stops answering.
        """
        cluster = ClusterCheck(state="unreachable")
        try:
            await require_api(world)
            facts = await gather_for_upgrade(world, self.requested, self.options, self.probe_workers, also=("backups",))
            await close_ended_run(world, facts.uid)
            cluster, requested = check_from_facts(facts, world.clock.now()), self.requested
            # a cluster at the newest known minor is up to date, not blocked
            following = requested.minor_after(facts.kubeadm_config.kubernetes_version)
            if requested == RequestedVersion() and following > oldest_supported() and rules_for(following) is None:
                requested = RequestedVersion(latest_patch=True)
            checked = await check_gathered(world, facts, requested, self.options)
            cluster = with_checks(cluster, checked)
            if self.has_policy:
                try_planning(checked)
        except UsageError as error:  # the policy does not fit this cluster
            return replace(cluster, state="invalid", message=error.message)
        except UpgradeError as error:
            state = "blocked" if isinstance(error, PreflightError) else cluster.state
            return replace(cluster, state=state, message=error.message)
        return cluster


def _table(clusters: Mapping[str, ClusterCheck]) -> Iterator[str]:
    yield from cluster_table([_COLUMNS, *(_row(context, cluster) for context, cluster in clusters.items())], sys.stdout)
    ended = sum(cluster.support.ended for cluster in clusters.values() if cluster.support)
    yield totals(cluster.state for cluster in clusters.values()) + (f"; {ended} out of support" if ended else "")


def _row(context: str, cluster: ClusterCheck) -> tuple[str, ...]:
    """Return the cells of _COLUMNS. `?` marks a value that is unknown, or for which a control plane was not read."""
    last = (cluster.state, "; ".join(_reasons(cluster)))
    if cluster.version is None or cluster.oldest is None:
        return context, *"-" * (len(_COLUMNS) - 3), *last
    support, expiry, doubt = cluster.support, cluster.certificate, "?" if cluster.unread else ""
    ends = "?" if support is None else f"{'' if support.exact else 'before '}{support.date}"
    return (
        context,
        f"{cluster.version}" + (f" (oldest {cluster.oldest})" if cluster.oldest.line != cluster.version.line else ""),
        ends + (" (ended)" if support and support.ended else ""),
        f"{expiry.at:%Y-%m-%d}{doubt}{' (expired)' if expiry.expired else ''}" if expiry else "?",
        some_of([runtime.replace("://", " ") for runtime in cluster.runtimes], 2) or "?",
        f"{cluster.backup:%Y-%m-%d}{doubt}" if cluster.backup else doubt or "none",
        str(cluster.target or "-"),
        *last,
    )


def _reasons(cluster: ClusterCheck) -> Iterator[str]:
    """The checks that block; for an incomplete cluster, those that could not be completed."""
    result, prefix = ("unknown", "not checked: ") if cluster.state == "incomplete" else ("blocker", "")
    if checks := list(dict.fromkeys(outcome.check for outcome in cluster.results if outcome.result == result)):
        yield prefix + some_of(checks)
    if cluster.message:
        yield first_line(" ".join(cluster.message.split()))


def _data(clusters: Mapping[str, ClusterCheck], connection: Connection) -> Json:
    """The table as data. docs/reference/output.md describes the fields."""
    states = dict(Counter(cluster.state for cluster in clusters.values()))
    rows = []
    for context, cluster in clusters.items():
        remember(replace(connection, context=context))
        rows.append(complete_in_data(_cluster_data(context, cluster)))
    return {"states": states, "clusters": rows}


def _cluster_data(context: str, cluster: ClusterCheck) -> Json:
    expiry = cluster.certificate
    return {
        "context": context,
        "state": cluster.state,
        "message": redacted(cluster.message),
        "cluster": cluster.name,
        "from": cluster.version and str(cluster.version),
        "to": cluster.target and str(cluster.target),
        "oldest": cluster.oldest and str(cluster.oldest),
        "endOfSupport": cluster.support and cluster.support._asdict(),
        "certificate": expiry and {**expiry._asdict(), "at": expiry.at.isoformat()},
        "runtimes": list(cluster.runtimes),
        "backup": cluster.backup and cluster.backup.isoformat(),
        "unread": list(cluster.unread),
        "checks": [result_data(result) for result in cluster.results],
    }
