"""The proof that a trial has read all objects, which goes from one node to another as an argument of the action.

The plan does not contain it. node/lib/trial/trial-equal-data.sh says what it means.
"""

import re
from collections.abc import Iterable

PROOF = re.compile(r"[0-9a-f]{16}(:[0-9]{1,19}){4}")
PROOF_PREFIX = "read-elsewhere="


def without_proof(words: Iterable[str]) -> tuple[str, ...]:
    """The words of an action as the plan has them."""
    return tuple(word for word in words if not word.startswith(PROOF_PREFIX))
