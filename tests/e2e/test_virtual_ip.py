"""Control planes behind a virtual IP, which keepalived manages as a service or as a static pod."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from kubectl_upgrade.planfile.read import load_checked
from tests.e2e.disturbed_maintenance import MOUNTED
from tests.e2e.disturbed_upgrade import assert_clean
from tests.e2e.figures import figure
from tests.e2e.operator import FROM, TO, WAIVER, Operator
from tests.lab import virtual_ip
from tests.lab.lab import Lab
from tests.lab.maintenance import booting_again
from tests.lab.probe import LIGHT
from tests.lab.spec import VIRTUAL_IP, Spec
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.full

HOLDER = "cp1"
FORMS = ("service", "static-pod")
MOVED = f"the virtual IP {VIRTUAL_IP} has moved to another control plane"
SUSPENDED = "/var/lib/upgrade-cp/virtual-ip/suspended"
LEFT = "find /etc/systemd/system /etc/kubernetes/manifests -name '*upgrade-cp*'"


@pytest.fixture(scope="module")
def built() -> Iterator[Lab]:
    """Tests share one cluster until one of them upgrades it, so their order saves time."""
    new = Version.parse(TO)
    lab = Lab(Spec(3, 0, Version.parse(FROM), (new,), load_balancer=False, source=new.minor_name, virtual_ip=True))
    with lab.hold("a virtual IP"):
        lab.up()
        yield lab
        lab.down()


def _operator(lab: Lab, form: str, folder: Path) -> Operator:
    """Get the cluster to version FROM, with keepalived in this form."""
    if lab.api.get("/version")["gitVersion"] != FROM or (form == "service" and _has_static_pods(lab)):
        lab.up()
    if form == "static-pod" and not _has_static_pods(lab):
        virtual_ip.use_static_pods(lab.place, lab.spec, lab.cache)
    _await_holder(lab)
    lab.wait_settled()
    return Operator(lab, folder / "state")


def _has_static_pods(lab: Lab) -> bool:
    return lab.run(HOLDER, f"test -e {virtual_ip.MANIFEST}", check=False).code == 0


def _await_holder(lab: Lab) -> None:
    def missing() -> str:
        found = virtual_ip.holders(lab.place, lab.spec)
        return "" if found == [HOLDER] else f"it is on {found}"

    until(f"the virtual IP on {HOLDER}", 120, missing)


def _plan(operator: Operator, file: Path, *words: str) -> Path:
    planned = operator.run("plan", *words, *WAIVER)
    assert lines_with(planned.stderr, VIRTUAL_IP, "last")
    file.write_text(planned.stdout)
    assert load_checked(file.read_bytes(), str(file)).control_planes[-1].name == HOLDER
    return file


def _apply(operator: Operator, plan: Path, name: str) -> str:
    """Apply the plan while writing to the API. Returns the output, with that of the nodes."""
    with operator.lab.probe(LIGHT) as probe:
        output = operator.run("apply", str(plan), "--yes", "--verbose").stderr
        _await_holder(operator.lab)
    writes = probe.write
    print(writes.line())  # noqa: T201 - with the causes of failures
    figure(f"{name}-writes-failed", writes.failures, f"of {writes.requests}", "1 in 500")
    figure(f"{name}-writes-longest-gap", writes.longest_gap, "s", "4")
    return output


def _started(lab: Lab, node: str, process: str) -> int:
    """When the process started, in ticks."""
    return int(lab.run(node, f"cut -d ' ' -f 22 /proc/$(pgrep --oldest -x {process})/stat").out)


def _assert_resumed_after_apiserver(lab: Lab) -> None:
    assert _started(lab, HOLDER, "keepalived") > _started(lab, HOLDER, "kube-apiserver")
    assert lab.run(HOLDER, LEFT).out == ""
    assert_clean(lab)


def test_nothing_stays_stopped_after_a_killed_action(built: Lab, tmp_path: Path) -> None:
    operator = _operator(built, "service", tmp_path)
    plan = _plan(operator, tmp_path / "p.yaml", "--renew-certificates")
    apply = operator.start("apply", str(plan), "--yes")
    stopped = f"[ -e {SUSPENDED} ] && ! pgrep -x keepalived"
    built.run(HOLDER, f"until {stopped}; do sleep 0.05; done; pkill -KILL -f 'actions/[r]enew-files.sh'", limit=600)
    operator.end(apply, 5)
    built.run(HOLDER, f"while [ -e {SUSPENDED} ]; do sleep 0.5; done", limit=360)
    _await_holder(built)
    operator.run("apply", str(plan), "--yes")
    _await_holder(built)
    _assert_resumed_after_apiserver(built)


def test_an_address_that_no_other_node_takes_does_not_stop_the_run(built: Lab, tmp_path: Path) -> None:
    operator = _operator(built, "service", tmp_path)
    plan = _plan(operator, tmp_path / "p.yaml", "--renew-certificates")
    for name in ("cp2", "cp3"):
        built.run(name, "systemctl stop keepalived")
    output = operator.run("apply", str(plan), "--yes", "--verbose").stderr
    assert lines_with(output, VIRTUAL_IP, "not moved"), output
    _await_holder(built)
    assert built.run(HOLDER, LEFT).out == ""
    for name in ("cp2", "cp3"):
        built.run(name, "systemctl start keepalived")


@pytest.mark.parametrize("form", FORMS)
def test_the_address_stays_away_during_a_reboot(built: Lab, tmp_path: Path, form: str) -> None:
    operator = _operator(built, form, tmp_path)
    plan = _plan(operator, tmp_path / "p.yaml", "--reboot", "always", *MOUNTED)
    with booting_again(built):
        assert MOVED in _apply(operator, plan, f"keepalived-{form}-reboot")
    _assert_resumed_after_apiserver(built)


def test_static_pods_that_mount_a_renewed_file_are_restarted(built: Lab, tmp_path: Path) -> None:
    operator = _operator(built, "static-pod", tmp_path)
    output = _apply(operator, _plan(operator, tmp_path / "p.yaml", "--renew-certificates"), "keepalived-renewal")
    assert lines_with(output, "keepalived", "renewed", "/etc/kubernetes/admin.conf"), output
    for node in built.nodes:
        inside = "/proc/$(pgrep --oldest -x keepalived)/root/etc/kubernetes/admin.conf"
        built.run(node.name, f"until cmp {inside} /etc/kubernetes/admin.conf; do sleep 1; done", limit=60)


@pytest.mark.parametrize(
    ("form", "way"), [("static-pod", "no-restart-once"), ("static-pod", "restart-once"), ("service", "restart-once")]
)
def test_the_address_moves_away_during_an_upgrade(built: Lab, tmp_path: Path, form: str, way: str) -> None:
    operator = _operator(built, form, tmp_path)
    flags = () if way == "restart-once" else (f"--{way}",)
    output = _apply(operator, _plan(operator, tmp_path / "p.yaml", "--to", TO, *flags), f"keepalived-{form}-{way}")
    assert f"is at {TO}" in output
    assert MOVED in output
    assert "was not moved" not in output
    assert "container manager could not be confirmed" not in output
    _assert_resumed_after_apiserver(built)
