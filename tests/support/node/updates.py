"""Download operating system updates, and read the result."""

from tests.support.node.machine import Machine, Result


def fetch(node: Machine, take: str = "security") -> Result:
    return node.act("fetch-updates", take)


def lines_of(result: Result, *words: str) -> list[str]:
    return sorted(line for line in result.text.splitlines() if line.startswith(words))
