"""Generates small faults in a shell script from its syntax tree."""

import hashlib
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass

from tools.shell_syntax import Node, children, command_name, parse

# Progress messages decide nothing, and the linter checks what a script loads.
_IGNORED = {"info", "include", "."}
_JUMPS = {"return", "exit", "continue", "break", "fail"}
_COMPARISONS = {"=": "!=", "!=": "=", "-eq": "-ne", "-ne": "-eq"}
_COMPARISONS |= {"-lt": "-le", "-le": "-lt", "-gt": "-ge", "-ge": "-gt"}
_LOGICAL = {"&&": "||", "||": "&&"}
_ARITHMETIC = {"+": "-", "-": "+", "*": "/", "/": "*"}
Edit = tuple[int, int, str]


@dataclass(frozen=True)
class Mutant:
    id: str
    """does not change when other functions of the script do"""
    script: str
    function: str
    line: int
    old: str
    new: str
    content: bytes

    def __str__(self) -> str:
        old, new = (" ".join(code.split())[:90] for code in (self.old, self.new))
        return f"{self.id} {self.script}:{self.line}: {old}  =>  {new}"


def mutants_of(script: str, content: bytes) -> Iterator[Mutant]:
    seen = Counter()
    for statement in parse(content.decode())["Stmts"]:
        function = statement["Cmd"].get("Name", {}).get("Value", "")
        for start, end, new in sorted(set(_Editor(content).edits(statement))):
            old = content[start:end].decode()
            change = (script, function, old, new)
            seen[change] += 1
            digest = hashlib.sha256(repr((change, seen[change])).encode()).hexdigest()[:8]
            line = content.count(b"\n", 0, start) + 1
            yield Mutant(digest, script, function, line, old, new, content[:start] + new.encode() + content[end:])


def _span(node: Node) -> tuple[int, int]:
    return node["Pos"]["Offset"], node["End"]["Offset"]


@dataclass
class _Editor:
    content: bytes

    def edits(self, node: Node) -> Iterator[Edit]:
        match node.get("Type"):
            case "CallExpr" if command_name(node) in _IGNORED:
                return
            case "CallExpr":
                yield from self.command(node)
            case "BinaryCmd" if self.operator(node, 2) in _LOGICAL:
                yield self.swap(node, 2, _LOGICAL)
                yield from self.condition(node["X"])
            case "BinaryArithm" if self.operator(node, 1) in _ARITHMETIC:
                yield self.swap(node, 1, _ARITHMETIC)
        for statement in node.get("Cond", []):
            yield from self.condition(statement)
        if node.get("Negated"):
            yield node["Pos"]["Offset"], node["Pos"]["Offset"] + 1, ""
        for child in children(node):
            yield from self.edits(child)

    def command(self, node: Node) -> Iterator[Edit]:
        """Skip it, or change its comparison or its exit code."""
        name, arguments = command_name(node), node.get("Args", [])[1:]
        if name not in {":", "true"}:
            yield *_span(node), "true"
        if name == "[":
            yield *_span(node), "false"
            for word in arguments:
                if self.text(word) in _COMPARISONS:
                    yield *_span(word), _COMPARISONS[self.text(word)]
        elif name in {"return", "exit"} and arguments:
            yield *_span(node), f"{name} {int(self.text(arguments[0]) == '0')}"

    def condition(self, statement: Node) -> Iterator[Edit]:
        """Run the last command of a condition, but ignore its failure."""
        command = statement["Cmd"]
        if command["Type"] == "BinaryCmd":
            yield from self.condition(command["Y"])
        elif command["Type"] in {"Block", "Subshell"}:
            yield from self.condition(command["Stmts"][-1])
        elif command["Type"] == "CallExpr" and command_name(command) not in {"[", ":", "true", *_JUMPS}:
            yield *_span(command), f"{{ {self.text(command)} || true; }}"

    def swap(self, node: Node, length: int, replacements: dict[str, str]) -> Edit:
        start = node["OpPos"]["Offset"]
        return start, start + length, replacements[self.operator(node, length)]

    def operator(self, node: Node, length: int) -> str:
        return self.content[node["OpPos"]["Offset"] :][:length].decode()

    def text(self, node: Node) -> str:
        return self.content[slice(*_span(node))].decode()
