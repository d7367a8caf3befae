"""The layout of `--help`: flags are grouped by topic, and rarely needed ones are only listed by `options`."""

import re
from collections.abc import Iterable
from typing import Any

# A flag names its topic in `rich_help_panel`. Flags without one are listed under OTHER.
VERSION = "Target version"
WORKERS = "Workers"
DRAINS = "Drains"
MAINTENANCE = "Maintenance"
WAIVERS = "Waivers"
OTHER = "Options"
CONNECTION = "Connection to the API server"
NODES = "Access to the nodes"
RARE = "Rarely needed flags of plan"
REPAIR = "Flags of plan for a repair"
# for hidden flags that have no effect or are always refused: no help lists them, and the shell does not complete them
UNLISTED = "Unlisted"

_ARGUMENTS = "Arguments"
_ORDER = (
    _ARGUMENTS,
    VERSION,
    WORKERS,
    DRAINS,
    MAINTENANCE,
    WAIVERS,
    OTHER,
    CONNECTION,
    NODES,
    RARE,
    REPAIR,
)
_PYTHON_TYPE = re.compile(r" <(str|path|list\[\w+\])>$")


def write_flags(parameters: Iterable[Any], context: Any, formatter: Any) -> None:
    """Write one section for each topic. Hidden parameters are omitted."""
    sections: dict[str, list[tuple[str, str]]] = {topic: [] for topic in _ORDER}
    for parameter in parameters:
        if record := parameter.get_help_record(context):
            topic = _ARGUMENTS if parameter.param_type_name == "argument" else parameter.rich_help_panel or OTHER
            sections[topic].append((_PYTHON_TYPE.sub("", record[0]), record[1]))
    for topic, rows in sections.items():
        if rows:
            with formatter.section(topic):
                formatter.write_dl(rows)
