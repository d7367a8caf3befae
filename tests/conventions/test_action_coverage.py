"""Every action has a node test, or names the test on a real cluster that runs it."""

import re
from pathlib import Path

from kubectl_upgrade.package_families import FAMILIES
from tools.shell_files import NODE

TESTS = Path(__file__).parents[1]
# in tests/e2e
SCENARIOS = {
    "compact-etcd": "test_repair.py::test_a_full_database",
    "defragment-etcd": "test_repair.py::test_a_full_database",
    "disarm-etcd-alarms": "test_repair.py::test_a_full_database",
    "delete-nodes": "test_repair.py::test_a_control_plane_that_is_gone_is_replaced",
    "end-replacement": "test_killed_action.py::test_abort_announces_a_revert_and_waits_for_it",
    "issue-kubelet-certificates": "test_repair.py::test_expired_certificates",
    "renew-kubelet-certificate": "test_repair.py::test_expired_certificates",
    "remove-restored-locks": "test_repair.py::test_two_restores_of_a_backup_during_an_unfinished_upgrade",
    "test-write": "test_repair.py::test_one_broken_member",
    "try-restart": "test_broken_files.py::test_a_reboot_stops_for_a_damaged_key_but_not_for_rotated_certificates",
    "wait-api-server": "test_repair.py::test_one_broken_member",
}
# These name actions without running them, or only test which arguments they accept.
_NOT_COUNTED = {"test_scripts.py", "test_payloads.py", "test_repair_arguments.py"}


def _named_in_node_tests():
    files = [*TESTS.glob("node/*.py"), *TESTS.glob("support/node/*.py")]
    text = "".join(file.read_text() for file in files if file.name not in _NOT_COUNTED)
    named = set(re.findall(r"""(?:["']|actions/)([a-z]+(?:-[a-z]+)+)(?:["' ]|\.sh)""", text))
    for action in re.findall(r"family\}-([a-z-]+(?:\{package\})?)", text):
        for package in ("kubeadm", "kubelet"):
            named.update(f"{family}-{action.format(package=package)}" for family in FAMILIES)
    return named


def test_every_action_has_a_node_test_or_a_scenario():
    untested = {file.stem for file in NODE.glob("actions/*.sh")} - _named_in_node_tests()
    assert untested == SCENARIOS.keys(), "Test the action in tests/node. SCENARIOS lists exactly those that are not."


def test_the_scenarios_exist():
    for scenario in SCENARIOS.values():
        file, test = scenario.split("::")
        assert f"def {test}(" in (TESTS / "e2e" / file).read_text(), scenario
