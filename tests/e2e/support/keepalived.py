"""Plans, runs and checks that are the same for keepalived as a service and as a static pod."""

from pathlib import Path

from kubectl_upgrade.planfile.read import load_checked
from tests.e2e.support.disturbed_upgrade import assert_clean
from tests.e2e.support.figures import assert_available
from tests.e2e.support.operator import TO, WAIVER, Operator
from tests.lab import virtual_ip
from tests.lab.lab import Lab
from tests.lab.probe import LIGHT
from tests.lab.spec import VIRTUAL_IP
from tests.lab.until import until
from tests.support.output import lines_with

HOLDER = "cp1"
MOVED = f"the virtual IP {VIRTUAL_IP} has moved to another control plane"
LEFT = "find /etc/systemd/system /etc/kubernetes/manifests -name '*upgrade-cp*'"


def await_holder(lab: Lab) -> None:
    def missing() -> str:
        found = virtual_ip.holders(lab.place, lab.spec)
        return "" if found == [HOLDER] else f"it is on {found}"

    until(f"the virtual IP on {HOLDER}", 120, missing)


def settled_operator(lab: Lab, directory: Path) -> Operator:
    await_holder(lab)
    lab.wait_settled()
    return Operator(lab, directory / "state")


def plan_with_holder_last(operator: Operator, file: Path, *words: str) -> Path:
    planned = operator.run("plan", *words, *WAIVER)
    assert lines_with(planned.stderr, VIRTUAL_IP, "last")
    file.write_text(planned.stdout)
    assert load_checked(file.read_bytes(), str(file)).control_planes[-1].name == HOLDER
    return file


def apply_while_writing(operator: Operator, plan: Path, name: str) -> str:
    """Apply the plan while writing to the API. Returns the output, with that of the nodes."""
    with operator.lab.probe(LIGHT) as probe:
        output = operator.run("apply", str(plan), "--yes", "--verbose").stderr
        await_holder(operator.lab)
    assert_available(name, probe.write)
    return output


def _started(lab: Lab, node: str, process: str) -> int:
    """When the process started, in ticks."""
    return int(lab.run(node, f"cut -d ' ' -f 22 /proc/$(pgrep --oldest -x {process})/stat").out)


def assert_resumed_after_apiserver(lab: Lab) -> None:
    assert _started(lab, HOLDER, "keepalived") > _started(lab, HOLDER, "kube-apiserver")
    assert lab.run(HOLDER, LEFT).out == ""
    assert_clean(lab)


def assert_address_moves(lab: Lab, directory: Path, name: str, *flags: str) -> str:
    """Plan with these flags and apply. Returns the output. `name` is that of the figures."""
    operator = settled_operator(lab, directory)
    output = apply_while_writing(operator, plan_with_holder_last(operator, directory / "p.yaml", *flags), name)
    assert MOVED in output
    assert_resumed_after_apiserver(lab)
    return output


def assert_address_moves_in_upgrade(lab: Lab, directory: Path, name: str, *flags: str) -> None:
    output = assert_address_moves(lab, directory, name, "--to", TO, *flags)
    assert f"is at {TO}" in output
    assert "was not moved" not in output
    assert "container manager could not be confirmed" not in output
