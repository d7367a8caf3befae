"""The findings of `check` on the lab's cluster, as sets for comparison."""

import json
from pathlib import Path

from tests.e2e.support.operator import WAIVER, Operator
from tests.lab.lab import Lab

Found = set[tuple[str, str, str]]
"""check, result, and node if there is one"""

KUBELET_AGE = "ps --no-headers -o etimes -p $(pgrep -xo kubelet)"
# the endpoint may answer too late, as one machine runs the whole cluster
LATE = "kubelets-via-endpoint"
# findings on every cluster of the lab: its packages are on hold, and its containerd is Debian's
TRUE_OF_THE_LAB = {"package-holds", "container-runtime"}


def findings(lab: Lab, folder: Path, *, code: int) -> tuple[Found, dict[str, str]]:
    """All findings that are neither passed nor waived, and their texts by check."""
    target = str(max(lab.spec.versions))
    check = ("check", "--to", target, *WAIVER, "-o", "json")
    report = json.loads(Operator(lab, folder / "state").run(*check, code=code).stdout)
    lines = [line for line in report["checks"] if line["result"] not in {"pass", "waived"} and line["check"] != LATE]
    texts = {line["check"]: f"{line['message']} {line['fix']}" for line in lines}
    return {(line["check"], line["result"], line["node"] or "") for line in lines}, texts


def young_kubelets(lab: Lab) -> str:
    """Kubelets that have run for less than a minute. Before a node joins, systemd restarts its kubelet, which is a
    finding.
    """
    ages = {node.name: float(lab.run(node.name, KUBELET_AGE).out) for node in lab.nodes}
    return ", ".join(name for name, seconds in ages.items() if seconds < 60)
