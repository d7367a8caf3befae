"""How a plan was generated, for its header: the command, its policy file, and the flags that shape the plan.

Connection flags, the output file and directories are left out. They may hold secrets, and they differ between two
people who plan the same upgrade.
"""

import shlex
from collections.abc import Collection, Iterator
from dataclasses import fields
from pathlib import Path
from typing import TYPE_CHECKING, Any

from kubectl_upgrade.cli.app import PROG, TYPED_VALUES
from kubectl_upgrade.cli.plan_files.plan_file import STDIN

if TYPE_CHECKING:
    import typer


def origin_of(
    invocation: typer.Context, flags: Any, others: Collection[str] = (), *, policy: Path | None = None
) -> str:
    """Return the header's text, such as `with: kubectl upgrade-cp plan --to v1.35`.

    It has only those flags on the command line that are fields of the dataclass `flags` or are named in `others`, in
    the order of their declaration.
    """
    choices = {*(field.name for field in fields(flags)), *others}
    typed = invocation.meta[TYPED_VALUES]
    shown = (
        param for param in invocation.command.params if param.name in choices and typed.get(param.name) is not None
    )
    words = [word for parameter in shown for word in _words(parameter, typed[parameter.name])]
    source = ""
    if policy is not None:
        is_file = policy != STDIN and policy.is_file() and policy.parts[:2] != ("/", "dev")
        source = "from a policy file " if is_file else "from a piped policy "
        words = ["-f", policy.name if is_file else str(STDIN), *words]
    return f"{source}with: {PROG} {shlex.join([str(invocation.command.name), *words])}"


def _words(parameter: Any, value: Any) -> Iterator[str]:
    flag = max(parameter.opts, key=len)
    if isinstance(value, bool):
        yield flag if value else next(iter(parameter.secondary_opts), f"{flag}=false")
        return
    values = value if isinstance(value, list) else [value]
    for argument in values:
        if flag.startswith("-"):
            yield flag
        yield argument
