"""Single invariants on small plans made for them: what they accept, and what they report."""

import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from kubectl_upgrade.planfile.invariants import INVARIANTS, check
from kubectl_upgrade.planfile.invariants.resolved_plan import resolve_plan
from kubectl_upgrade.planfile.read import load_unchecked
from tests.support import golden

ROLLBACK = Path(__file__).parents[2] / "plans" / "rollback.yaml"
TO = "with: {version: v1.35.4}"
APPLY, NODE = f"{{do: kubeadm-apply, {TO}}}", f"{{do: kubeadm-node, {TO}}}"
INSTALL, RESTART = f"{{do: install-kubelet, {TO}}}", f"{{do: restart-kubelet, {TO}}}"
REPLACE = f"{{do: replace-kubelet, {TO}}}"
DRAIN = "{do: drain-node, with: {timeoutSeconds: 900, onTimeout: stop, emptyDir: delete, unmanagedPods: stop}}"


def messages_of(invariant: str, text: str) -> list[str]:
    """The messages of one invariant about the plan."""
    (alone,) = (known for known in INVARIANTS if known.__name__ == invariant)
    return [problem.message for problem in alone(resolve_plan(load_unchecked(text.encode(), "p.yaml")))]


def with_stages(three: str, *stages: tuple[str, Sequence[str]], hops: int = 1) -> str:
    """The plan reduced to these stages, each with targets and steps. A second hop repeats them."""
    lines = [
        f"  - {{stage: s{number}, targets: {targets}, steps: [{', '.join(steps)}]}}\n"
        for number, (targets, steps) in enumerate(stages)
    ]
    hop = "- from: v1.34.4\n  to: v1.35.4\n  stages:\n" + "".join(lines)
    further = hop.replace("v1.35.4", "v1.36.4").replace("v1.34.4", "v1.35.4")
    head = three[: three.index("hops:\n")]
    head = head if hops == 1 else head.replace("to: v1.35.4}", "to: v1.36.4}", 1)
    return f"{head}hops:\n{hop}{further if hops > 1 else ''}"


def test_a_stage_may_take_all_of_a_pool(three: str) -> None:
    text = three.replace("count: 1", "count: 3")
    workers = text.index("  - stage: workers\n")
    assert messages_of("targets_exist", text[: text.rindex("  #", 0, workers)]) == []
    golden.check(messages_of("targets_exist", three.replace("count: 1", "count: 4"))[0])


@pytest.mark.parametrize("step", [INSTALL, "{do: uncordon-node}", RESTART, DRAIN])
def test_disruptive_steps_may_not_run_on_all_nodes_at_once(three: str, step: str) -> None:
    text = with_stages(three, ("all", [step])).replace("targets: all", "targets: all, workersInParallel: true")
    (message,) = messages_of("many_at_once_is_safe", text)
    golden.check(message)


def test_each_hop_needs_its_own_kubeadm_apply(three: str) -> None:
    text = with_stages(three, ("[cp1]", [NODE]), hops=2)
    golden.check(messages_of("kubeadm_apply_leads", text), "kubeadm-apply")


def test_kubeadm_node_needs_a_later_stage_than_kubeadm_apply(three: str) -> None:
    text = with_stages(three, ("[cp1]", [APPLY, NODE]))
    golden.check(messages_of("kubeadm_apply_leads", text), "kubeadm-node")


def test_kubelets_need_only_the_control_planes_before_them(three: str) -> None:
    kubelets = ("all", [INSTALL, RESTART])
    assert messages_of("kubelets_follow_control_planes", with_stages(three, kubelets, kubelets)) == []
    assert (
        messages_of(
            "kubelets_follow_control_planes", with_stages(three, ("[cp1]", [APPLY]), ("[cp2, cp3]", [NODE]), kubelets)
        )
        == []
    )
    early = with_stages(three, ("[cp1]", [APPLY]), kubelets, ("[cp2, cp3]", [NODE]))
    messages = messages_of("kubelets_follow_control_planes", early)
    assert [message.partition(" ")[0] for message in messages] == ["install-kubelet", "restart-kubelet"]


def test_workers_get_kubeadm_in_several_stages_and_their_kubelets_in_one(three: str) -> None:
    prepare = f"{{do: prepare-kubelet, {TO}}}"
    text = with_stages(three, ("[w1]", [prepare]), ("[w2]", [prepare]), ("[w1, w2]", [INSTALL]))
    assert messages_of("worker_kubelets_follow_kubeadm", text) == []
    golden.check(
        messages_of("worker_kubelets_follow_kubeadm", with_stages(three, ("[w1]", [prepare]), ("[w1, w2]", [INSTALL]))),
        "w2",
        "install-kubelet",
        "prepare-kubelet",
    )


def test_only_a_cluster_at_the_target_needs_no_hops(three: str) -> None:
    text = three[: three.index("hops:\n")] + "hops: []\n"
    golden.check(messages_of("hops_lead_to_the_target", text), "v1.34.4", "v1.35.4")
    assert messages_of("hops_lead_to_the_target", text.replace("to: v1.35.4}", "to: v1.34.4}", 1)) == []


def test_a_control_plane_may_be_at_the_target_already(three: str) -> None:
    there = three.replace(
        "apiserver: v1.34.4, controllerManager: v1.34.4", "apiserver: v1.35.4, controllerManager: v1.35.4"
    )
    assert messages_of("control_planes_are_in_reach", there) == []
    behind = three.replace("controllerManager: v1.34.4", "controllerManager: v1.33.9", 1)
    (message,) = messages_of("control_planes_are_in_reach", behind)
    assert message.startswith("controller-manager v1.33.9")


def test_a_kubelet_may_be_at_the_target_already(three: str) -> None:
    assert messages_of("kubelets_keep_up", three.replace("  kubelet: v1.34.4", "  kubelet: v1.35.4")) == []


def test_switching_a_kubelet_to_the_endpoint_needs_kubeadm_and_switching_back(three: str) -> None:
    there, back = "{do: kubelet-via-endpoint}", "{do: kubelet-via-own-apiserver}"
    name = "kubelets_return_from_the_endpoint"
    assert messages_of(name, with_stages(three, ("[cp1]", [there, APPLY, back]))) == []
    assert (
        messages_of(name, with_stages(three, ("[cp1]", ["{do: mark-node}", there, APPLY, back, "{do: unmark-node}"])))
        == []
    )
    for steps in (
        [there, back],
        [back],
        ["{do: mark-node}", back],
        [there, APPLY],
        [APPLY, back],
        [there, back, APPLY],
    ):
        assert messages_of(name, with_stages(three, ("[cp1]", steps))) != [], steps


def test_the_endpoint_needs_a_second_control_plane(three: str, single: str) -> None:
    third = re.compile(r"- name: cp3\n(?:  .*\n)+")
    assert messages_of("the_endpoint_serves_kubelets", third.sub("", three).replace("[cp2, cp3]", "[cp2]")) == []
    alone = single.replace("    - {do: kubeadm-apply", "    - {do: kubelet-via-endpoint}\n    - {do: kubeadm-apply")
    golden.check(messages_of("the_endpoint_serves_kubelets", alone))


def test_pool_names_are_unique(three: str) -> None:
    pool = three[three.index("- name: workers\n") : three.index("preflight:\n")]
    text = three.replace("preflight:\n", pool.replace(": w", ": x").replace("xorkers", "workers") + "preflight:\n", 1)
    problems = [
        problem
        for problem in check(load_unchecked(text.encode(), "p.yaml"))
        if "workers appears twice" in problem.message
    ]
    assert [problem.where for problem in problems] == [("pools", 1, "name")]


@pytest.mark.parametrize("address", ["127.0.0.1", "224.0.0.1", "0.0.0.0", "169.254.1.1", '"::"', '"fe80::1"', '"::1"'])  # noqa: S104 - refused
def test_an_address_has_to_be_a_machines(three: str, address: str) -> None:
    text = three.replace("10.99.0.22}", f"{address}}}")
    golden.check(messages_of("addresses_are_real", text), address.strip(chr(34)))


def test_every_address_is_checked(three: str) -> None:
    text = three.replace("10.99.0.21}", "10.99.0.999}").replace("10.99.0.22}", "127.0.0.1}")
    assert len(messages_of("addresses_are_real", text)) == 2


def test_kubelets_are_restarted_only_on_marked_nodes(three: str) -> None:
    golden.check(
        messages_of("nodes_are_marked", with_stages(three, ("[w1]", [INSTALL, RESTART]))),
        "install-kubelet",
        "restart-kubelet",
    )


def test_a_kubelet_is_installed_on_a_serving_node_only_when_it_runs_already(three: str) -> None:
    """Before that, a restart by accident would bring a new minor to a node that is not drained."""
    replaced = ["{do: mark-node}", DRAIN, REPLACE, f"{{do: wait-node, {TO}}}", "{do: uncordon-node}"]
    late, early = [*replaced, INSTALL, "{do: unmark-node}"], [INSTALL, *replaced, "{do: unmark-node}"]
    for name in ("kubelets_change_on_drained_nodes", "steps_have_their_waits"):
        assert messages_of(name, with_stages(three, ("[w1]", late))) == []
        (message,) = messages_of(name, with_stages(three, ("[w1]", early)))
        assert message.startswith("install-kubelet")
    undrained = [step for step in late if "drain" not in step and "uncordon" not in step]
    (message,) = messages_of("kubelets_change_on_drained_nodes", with_stages(three, ("[w1]", undrained)))
    golden.check(message, "replace-kubelet")


def test_a_missing_wait_at_the_end_is_reported(three: str) -> None:
    (message,) = messages_of("steps_have_their_waits", with_stages(three, ("[w1]", [RESTART])))
    golden.check(message, "restart-kubelet", "wait-node")


@pytest.mark.parametrize(
    ("kept", "is_safe"), [(["etcd-prefix"], True), (["v"], False), (["etcd-prefix", "v"], False)], ids=str
)
def test_the_last_keep_settings_step_has_to_name_the_storage_settings(three, kept, is_safe):
    text = three.replace("- name: cp2\n", "- name: cp2\n  storageSettings: [kube-apiserver/--etcd-prefix]\n")
    keep = [f"{{do: keep-settings, with: {{settings: [kube-apiserver/--{flag}]}}}}" for flag in kept]
    text = with_stages(text, ("[cp1]", [APPLY]), ("[cp2]", [*keep, NODE]))
    assert (messages_of("storage_settings_are_kept", text) == []) is is_safe


@pytest.mark.parametrize(
    ("stage", "before", "named"),
    [
        ("control-planes", "workers", "w1"),
        ("control-planes", "etcd-downgrade", "allow-etcd-downgrade"),
        ("etcd-members", "control-planes", "3.6.11-0"),
        ("control-planes", "configuration", "restore-objects"),
        ("workers", "configuration", "restore-objects"),
    ],
)
def test_a_stage_of_a_rollback_cannot_come_earlier(stage, before, named):
    plan = load_unchecked(ROLLBACK.read_bytes(), "p.yaml")
    stages = list(plan.hops[0].stages)
    names = [one.stage for one in stages]
    stages.insert(names.index(before), stages.pop(names.index(stage)))
    problems = check(replace(plan, hops=(replace(plan.hops[0], stages=tuple(stages)),)))
    assert any(named in problem.message for problem in problems), problems
