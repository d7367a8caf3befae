"""The values of `apply`'s flags, and whether they fit a plan."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.cli.flags.workload_names import workload_names
from kubectl_upgrade.cli.terminal.output import ProgressForm
from kubectl_upgrade.model.errors import UsageError

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.campaign_state import Campaign
    from kubectl_upgrade.engine.run_state.run import Limits
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.world.state.backup_directory import BackupDirectory


@dataclass(frozen=True, slots=True, kw_only=True)
class ApplyFlags:
    """The flags of `apply` that affect the run of a plan."""

    confirm: bool
    pinned: str
    """the value of --digest; empty without it"""
    take_over: str
    campaign: Campaign | None
    pause_after: str
    only: frozenset[str]
    ignored: frozenset[str]
    """the values of --ignore-workload"""
    backup_to: Path | None
    progress: ProgressForm
    verbose: bool

    def command(self, file: str) -> ApplyCommand:
        """The call, as the basis of the commands that messages suggest."""
        return ApplyCommand(
            file=file,
            digest=self.pinned,
            campaign=self.campaign.name if self.campaign else "",
            approve=tuple(sorted(self.campaign.approved)) if self.campaign else (),
            take_over=self.take_over,
            pause_after=self.pause_after,
            only=tuple(sorted(self.only)),
            ignore_workload=tuple(sorted(self.ignored)),
            backup_to=str(self.backup_to or ""),
            progress="" if self.progress == "auto" else self.progress,
            verbose=self.verbose,
            yes=not self.confirm,
        )

    def check(self, plan: Plan) -> None:
        """Raise UsageError if a flag does not fit the plan."""
        from kubectl_upgrade.engine.handlers.backups import backs_up

        self.limits(plan)
        if self.backup_to is not None and not any(backs_up(stage) for hop in plan.hops for stage in hop.stages):
            raise UsageError("--backup-to: the plan makes no backups (it has no backup-etcd step)", fix="leave it out")

    def backup_directory(self) -> BackupDirectory | None:
        """Create the directory for --backup-to. Raises UsageError if it is not writable."""
        from kubectl_upgrade.world.state.backup_directory import BackupDirectory

        return BackupDirectory.at(self.backup_to) if self.backup_to is not None else None

    def limits(self, plan: Plan) -> Limits:
        """Limits from --pause-after and --only. Raises UsageError if the plan has no such stage or worker."""
        from kubectl_upgrade.engine.run_state.run import Limits

        pause_after, only = self.pause_after, self.only
        stages = dict.fromkeys(stage.stage for hop in plan.hops for stage in hop.stages)
        if pause_after and pause_after not in {
            *stages,
            *(str(hop.id_of(s)) for hop in plan.hops for s in hop.stages),
        }:
            raise UsageError(f"the plan has no stage {pause_after}", fix=f"its stages: {', '.join(stages)}")
        known = {node.name for pool in plan.pools for node in pool.nodes}
        known |= {f"{entry.namespace}:{entry.name}" for entry in plan.managed}
        unknown = sorted(only - known)
        if unknown:
            raise UsageError(
                f"--only: the plan has no worker {', '.join(unknown)}",
                fix="`kubectl upgrade-cp show PLAN --verbose` lists its workers",
            )
        return Limits(pause_after=pause_after, only=only)


def ignored_workloads(typed: Iterable[str]) -> frozenset[str]:
    """The values of --ignore-workload. Raises UsageError for what cannot be a name."""
    fix = "give NAMESPACE/NAME without the kind, such as shop/web, or the name of a namespace, Node, APIService, "
    return workload_names("--ignore-workload", typed, f"{fix}driver, resource, condition, taint or label")
