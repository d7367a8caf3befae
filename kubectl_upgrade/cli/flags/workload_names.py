"""Parses the names that --ignore-workload and --may-lose take."""

import re
from collections.abc import Iterable

from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.names import WORKLOAD_NAME


def workload_names(flag: str, typed: Iterable[str], fix: str) -> frozenset[str]:
    """The names, which may also be separated by commas. Raises UsageError with `fix` for what cannot be a name."""
    names = frozenset(name.strip() for words in typed for name in words.split(","))
    if wrong := sorted(name for name in names if not re.fullmatch(WORKLOAD_NAME, name)):
        raise UsageError(f"{flag}: {wrong[0]!r} is not the name of a workload", fix=fix)
    return names
