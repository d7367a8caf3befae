"""Checks as a whole: a healthy cluster passes all of them, blockers have a fix, waivers reach only some."""

import ast
import inspect
import sys
from dataclasses import replace

import pytest

from kubectl_upgrade.checks import CHECKS, blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.checks import TARGET, free_space, with_etcd_versions, with_host, with_system
from tests.support.sample_facts import sample_facts


def test_a_healthy_cluster_passes_every_check() -> None:
    check_results = run_checks(sample_facts(), CheckContext(TARGET))
    assert {check_result.check for check_result in check_results} == {
        name for name, check in CHECKS.items() if set(check.only_if) <= {"planning"}
    }
    assert {
        (check_result.check, check_result.result) for check_result in check_results if check_result.result != "pass"
    } == {("package-holds", "info")}


@pytest.mark.repeated
@pytest.mark.parametrize("name", CHECKS)
def test_every_blocker_has_a_fix(name: str) -> None:
    """Reads the source: every blocker has a fix."""
    tree = ast.parse(inspect.getsource(sys.modules[CHECKS[name].judge.__module__]))
    made = [node for node in ast.walk(tree) if isinstance(node, ast.Call) and ast.unparse(node.func) == "Finding"]
    stops = [call for call in made if ast.unparse(call.args[0]) == "Level.BLOCKER"]
    without = [call for call in stops if len(call.args) < 4 and "fix" not in {word.arg for word in call.keywords}]
    assert [ast.unparse(call) for call in without] == []


def test_mandatory_checks_cannot_be_waived() -> None:
    facts = sample_facts(nodes={"w1": {"ready": False}})
    mandatory = {name for name, check in CHECKS.items() if check.mandatory}
    assert "nodes-ready" in mandatory
    assert [j.check for j in blockers(run_checks(facts, CheckContext(TARGET), mandatory))] == ["nodes-ready"]


@pytest.mark.slow
async def test_a_simulated_cluster_is_healthy() -> None:
    check_results = run_checks(await gather(simulated_world(sample())), CheckContext(TARGET))
    assert {(j.check, j.result) for j in check_results if j.result != "pass"} == {("package-holds", "info")}


def test_machine_blockers_can_be_waived_and_do_not_stop_a_started_upgrade() -> None:
    sick = {"broken": ("a half-configured",), "swaps": ("/swapfile",), "free_space": free_space(usr=1)}
    facts = with_system(sample_facts(), "w1", **sick)
    names = {j.check for j in blockers(run_checks(facts, CheckContext(TARGET)))}
    assert names == {"packages-sound", "swap", "disk-room"}
    assert not blockers(run_checks(facts, CheckContext(TARGET), names))
    assert all(CHECKS[name].blocks_only_before_start for name in names)


def test_a_machine_without_facts_is_a_problem_of_one_check_and_unknown_to_others() -> None:
    facts = with_host(sample_facts(), "w1", system=Unknown("date: not found"))
    check_results = run_checks(facts, CheckContext(TARGET))
    (problem,) = [j for j in check_results if j.result not in {"pass", "info", "unknown"}]
    assert (problem.check, problem.result) == ("node-answers", "warn")
    assert "date: not found" in str(problem)
    assert {"swap", "disk-room"} <= {j.check for j in check_results if j.result == "unknown"}


def test_no_check_passes_on_nodes_that_it_has_not_seen() -> None:
    facts = sample_facts()
    facts = replace(facts, hosts=dict.fromkeys(facts.hosts, Unknown("refused")))
    check_results = run_checks(facts, CheckContext(TARGET))
    passed = {j.check for j in check_results if j.result == "pass"}
    assert not [name for name in passed if CHECKS[name].on_nodes]
    assert {"etcd-healthy", "disk-room"} <= {j.check for j in check_results if j.result == "unknown"}
    assert {j.check for j in blockers(check_results)} <= {"nodes-reachable", "nodes-initialised"}


def test_a_check_names_the_fact_that_it_lacks() -> None:
    facts = replace(sample_facts(), unsigned_kubelets=Unknown("may not list certificate requests"))
    lacking = with_host(facts, "cp2", kubelet=Unknown("no systemctl"))
    told = [str(j) for j in run_checks(lacking, CheckContext(TARGET)) if j.result == "unknown"]
    golden.check(told, "cp2", "kubelet-steady")


@pytest.mark.slow
@pytest.mark.parametrize("version", ["v1.28.3", "v1.29.6", "v1.32.9", "v1.34.4", "v1.35.4", "v1.36.5"])
def test_a_healthy_cluster_passes(version: str) -> None:
    at = Version.parse(version)
    etcd = "3.7.0" if at.minor >= 36 else "3.6.5"
    facts = with_etcd_versions(sample_facts(version=version), cp1=etcd, cp2=etcd, cp3=etcd)
    for target in (Version(1, at.minor, at.patch + 1), Version(1, at.minor + 1, 6)):
        results = {j.check: j.result for j in run_checks(facts, CheckContext(target))}
        of_rules = ("known-bad-patch", "etcd-minimum", "removed-apis", "kernel", "container-runtime")
        assert {results[check] for check in of_rules} == {"pass"}, target


async def test_facts_of_a_simulated_cluster_reach_the_checks() -> None:
    model = sample(workers=1, version="v1.34.4")
    gone = 'group="storagemigration.k8s.io",removed_release="1.35",resource="x",subresource="",version="v1alpha1"'
    model.nodes["cp2"].deprecated_apis = [gone]
    model.nodes["w1"].runtime, model.nodes["w1"].kernel = "containerd://1.7.20", "4.18.0"

    ours = {"removed-apis", "kernel", "container-runtime", "etcd-minimum", "known-bad-patch"}
    check_results = run_checks(await gather(simulated_world(model)), CheckContext(Version.parse("v1.35.4")))
    warns = [str(j) for j in check_results if j.finding and j.check in ours]
    assert len(warns) == 3
    golden.check(warns[0], "cp2", "removed-apis", "v1.35")
    golden.check(warns[1], "w1", "4.18.0", "5.4")
    golden.check(warns[2], "w1", "container-runtime", "1.7.20")
