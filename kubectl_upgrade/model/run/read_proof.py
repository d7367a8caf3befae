"""The argument that tells a trial that the trial on another node has already read all API objects.

The plan does not contain it. node/lib/trial/trial-equal-data.sh says what it means.
"""

import re
from collections.abc import Iterable

PROOF = re.compile(r"[0-9a-f]{16}(:[0-9]{1,19}){4}")
PROOF_PREFIX = "read-elsewhere="


def without_proof(words: Iterable[str]) -> tuple[str, ...]:
    """The words of an action as the plan has them."""
    return tuple(word for word in words if not word.startswith(PROOF_PREFIX))
