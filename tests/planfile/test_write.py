"""Layout of written plans."""

import re
from dataclasses import replace

from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.planfile.findings import equal_ones_together
from kubectl_upgrade.planfile.plan import After, Plan, PreflightEntry, Stage
from kubectl_upgrade.planfile.read import load_checked, load_unchecked
from kubectl_upgrade.planfile.write import write
from tests.support import golden
from tests.support.stages import stage_named


def _with_stage(plan: Plan, stage: Stage) -> Plan:
    return replace(plan, hops=(replace(plan.hops[0], stages=(stage,)),))


def test_a_summary_comes_first(three: str) -> None:
    summary = write(load_checked(three.encode(), "p")).partition("\n#\n")[0].splitlines()
    assert summary[0].endswith(": v1.34.4 -> v1.35.4")
    labels = [line.split()[1] for line in summary[1:]]
    assert labels == ["Nodes", "etcd", "API", "Applications", "Data", "Pool", "Drains", "Rollback", "Waivers"]


def test_steps_come_before_pinned_facts(three: str) -> None:
    assert re.findall(r"^([A-Za-z]+):", write(load_checked(three.encode(), "p")), re.MULTILINE) == [
        *("apiVersion", "kind", "madeBy", "cluster", "waivers", "preflight", "hops"),
        *("clusterConfiguration", "controlPlanes", "pools"),
    ]


def test_equal_findings_are_written_once_and_keep_the_digest(three: str) -> None:
    found = [
        PreflightEntry(check="swap", result="warn", node=node, message=message)
        for node in ("w1", "w2")
        for message in ("swap is on", "zram is on")
    ]
    plan = replace(load_checked(three.encode(), "p"), preflight=equal_ones_together(found))
    text = write(plan)
    golden.check_lines(text, "warn", "w1")
    assert load_checked(text.encode(), "p") == plan
    with golden.raises(PlanError):
        load_checked(text.replace("nodes: [w1, w2]", "node: w3, nodes: [w1, w2]").encode(), "p")


def test_findings_cannot_expand_without_limit(three: str) -> None:
    nodes = ", ".join(f"n{number}" for number in range(10_000))
    finding = f"- {{check: swap, result: warn, nodes: [{nodes}], message: {'x' * 1000}, fix: {'y' * 1000}}}\n"
    with golden.raises(PlanError):
        load_checked(three.replace("preflight:\n", f"preflight:\n{finding}").encode(), "p")


def test_each_step_and_node_has_its_own_line(three: str) -> None:
    golden.check_lines(three, "wait-etcd", "timeoutSeconds")
    assert re.search(r"^  - \{name: w1, uid: \S+, address: 10\.99\.0\.21\}$", three, re.MULTILINE)
    assert re.search(r"^  versions: \{kubelet: v1\.34\.4, .*\}$", three, re.MULTILINE)
    assert re.search(r"^    kubeScheduler: sha256:[0-9a-f]{64}$", three, re.MULTILINE)


def test_workers_whose_names_need_quotes_have_their_own_line(three: str) -> None:
    plan = load_checked(three.encode(), "p")
    (pool,) = plan.pools
    nodes = replace(pool.nodes[0], name="1e3"), replace(pool.nodes[0], name="w1", address="fd00::1")
    text = write(replace(plan, hops=(), pools=(replace(pool, name="on", nodes=nodes),)))
    assert '- name: "on"\n' in text
    assert re.search(r'^  - \{name: "1e3", uid: \S+, address: 10\.99\.0\.21\}$', text, re.MULTILINE)
    assert re.search(r'^  - \{name: w1, uid: \S+, address: "?fd00::1"?\}$', text, re.MULTILINE)
    assert load_unchecked(text.encode(), "p").pools[0].nodes == nodes


def test_free_text_stays_readable(three: str) -> None:
    plan = load_checked(three.encode(), "p")
    message = "caf\u00e9 \U0001f680: C:\\U0001F680 \\\\"
    text = write(replace(plan, preflight=(replace(plan.preflight[0], message=message),)))
    assert 'message: "caf\u00e9 \U0001f680: C:\\\\U0001F680 \\\\\\\\"}' in text
    assert load_unchecked(text.encode(), "p").preflight[0].message == message


def test_defaults_are_omitted_except_time_limits(three: str) -> None:
    assert "parallel" not in three.lower()
    assert "cordoned" not in three
    golden.check_lines(three, "wait-control-plane", "v1.35.4")


def test_each_stage_is_explained(three: str) -> None:
    lines = write(load_checked(three.encode(), "p")).splitlines()
    stages = [index for index, line in enumerate(lines) if line.startswith("  - stage:")]
    assert len(stages) == 6
    assert all(lines[index - 1].startswith("  # ") for index in stages)
    golden.check_lines(lines, "cp2", "kubeadm")
    golden.check_lines(lines, "continue")


def test_comments_explain_other_targets(three: str) -> None:
    plan = load_checked(three.encode(), "p")
    stage = replace(stage_named(plan.hops[0], "add-ons"), after=After(soak_seconds=5))
    golden.check_lines(write(_with_stage(plan, stage)), "CoreDNS")
    golden.check_lines((write(_with_stage(plan, replace(stage, targets="all", workers_in_parallel=True)))), "planes")
    assert "  # MachineDeployments:" in write(_with_stage(plan, replace(stage, targets="machineDeployments")))
    many = tuple(f"n{number}" for number in range(7))
    golden.check_lines(write(_with_stage(plan, replace(stage, targets=many))), "n0", "n1")
    golden.check_lines(write(_with_stage(plan, stage)), "5 s")


def test_a_blocked_plan_can_be_written_and_read(three: str) -> None:
    plan = replace(load_checked(three.encode(), "p"), hops=())
    assert "\nhops: []\n" in write(plan)
    assert load_unchecked(write(plan).encode(), "p") == plan
