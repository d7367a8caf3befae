"""Determines which actions of a run are done, from the records on its nodes and from its journal.

An *action* is a script that a step runs on a node. Steps without one wait, or use the API.
"""

from dataclasses import dataclass, field
from itertools import takewhile

from kubectl_upgrade.engine.remote.actions import Attempt, newest_attempt, unit_stem
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.planfile.plan import PlannedStep
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.steps.targets import WholeCluster

# facts that prove or disprove that a target's actions are done
PROOFS = ("run", "kubeadm", "manifests")


@dataclass(slots=True)
class PastActions:
    """Determines which steps of a stage are done on one target."""

    run: Run
    stage_target: StageTarget
    found: Maybe[HostFacts] = field(default_factory=lambda: Unknown("not asked"))
    """what earlier applies of this run left on the node"""

    def is_done(self, planned: PlannedStep) -> bool:
        """Whether the step can be skipped.

        Waits and API changes always run again, because the cluster may have changed in the meantime. However, a node is
        not labelled or drained again for actions that are done.
        """
        if self.action(planned) is not None:
            return self.has_acted(planned)
        if not planned.step.BEFORE_ACTIONS:
            return False
        acting = self.actions_after(planned)
        return bool(acting) and all(map(self.has_acted, acting))

    def actions_after(self, planned: PlannedStep) -> list[PlannedStep]:
        """The later steps with actions that depend on this one, such as those between a drain and its uncordon."""
        steps = self.stage_target.stage.steps
        following = takewhile(lambda other: other.step.NAME != planned.step.UNTIL, steps[steps.index(planned) + 1 :])
        return [other for other in following if self.action(other) is not None and not other.step.OPTIONAL]

    def has_started_after(self, planned: PlannedStep) -> bool:
        """Whether an earlier apply has started one of the `actions_after` this step."""
        return any(map(self.attempt, self.actions_after(planned)))

    def has_acted(self, planned: PlannedStep) -> bool:
        """Whether the step's action has succeeded, according to the journal or to the node.

        Raises StepError if it has, but its effect is missing on the node.
        """
        step, step_id = planned.step, self.stage_target.id_of(planned)
        last = self.attempt(planned)
        exited = last is not None and (last.state, last.exit_code) == ("exited", 0)
        if not exited and str(step_id) not in self.run.history.steps_done:
            return False
        if isinstance(self.found, HostFacts):
            if step.was_reverted(self.found):
                return False
            wrong = step.missing_effect(self.found)
            if wrong:
                source = "the node's record" if exited else "the journal"
                raise StepError(
                    f"{step_id} is done according to {source}, but on {self.stage_target.target.name} {wrong}",
                    fix="the node was changed after this step: revert that change manually, or end the run with "
                    "`kubectl upgrade-cp abort` and create a new plan",
                )
        return True

    def action(self, planned: PlannedStep) -> Action | None:
        """The action that the step runs on the node, or None."""
        target = self.stage_target.target
        if isinstance(target, WholeCluster):
            return None
        return planned.step.action(target, self.run.plan.cluster_configuration)

    def attempt(self, planned: PlannedStep) -> Attempt | None:
        """The last attempt at the step's action, according to the node; None if there was none."""
        return newest_attempt(self.found, unit_stem(self.run.fence.run, self.stage_target.id_of(planned)))
