"""Values that could not be observed. Unknown never counts as good."""

from dataclasses import dataclass

from kubectl_upgrade.text.redaction import redacted


@dataclass(frozen=True, slots=True)
class Unknown:
    """Represents a value that could not be observed, with the reason."""

    reason: str
    needed: bool = True
    """False if there is nothing to observe or the value is not needed; checks then do not report it as missing"""

    def __post_init__(self) -> None:
        object.__setattr__(self, "reason", redacted(self.reason))


type Maybe[T] = T | Unknown
NOT_ASKED = Unknown("not asked", needed=False)
