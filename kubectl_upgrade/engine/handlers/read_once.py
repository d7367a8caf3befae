"""Passes on which API objects one control plane's trial has read, so that the other trials can skip them.

A *trial* starts the new version on a copy of the cluster's data, and reads all objects there. It then prints a *proof*,
a short text that the same trial on the next node receives as an argument.
"""

from dataclasses import dataclass, field, replace

from kubectl_upgrade.model.run.read_proof import PROOF, PROOF_PREFIX
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.steps.base import Action, Step


@dataclass(slots=True)
class ObjectsRead:
    """The newest proof of each trial. It is not stored: the first trial of a resumed run reads all objects again."""

    proofs: dict[Step, str] = field(default_factory=dict)

    def with_proof(self, step: Step, action: Action) -> Action:
        """The step's action, with the proof from another node if there is one."""
        proof = self.proofs.get(step)
        return replace(action, args=(*action.args, PROOF_PREFIX + proof)) if proof else action

    def remember(self, step: Step, output: str) -> None:
        """Take the proof from the output of an action that has succeeded."""
        for proof in filter(PROOF.fullmatch, Tag.OBJECTS_READ.texts(output.splitlines())):
            self.proofs[step] = proof
