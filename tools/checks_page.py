"""Generates docs/reference/checks.md from the declarations of the checks."""

from collections.abc import Iterator
from pathlib import Path

from kubectl_upgrade.checks import CHECKS
from kubectl_upgrade.checks.base import Check, Level

PUBLISHED = Path(__file__).parents[1] / "docs/reference/checks.md"
_HEAD = """\
# Checks

`make docs` generates this page from the code. `kubectl upgrade-cp explain CHECK` prints the same for one check.

Checks are read-only. They query the API, and the nodes over ssh as root. They verify that nodes are reachable and Ready
and have free space, that packages and images are available, that etcd is healthy and no certificate is about to expire,
that nothing uses a feature that the new version removes, and that drains can complete.

`plan`, `check` and `apply` run every check in this order. A *blocker* stops the upgrade: `plan` and `check` exit with
code 4, and `apply` refuses to start. *warn* and *info* findings are only reported. To accept a waivable blocker, use
`plan --waive 'CHECK=REASON@until=YYYY-MM-DD'`. The waiver is written to the plan, where the reviewer sees it, and lets
kubeadm ignore the preflight errors listed on this page. Some blockers stop `apply` only *before the first change*;
after that they are only reported, because a partial upgrade would be worse.

A check that could not read everything is marked `?` (`unknown` in JSON), with the missing fact. If nothing
blocks but a result is unknown, `check` exits with code 6.

| Check | Levels | May be waived | Stops `apply` | Requires |
|---|---|---|---|---|
"""


def page() -> str:
    """The text of the page."""
    rows = "".join(f"| {' | '.join(_row(check))} |\n" for check in CHECKS.values())
    return _HEAD + rows + "".join(f"\n{line}\n" for check in CHECKS.values() for line in _section(check))


def _row(check: Check) -> Iterator[str]:
    yield f"[{check.name}](#{check.name})"
    yield ", ".join(level.value for level in check.levels)
    if Level.BLOCKER not in check.levels:
        yield "-"
        yield "-"
    else:
        if check.mandatory:
            yield "no"
        elif check.partly_mandatory:
            yield "some findings"
        else:
            yield "yes"
        yield "before the first change" if check.blocks_only_before_start else "always"
    yield check.what.removesuffix(".")


def _section(check: Check) -> Iterator[str]:
    yield f"## {check.name}"
    yield f"**Requirement:** {check.what}"
    yield check.why
    nodes = ", ".join(f"[{script}](../../kubectl_upgrade/node/facts/{script}.sh)" for script in check.scripts)
    parts = filter(None, ("from the API server" if check.reads else "", f"from the nodes: {nodes}" if nodes else ""))
    lines = [f"Reads {' and '.join(parts) or 'only the target version'}."]
    if check.kubeadm_errors:
        lines.append(f"A waiver lets kubeadm ignore {', '.join(check.kubeadm_errors)}.")
    yield "\n".join(f"- {line}" for line in lines)


if __name__ == "__main__":
    PUBLISHED.write_text(page())
