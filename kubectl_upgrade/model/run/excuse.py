"""An *excuse* explains why a failure does not count against a run, or says what the run has not compared."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum


class Kind(StrEnum):
    """Every kind of excuse. The package `workloads/excuses` has the evidence that each one needs."""

    LEFT = "left"
    REPLACED = "replaced"
    REDEPLOYED = "redeployed"
    SCALED_DOWN = "scaled down"
    EVICTED = "evicted"
    UNSTABLE = "unstable before"
    UNRELATED = "unrelated"
    IGNORED = "ignored"
    NOT_READABLE = "not readable"
    NOT_COMPARED = "not compared"
    TEST_SKIPPED = "test skipped"


@dataclass(frozen=True, slots=True, order=True)
class Excuse:
    """One use of an excuse. The names of the fields are keys of `report -o json`."""

    kind: Kind
    subject: str
    """such as `Deployment shop/web` or `Node w1`"""
    evidence: str

    @classmethod
    def of(cls, stored: Mapping[str, str]) -> Excuse:
        """From the form that the journal stores."""
        return cls(Kind(stored["kind"]), stored["subject"], stored["evidence"])

    def as_stored(self) -> Mapping[str, str]:
        """The form that the journal stores."""
        return {"kind": self.kind, "subject": self.subject, "evidence": self.evidence}
