"""Files that run on nodes: facts, actions, and the shell code that they share."""

from __future__ import annotations

import re
from importlib.resources import files

_HERE = files(__name__)
_INCLUDE = re.compile(r"^include (.+)\n", re.MULTILINE)
_TIME_LIMIT = re.compile(r"^# Time limit: (\d+) s\.$", re.MULTILINE)


def fact(name: str) -> str:
    """The whole script that observes one fact (`etcd`). FileNotFoundError when there is no such fact."""
    return "set -u\n" + inlined(_HERE.joinpath("facts", f"{name}.sh").read_text())


def fact_seconds(name: str) -> int:
    """How long probe.sh lets a fact run on a node of ordinary speed."""
    declared = _TIME_LIMIT.search(_HERE.joinpath("facts", f"{name}.sh").read_text())
    return int(declared[1]) if declared else 30


def inlined(script: str) -> str:
    """A script with the text of each library in place of its first `include`."""
    included: set[str] = set()

    def library(name: str) -> str:
        if name in included:
            return ""
        included.add(name)
        return resolve(_HERE.joinpath("lib", f"{name}.sh").read_text())

    def resolve(text: str) -> str:
        return _INCLUDE.sub(lambda line: "".join(map(library, line[1].split())), text)

    return resolve(script)


def bundle() -> dict[str, bytes]:
    """The files that are installed on a node, by path inside the bundle: helper.sh, actions/*.sh, lib/*.sh."""
    found = {"helper.sh": _HERE.joinpath("helper.sh").read_bytes()}
    for folder in ("actions", "lib"):
        for file in _HERE.joinpath(folder).iterdir():
            found[f"{folder}/{file.name}"] = file.read_bytes()
    return dict(sorted(found.items()))


def lasting_bundle() -> dict[str, bytes]:
    """The bundle that an administrator installs for good. It has the facts, too: nothing is piped to a shell there."""
    names = (file.name.removesuffix(".sh") for file in _HERE.joinpath("facts").iterdir())
    facts = {f"facts/{name}.sh": fact(name).encode() for name in names}
    probe = inlined(_HERE.joinpath("probe.sh").read_text()).encode()
    return dict(sorted({**bundle(), **facts, "probe.sh": probe}.items()))
