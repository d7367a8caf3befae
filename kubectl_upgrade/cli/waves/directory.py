"""Reads a *wave*: a directory with one plan for each cluster, in a file named CONTEXT.upgrade.yaml.

File names are untrusted input, because they choose a kubeconfig context and an ssh configuration.
"""

import hashlib
import re
import stat
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from kubectl_upgrade.cli.connecting.kubectl_flags import CONTEXT_NAME, CONTEXT_NAME_RULE
from kubectl_upgrade.cli.plan_files.plan_file import plan_bytes
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.waves.counter import Counter
from kubectl_upgrade.model.errors import PlanError, UsageError
from kubectl_upgrade.planfile.plan import Plan, digest
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.text.formatting import natural_sort_key, several, some_of

# parses a plan from the bytes and the name of its file
type Load = Callable[[bytes, str], Plan]
# gets each valid plan with the bytes of its file
type Visit = Callable[[Member, Plan, bytes], None]

_PLAN_FILE = re.compile(r"(?P<context>.+?)(\.upgrade)?\.(yaml|yml|json)", re.DOTALL)
_WRITE_ONE = "`kubectl upgrade-cp plan --context NAME -o DIR/NAME.upgrade.yaml` writes the plan of one cluster"
_LISTED_PROBLEMS = 20


@dataclass(frozen=True, slots=True)
class Member:
    """One cluster of a wave. Its plan is not kept in memory, because a wave may have thousands."""

    context: str
    file: Path
    digest: str
    cluster_uid: str
    target: str
    """the version that the plan leads to"""

    def plan(self) -> Plan:
        """Read the plan again. Raises PlanError unless it is still the one that the wave's digest covers."""
        plan = load_checked(_content(self.file), str(self.file))
        if digest(plan) != self.digest:
            raise PlanError(
                f"{self.file} has changed since this command read it; it was not run",
                fix="review the directory again with `show`, then run the command again",
            )
        return plan


@dataclass(frozen=True, slots=True)
class Wave:
    """The plans of a directory, ordered by context."""

    directory: Path
    members: tuple[Member, ...]

    @property
    def digest(self) -> str:
        """One digest for all plans and their contexts. It never equals the digest of a single plan."""
        lines = ["upgrade-cp/v1 wave", *sorted(f"{member.context} {member.digest}" for member in self.members)]
        return "sha256:" + hashlib.sha256("".join(f"{line}\n" for line in lines).encode()).hexdigest()


def read_wave(directory: Path, visit: Visit = lambda *_: None, load: Load = load_checked) -> Wave:
    """Read and validate every plan.

    Raises UsageError if there is none, and PlanError with all problems if a file or its name is invalid, or if two
    plans are for one cluster.
    """
    files = _plan_files(directory)
    counter = Counter("reading plans", len(files))
    members: list[Member] = []
    problems: list[PlanError] = []
    for name, file in files:
        try:
            context, data = _context(name, file), _content(file)
            plan = load(data, str(file))
        except PlanError as error:
            problems.append(error)
        else:
            members.append(Member(context, file, digest(plan), plan.cluster.uid, str(plan.cluster.to)))
            visit(members[-1], plan, data)
        counter.advance()
    refuse([*problems, *_duplicates(members)])
    return Wave(directory, tuple(members))


def refuse(problems: Sequence[PlanError]) -> None:
    """Raise one PlanError for all problems, if there are any."""
    if not problems:
        return
    lines = [problem.message for problem in problems[:_LISTED_PROBLEMS]]
    if len(problems) > _LISTED_PROBLEMS:
        lines.append(f"and {several(len(problems) - _LISTED_PROBLEMS, 'more problem')}")
    raise PlanError(
        "\n".join(lines), fix="; ".join(dict.fromkeys(problem.fix for problem in problems[:_LISTED_PROBLEMS]))
    )


def _plan_files(directory: Path) -> list[tuple[str, Path]]:
    """Each plan file with its name less the suffix. Hidden entries, such as `..data` in a ConfigMap, are skipped."""
    try:
        entries = sorted(entry for entry in directory.iterdir() if not entry.name.startswith("."))
    except OSError as error:
        raise UsageError(f"cannot read the directory {directory}: {error.strerror}", fix="check its mode") from error
    names = {entry: _PLAN_FILE.fullmatch(entry.name) for entry in entries}
    if others := [ascii(entry.name) for entry, name in names.items() if name is None]:
        notify(f"note: ignoring what is not a .yaml, .yml or .json file in {directory}: {some_of(others)}")
    files = [(name["context"], entry) for entry, name in names.items() if name is not None]
    if not files:
        raise UsageError(f"the directory {directory} contains no plans", fix=_WRITE_ONE)
    # natural_sort_key converts digits to numbers, which is safe for ASCII only
    return sorted(files, key=lambda file: natural_sort_key(file[0].encode("ascii", "replace").decode()))


def _context(name: str, file: Path) -> str:
    if not CONTEXT_NAME.fullmatch(name):
        raise PlanError(
            f"{file.parent}: the file name {file.name!a} cannot be used as a context",
            fix=f"name each plan CONTEXT.upgrade.yaml; {CONTEXT_NAME_RULE}",
        )
    return name


def _content(file: Path) -> bytes:
    """The bytes of a regular file, or of one that a link leads to. Reading a FIFO or a device might never end."""
    try:
        regular = stat.S_ISREG(file.stat().st_mode)
    except OSError as error:
        raise PlanError(f"cannot read {file}: {error.strerror}", fix="restore or remove the file") from error
    if not regular:
        raise PlanError(f"{file} is not a regular file", fix="remove it from the directory")
    try:
        return plan_bytes(file.absolute())
    except UsageError as error:
        raise PlanError(error.message, fix="restore or remove the file") from error


def _duplicates(members: Sequence[Member]) -> Iterator[PlanError]:
    contexts: dict[str, Member] = {}
    clusters: dict[str, Member] = {}
    for member in members:
        if (first := contexts.setdefault(member.context, member)) is not member:
            yield PlanError(
                f"{first.file} and {member.file} are both for the context {member.context}", fix="remove one of them"
            )
        elif (first := clusters.setdefault(member.cluster_uid, member)) is not member:
            yield PlanError(
                f"{first.file} and {member.file} are for the same cluster (UID {first.cluster_uid})",
                fix="keep one plan per cluster. If these contexts should lead to different clusters, check that each "
                "cluster and user in your kubeconfig files has a unique name: the first entry with a name wins",
            )
