"""What a shell script defines, calls, sets and reads, according to the syntax tree that shfmt prints."""

import hashlib
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import takewhile
from os import environ
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any

import msgspec

SHFMT = shutil.which("shfmt", path=Path(sys.executable).parent) or "shfmt"
CACHE = Path(environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "upgrade-cp-shellcheck/syntax"
TOP_LEVEL = ""
_NAME = re.compile(r"[A-Za-z_]\w*")
Node = dict[str, Any]


class ShellSyntaxError(Exception):
    """shfmt cannot parse a script."""


@dataclass
class Call:
    """A simple command. Words with expansions are empty."""

    line: int
    words: list[str]


@dataclass
class Chain:
    """Commands that are joined by `&&` or `||`, outside the condition of an `if` or a loop."""

    line: int
    operators: list[str]
    commands: list[str]
    """their names; empty for one that is not a simple command"""


@dataclass
class Scope:
    """A function, or the top level of a file. Variables map to the line on which they first appear."""

    comment: str
    line: int = 1
    in_subshell: bool = False
    calls: list[Call] = field(default_factory=list)
    sourced: list[str] = field(default_factory=list)
    """the arguments of `.`, as written"""
    local: set[str] = field(default_factory=set)
    sets: dict[str, int] = field(default_factory=dict)
    reads: dict[str, int] = field(default_factory=dict)
    chains: list[Chain] = field(default_factory=list)
    """those of the whole file, at its top level"""


def scopes_of(text: str) -> dict[str, Scope]:
    """The functions of a script by name, and its `TOP_LEVEL`, whose comment is the opening one. Results are cached."""
    record = CACHE / hashlib.sha256(Path(__file__).read_bytes() + text.encode()).hexdigest()
    if not record.exists():
        encoded = msgspec.json.encode(_Reader(text).scopes)
        CACHE.mkdir(parents=True, exist_ok=True)
        with NamedTemporaryFile(dir=CACHE, delete=False) as file:
            file.write(encoded)
        Path(file.name).replace(record)
    return msgspec.json.decode(record.read_bytes(), type=dict[str, Scope])


def parse(text: str) -> Node:
    """The syntax tree of a script."""
    # In the POSIX dialect, `local` is an ordinary command.
    argv = [SHFMT, "--language-dialect=bash", "--to-json"]
    try:
        done = subprocess.run(argv, input=text.encode(), capture_output=True, check=False)  # noqa: S603
    except FileNotFoundError:
        sys.exit("error: shfmt is not installed\n   -> run: make dev")
    if done.returncode:
        raise ShellSyntaxError(done.stderr.decode().strip())
    return msgspec.json.decode(done.stdout, type=Node)


def command_name(command: Node) -> str:
    """The name of a simple command, or nothing."""
    if command.get("Type") != "CallExpr":
        return ""
    return "".join(map(_literal, command.get("Args", [])[:1]))


def _literal(word: Node) -> str:
    """The text of a word without its quotes, or nothing if it has an expansion."""
    parts = [inner for part in word["Parts"] for inner in part.get("Parts", [part])]
    plain = all(part["Type"] in {"Lit", "SglQuoted"} for part in parts)
    return "".join(part.get("Value", "") for part in parts) if plain else ""


def children(node: Node) -> Iterator[Node]:
    """The nodes directly below this one."""
    for value in node.values():
        if isinstance(value, list):
            yield from value
        elif isinstance(value, dict) and "Offset" not in value:
            yield value


class _Reader:
    def __init__(self, text: str) -> None:
        self.text = text.encode()
        self.lines = text.split("\n")
        heading = takewhile(lambda line: line.startswith("#"), self.lines)
        self.scopes = {TOP_LEVEL: Scope("\n".join(heading))}
        tree = parse(text)
        self.visit(tree, self.scopes[TOP_LEVEL])
        self.scopes[TOP_LEVEL].chains = list(self.chains(tree))

    def visit(self, node: Node, scope: Scope) -> None:
        line = node.get("Pos", {}).get("Line", 0)
        match node.get("Type"):
            case "FuncDecl":
                scope = self.function(node, line)
            case "CallExpr":
                self.command(node, scope, line)
            case "DeclClause":
                self.declaration(node, scope, line)
            case "WordIter":
                scope.sets.setdefault(node["Name"]["Value"], line)
            case "ParamExp":
                scope.reads.setdefault(node["Param"]["Value"], line)
                if self.written(node).startswith(tuple(f"${{{node['Param']['Value']}{op}" for op in (":=", "="))):
                    scope.sets.setdefault(node["Param"]["Value"], line)
            case "ArithmExp" | "BinaryArithm" | "UnaryArithm" | "ParenArithm":
                operands = (_literal(node[side]) for side in "XY" if "Parts" in node.get(side, {}))
                scope.reads = dict.fromkeys(filter(_NAME.fullmatch, operands), line) | scope.reads
        for child in children(node):
            self.visit(child, scope)

    def function(self, node: Node, line: int) -> Scope:
        above = takewhile(lambda text: text.lstrip().startswith("#"), reversed(self.lines[: line - 1]))
        comment = "\n".join(text.strip() for text in reversed(list(above)) if "# shellcheck " not in text)
        scope = Scope(comment, line, in_subshell=node["Body"]["Cmd"]["Type"] == "Subshell")
        return self.scopes.setdefault(node["Name"]["Value"], scope)

    def declaration(self, node: Node, scope: Scope, line: int) -> None:
        for argument in (argument for argument in node.get("Args", []) if "Name" in argument):
            if node["Variant"]["Value"] == "local":
                scope.local.add(argument["Name"]["Value"])
            if not argument.get("Naked"):
                scope.sets.setdefault(argument["Name"]["Value"], line)

    def command(self, node: Node, scope: Scope, line: int) -> None:
        words = [_literal(word) for word in node.get("Args", [])]
        if not words:  # otherwise, the assignments are only the command's environment
            for assignment in node["Assigns"]:
                scope.sets.setdefault(assignment["Name"]["Value"], line)
            return
        scope.calls.append(Call(line, words))
        if words[0] == "read":
            for name in filter(_NAME.fullmatch, words[1:]):
                scope.sets.setdefault(name, line)
        elif words[0] == ".":
            scope.sourced.append(self.written(node["Args"][1]))
        elif words[0] in {"trap", "on_exit", "eval"} and words[1:]:
            self.code_in_string(node["Args"][1], scope, line)

    def code_in_string(self, word: Node, scope: Scope, line: int) -> None:
        code = _Reader(_literal(word) or self.written(word).removeprefix('"').removesuffix('"')).scopes[TOP_LEVEL]
        scope.calls += (Call(line, call.words) for call in code.calls)
        scope.reads = dict.fromkeys(code.reads, line) | scope.reads

    def chains(self, node: Node) -> Iterator[Chain]:
        # Both operators have the same precedence, so a chain is nested to the left.
        operators: list[str] = []
        operands: list[Node] = []
        first = node
        while operator := self.logical_operator(first):
            operators.insert(0, operator)
            operands.insert(0, first["Y"])
            first = first["X"].get("Cmd", {})
        if operators:
            commands = [first, *(operand.get("Cmd", {}) for operand in operands)]
            yield Chain(node["Pos"]["Line"], operators, [command_name(command) for command in commands])
        for child in [*children(first), *operands]:
            if child not in first.get("Cond", []):
                yield from self.chains(child)

    def logical_operator(self, node: Node) -> str | None:
        if node.get("Type") != "BinaryCmd":
            return None
        start = node["OpPos"]["Offset"]
        return {b"&&": "&&", b"||": "||"}.get(self.text[start : start + 2])

    def written(self, node: Node) -> str:
        return self.text[node["Pos"]["Offset"] : node["End"]["Offset"]].decode()
