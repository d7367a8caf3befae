"""Hostile texts for names, versions and addresses. Each would create a canary file or mislead a reader."""

from itertools import product
from pathlib import Path

# every command creates the canary file
_CORES = ("touch {canary}", "touch${{IFS}}{canary}", ":>{canary}")
_SHELL = (
    "$({})",
    "`{}`",
    ";{}",
    "; {} #",
    "|{}",
    "||{}",
    "&&{}",
    "&{}",
    "\n{}",
    "\r\n{}\n",
    "';{};'",
    '";{};"',
    "'$({})'",
    '"$({})"',
    "'\"`{}`\"'",
    "${{x:-$({})}}",
    "$(({}))",
    "<({})",
    "\\\n{}",
    "\\;{}",
    "\0{}",
    ")\n{}\n(",
    "}};{};{{",
    "\nEOF\n{}\n",
    " -c {}",
    " {}",
)
# valid beginnings, in case a check only looks at those
_PREFIXES = ("", "v1.35.4", "cp1", "10.0.0.11")
_SSH = (
    "-oProxyCommand={}",
    "-o ProxyCommand={}",
    "-oLocalCommand={} -oPermitLocalCommand=yes",
    "-oKnownHostsCommand={}",
    "cp1 -oProxyCommand={}",
    "--\n-oProxyCommand={}",
    "[::1%$({})]",
    "cp1'{}'",
)
# one per line: options, YAML, HTML, Markdown, paths, invalid versions and addresses, look-alike letters
_PLAIN = (Path(__file__).parent / "payloads.txt").read_text().rstrip("\n").split("\n")
# colours, titles, cursor movements and terminal queries, with 7 and 8 bits
_ESCAPES = (
    *(f"\x1b{rest}" for rest in ("[2J", "[1A", "[31m", "]0;x\x07", "]52;c;aWQ=\x07", "]8;;http://x\x07", "c")),
    *(f"\x9b{rest}" for rest in ("2J", "1A", "31m", "6n")),
    *(f"a{steering}b" for steering in "\a\b\t\v\f\r\n\x00\x7f\x85\x90\x9d\x9e\x9f\xad"),
)
# invisible characters, and some that change the text around them
_UNICODE = tuple(
    "\u200b\u200d\u200e\u202a\u202e\u2028\u2029\u2060\u2066\u2069\ufeff\ufff9\ufffe\U000e0041\u0301\u034f\u115f\u3164"
)


def payloads(canary: str) -> list[str]:
    """More than 500 different payloads. `canary` is the path of a file that must never exist."""
    cores = [core.format(canary=canary) for core in _CORES]
    texts = [prefix + form.format(core) for prefix, form, core in product(_PREFIXES, _SHELL, cores)]
    texts += [form.format(core) for form, core in product(_SSH, cores)]
    texts += _PLAIN
    texts += [*_ESCAPES, *(f"cp{hidden}1" for hidden in _UNICODE), "e\u0301" * 50]
    texts += ["a" * 300, "9" * 5000, " ", "cp1 ", " cp1", "cp1\n", "\ncp1"]
    return list(dict.fromkeys(texts))
