"""Breaks a real cluster in many ways, and does what `plan --repair` says. Prints a table of the diagnoses."""

import re
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.e2e.support.breakages import BREAKAGES, KILL_ETCD
from tests.e2e.support.figures import PRINTED
from tests.e2e.support.repairs import DisasterLab, Repairer
from tests.lab import disasters, faults
from tests.lab.spec import GATEWAY, Spec
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "Following the diagnosis of `plan --repair` fixes each of 23 breakages. Enabled swap is imitated with a fake "
        "`/proc/swaps`."
    ),
    "nodes": ["1+1"],
    "versions": "v1.33",
}
VERSIONS = {"version": Version.parse("v1.33.4"), "also": (Version.parse("v1.34.3"),)}
# shorter than the kubelet's longest back-off, so advice that leaves the operator waiting for that fails
LIMIT = 180
NEW_ADDRESS = "10.99.0.77"
# pkill returns 1 if the process has exited by itself
STOP_ON_ERROR = 'set -e; pkill() { command pkill "$@" || [ $? = 1 ]; }'


@pytest.fixture(scope="module")
def cluster(request):
    spec = Spec(control_planes=1, workers=1, load_balancer=False, **VERSIONS)
    with DisasterLab(spec, request.session).held("the table of breakages") as held:
        yield held


@pytest.fixture
def lab(cluster, tmp_path):
    """Healthy: if the previous case's remedy has failed, a snapshot undoes its breakage."""
    return cluster.repairer(tmp_path).lab


@dataclass
class Case:
    repair: Repairer
    first_line: str = ""
    host: str = ""

    def plan(self, *words):
        self.repair.plan(*words)
        plan = self.repair.last_plan()
        self.first_line = f"{plan.diagnosis[0].node}: {plan.diagnosis[0].message}"
        return plan

    def diagnose(self):
        """Return the exit code and the first finding. The data is intact, so the plan must never have steps."""
        file = Path(self.repair.file)
        file.unlink(missing_ok=True)
        host = self.host or self.repair.lab.spec.node("cp1").address
        process = self.repair.operator.start("plan", "--repair", "--host", host, "-o", str(file))
        output = process.communicate(timeout=LIMIT)[1]
        assert process.returncode in {0, 4}, output
        if not file.exists():  # a plan needs the version from an API server's manifest
            message, _, fix = output.partition("error: ")[2].partition("\n")
            return process.returncode, message, fix
        plan = self.repair.last_plan()
        assert not plan.stages, output
        first = next(iter(plan.blockers), None)
        return process.returncode, f"{first.node}: {first.message}" if first else "", first.fix if first else ""

    def await_cause(self, node, *words):
        """Plan until the fault has taken effect, and return the commands in the advice."""
        commands = []

        def missing():
            code, self.first_line, fix = self.diagnose()
            runs = re.findall(r"\brun (`[^`]+`(?: and `[^`]+`)*)", fix)
            commands[:] = re.findall("`([^`]+)`", " ".join(runs))
            text = f"{self.first_line} {fix}"
            found = code == 4 and text.startswith(f"{node}: ") and all(word in text for word in words)
            return "" if found else f"exit {code}: {text}"

        until("the cause", LIMIT, missing, every=3)
        return "\n".join(commands)


@contextmanager
def row(lab, directory, name, remedy="the advice"):
    """Require a healthy cluster afterwards."""
    case, result = Case(Repairer(lab, directory)), "NOT healthy"
    try:
        last = case.repair.write()
        yield case
        until("nothing to repair", LIMIT, lambda: case.diagnose()[1], every=3)
        case.repair.assert_healthy(last)
        result = "healthy"
    finally:
        PRINTED.append(f"{name:<28} | {result} after {remedy:<10} | {case.first_line}")


def await_not_ready(lab, node):
    def ready():
        conditions = lab.api.get(f"/api/v1/nodes/{node}")["status"]["conditions"]
        return "Ready" if any((one["type"], one["status"]) == ("Ready", "True") for one in conditions) else ""

    until(f"{node} not Ready", LIMIT, ready, every=1)


@pytest.mark.parametrize("name", BREAKAGES)
def test_following_the_advice(lab, tmp_path, name):
    breakage = BREAKAGES[name]
    with row(lab, tmp_path, name) as case:
        lab.run(breakage.node, breakage.script)
        commands = case.await_cause(breakage.node, *breakage.says)
        if breakage.not_ready:
            await_not_ready(lab, breakage.node)
            assert lines_with(case.repair.operator.run("check", code=4).stdout, "nodes-ready", breakage.says[0])
        lab.run(breakage.node, f"{STOP_ON_ERROR}\n{breakage.by_hand}\n{commands}")


def test_a_deleted_node(lab, tmp_path):
    with row(lab, tmp_path, "deleted Node") as case:
        lab.api.must("DELETE", "/api/v1/nodes/w1")
        case.host = ",".join(node.address for node in lab.nodes)
        lab.run("w1", case.await_cause("w1", "not registered"))


def test_a_worker_without_power(lab, tmp_path):
    with row(lab, tmp_path, "worker without power") as case, faults.powered_off(lab, "w1"):
        await_not_ready(lab, "w1")
        case.await_cause("w1", "check the machine")


def test_a_changed_address(lab, tmp_path):
    old, known = lab.spec.node("cp1").address, lab.place.known_hosts
    known.write_text(known.read_text().replace(f"{old} ", f"{old},{NEW_ADDRESS} "))
    change = f"ip address del {old}/24 dev eth0; ip address add {NEW_ADDRESS}/24 dev eth0"
    with row(lab, tmp_path, "changed address") as case:
        lab.run("cp1", f"systemd-run sh -c 'sleep 2; {change}; ip route add default via {GATEWAY}; {KILL_ETCD}'")
        until("the new address", LIMIT, lambda: lab.run(NEW_ADDRESS, "true").out)
        case.host = NEW_ADDRESS
        lab.run(NEW_ADDRESS, case.await_cause("cp1", "no longer has", old, "cannot assign requested address"))
        case.host = old
    faults.reboot(lab, "cp1")  # removes the new address
    lab.wait_ready()


def test_a_damaged_log(lab, tmp_path):
    with row(lab, tmp_path, "damaged etcd log", "the plan") as case:
        # a write that is only in the log would be lost with it
        last = case.repair.write()
        until("etcd's commit", LIMIT, lambda: lab.run("cp1", f"grep -q {last} {disasters.DATABASE}").out)
        disasters.damage_etcd(lab, cp1="log")
        assert case.plan().restore
        case.repair.apply()


def test_expired_certificates(lab, tmp_path):
    with row(lab, tmp_path, "expired certificates", "the plan") as case:
        disasters.expire_certificates(lab, reboot=())
        assert case.plan("--host", lab.spec.node("w1").address).etcd is None
        case.repair.apply()
