"""Files that run on nodes: facts, actions, and the shell code that they share."""

import re
from collections.abc import Collection, Iterable, Iterator
from functools import cache
from importlib.resources import files
from importlib.resources.abc import Traversable

_HERE = files(__name__)
_INCLUDE = re.compile(r"^include (.+)\n", re.MULTILINE)
# Actions also include libraries in branches and subshells, and source, run or copy a few by their path.
_LOADS = re.compile(r"\binclude((?: [a-z0-9-]+)+)|\blib/([a-z0-9-]+)\.sh\b")
# Actions and helper.sh run further actions by their path. `$family` stands for the node's package family.
_RUNS = re.compile(r'"(?:\$\{0%/\*\}|\$bundle/actions)/(\$family-)?([a-z0-9-]+)\.sh"')
_COMMENT = re.compile(r"^\s*#.*", re.MULTILINE)
_COMMENT_LINE = re.compile(r"^ *#( .*)?\n", re.MULTILINE)
_TIME_LIMIT = re.compile(r"^# Time limit: (\d+) s\.$", re.MULTILINE)


def _scripts_below(directory: Traversable) -> Iterator[Traversable]:
    for entry in directory.iterdir():
        if entry.is_dir():
            yield from _scripts_below(entry)
        elif entry.name.endswith(".sh"):
            yield entry


@cache
def _libraries() -> dict[str, Traversable]:
    """The libraries by file name. Their directories are layers of the source code, and do not exist on nodes."""
    return {file.name: file for file in _scripts_below(_HERE / "lib")}


@cache
def fact(name: str) -> str:
    """The whole script that observes one fact (`etcd`). FileNotFoundError when there is no such fact."""
    return "set -u\n" + inline_libraries(_HERE.joinpath("facts", f"{name}.sh").read_text())


def fact_names() -> list[str]:
    """The names of all facts, including those of repairs."""
    return sorted(file.name.removesuffix(".sh") for file in _scripts_below(_HERE / "facts"))


def fact_seconds(name: str) -> int:
    """How long probe.sh lets a fact run on a node of ordinary speed."""
    declared = _TIME_LIMIT.search(_HERE.joinpath("facts", f"{name}.sh").read_text())
    return int(declared[1]) if declared else 30


def inline_libraries(script: str) -> str:
    """A script with the code of each library in place of its first `include`.

    The libraries' comments are left out, because a fact is one argument of `sh -c`, which Linux limits to 128 KiB.
    """
    included: set[str] = set()

    def library(name: str) -> str:
        if name in included:
            return ""
        included.add(name)
        return resolve(_COMMENT_LINE.sub("", _libraries()[f"{name}.sh"].read_text()))

    def resolve(text: str) -> str:
        return _INCLUDE.sub(lambda line: "".join(map(library, line[1].split())), text)

    return resolve(script)


def bundle() -> dict[str, bytes]:
    """The files that are installed on a node, by path inside the bundle: helper.sh, actions/*.sh, lib/*.sh."""
    contents = {"helper.sh": _HERE.joinpath("helper.sh").read_bytes()}
    contents |= {f"actions/{file.name}": file.read_bytes() for file in _scripts_below(_HERE / "actions")}
    contents |= {f"lib/{name}": file.read_bytes() for name, file in _libraries().items()}
    return dict(sorted(contents.items()))


def scripts_for(actions: Iterable[str], *, facts: Iterable[str] = (), families: Collection[str] = ()) -> dict[str, str]:
    """The texts of these actions and facts, of the scripts that install and start them, and of all that they can run or
    load on nodes of these package families, by path. What only facts need comes last.
    """
    changing = [f"actions/{action}.sh" for action in dict.fromkeys(actions)]
    reading = [f"facts/{name}.sh" for name in facts]
    return _reachable([*changing, "helper.sh", "install.sh"], families) | _reachable(["probe.sh", *reading], families)


def _reachable(first: list[str], families: Collection[str]) -> dict[str, str]:
    texts: dict[str, str] = {}
    pending = list(first)
    while pending:
        path = pending.pop()
        if path not in texts:
            file = _libraries()[path.removeprefix("lib/")] if path.startswith("lib/") else _HERE / path
            texts[path] = file.read_text()
            pending += _used_by(texts[path], families)
    return {path: texts[path] for path in (*first, *sorted(texts))}


def _used_by(script: str, families: Collection[str]) -> Iterator[str]:
    code = _COMMENT.sub("", script)
    for included, by_path in _LOADS.findall(code):
        # a message may contain the word `include`, too
        yield from (f"lib/{name}.sh" for name in (included or by_path).split() if f"{name}.sh" in _libraries())
    for of_family, action in _RUNS.findall(code):
        if of_family:
            yield from (f"actions/{family}-{action}.sh" for family in families)
        else:
            yield f"actions/{action}.sh"


def lasting_bundle() -> dict[str, bytes]:
    """The bundle that an administrator installs for good. It has the facts, too: nothing is piped to a shell there."""
    facts = {f"facts/{name}.sh": fact(name).encode() for name in fact_names()}
    probe = inline_libraries(_HERE.joinpath("probe.sh").read_text()).encode()
    return dict(sorted({**bundle(), **facts, "probe.sh": probe}.items()))
