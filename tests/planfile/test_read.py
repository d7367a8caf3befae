"""Errors name the file, the line, the field, the problem and the fix."""

import pytest

from kubectl_upgrade import __version__
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.planfile.read import load_checked, load_unchecked
from tests.support import golden


def _refusal(text: str) -> PlanError:
    with pytest.raises(PlanError) as refused:
        load_checked(text.encode(), "p.yaml")
    return refused.value


def _line_of(text: str, part: str) -> int:
    return text[: text.index(part)].count("\n") + 1


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("name: cp2", "name: CP_2", 'controlPlanes[1].name: "CP_2" is not a node name'),
        (
            "address: 10.99.0.12",
            "address: -oProxyCommand=x",
            'controlPlanes[1].address: "-oProxyCommand=x" is not an IP',
        ),
        ("packages: apt", "packages: curl", 'controlPlanes[0].packages: "curl" is not one of: apt'),
        ("{name: w2,", "{name: w2, port: 23,", 'pools[0].nodes[1].port: unknown field "port" (known: name'),
        ("members: 3", "members: three", 'steps[6].with.members: "three" is not a whole number from 1 to 99'),
        ("members: 3", "members: 3.0", "steps[6].with.members: 3.0 is not a whole number"),
        ("members: 3", "members: true", "steps[6].with.members: true is not a whole number"),
        ("onTimeout: stop", "onTimeout: kill", 'with.onTimeout: "kill" is not one of: stop'),
        (
            "{do: unmark-node}",
            "{do: run, with: {command: sh}}",
            'steps[7].do: "run" is not one of: after-drain',
        ),
        ("{do: unmark-node}", "unmark-node", 'steps[7]: expected a mapping, not "unmark-node"'),
        ("{do: unmark-node}", "{do: unmark-node, with: null}", "steps[7].with: expected a mapping, not null"),
        ("[SystemVerification], reason", "[all], reason", 'kubeadmErrors[0]: "all" is not a named kubeadm error'),
        ("targets: [cp2, cp3]", "targets: 3", "targets: expected a list or a string or a mapping, not 3"),
        ("targets: [cp2, cp3]", "targets: [cp2, cp2]", "targets: an item is listed twice (list each item once)"),
        ("targets: [cp2, cp3]", "targets: cp2", 'targets: "cp2" is not one of: all, cluster'),
        ("pause: true", "pause: yes", 'after.pause: "yes" is neither true nor false'),
        ("maxUnavailable: 10%", "maxUnavailable: 0", "maxUnavailable: 0 is not a number of nodes or a percentage"),
        ("maxUnavailable: 10%", 'maxFailures: "2"', "without quotes"),
        ("kind: UpgradePlan", "kind: Plan", 'kind: "Plan" is not one of: UpgradePlan'),
        ("apiVersion: upgrade-cp/v2\n", "", "plan: missing required field: apiVersion"),
        ("  to: v1.35.4", "  to: 1.35.4", 'hops[0].to: "1.35.4" is not a version such as v1.35.4'),
        ("  to: v1.35.4", "  to: v1.35", 'hops[0].to: "v1.35" is not a version'),
        ("reason: nodes move to cgroup v2 in Q1", r'reason: "\e[2J\u202e"', r'waivers[0].reason: "\u001b[2J\u202e'),
        ("{name: w2,", r'{name: w2, "\e[2J": 1,', r'pools[0].nodes[1]."\u001b[2J": unknown field'),
    ],
)
def test_an_error_names_its_line(three: str, old: str, new: str, message: str) -> None:
    text = three.replace(old, new, 1)
    first = _refusal(text).message.splitlines()[0]
    assert message in first
    assert first.startswith(f"p.yaml:{_line_of(three, old)}:") or "missing" in message
    assert first.isprintable()


def test_broken_yaml_names_its_line(three: str) -> None:
    error = _refusal(three.replace("targets: [cp2, cp3]", "targets: [cp2, cp3"))
    assert error.message.startswith(f"p.yaml:{_line_of(three, 'targets: [cp2, cp3]') + 1}:")
    assert error.fix


def test_at_most_ten_errors_are_printed(three: str) -> None:
    faults = three.count("version: v1.35.4")
    lines = _refusal(three.replace("version: v1.35.4", "version: latest")).message.splitlines()
    assert len(lines) == 11
    assert lines[-1] == f"p.yaml: {faults - 10} more"


@pytest.mark.parametrize("made_by", ["0.0", "0.3", "7.3"])
def test_a_plan_by_another_version_of_the_tool_is_accepted(three: str, made_by: str) -> None:
    plan = load_checked(three.replace('madeBy: "0.1"', f'madeBy: "{made_by}"').encode(), "p.yaml")
    assert plan.made_by == made_by


@pytest.mark.slow
def test_an_unknown_field_names_the_newer_version_that_wrote_it(three: str) -> None:
    text = three.replace("do: mark-node", "do: mark-all")
    assert _refusal(text.replace('madeBy: "0.1"', 'madeBy: "0.0"')).fix == _refusal(text).fix
    newer = _refusal(text.replace('madeBy: "0.1"', 'madeBy: "0.10"'))
    assert '"mark-all" is not one of' in newer.message
    golden.check(newer.fix, "0.10")


def test_another_format_is_the_only_error_reported(three: str) -> None:
    text = three.replace("apiVersion: upgrade-cp/v2", "apiVersion: upgrade-cp/v3").replace("mark-node", "mark-all")
    error = _refusal(text)
    place = f"p.yaml:{_line_of(text, 'apiVersion:')}:13: apiVersion: "
    golden.check(error.message, place, __version__, "upgrade-cp/v3")
    assert error.message.count("\n") == 0


def test_an_unsafe_plan_can_be_read_but_not_loaded(three: str) -> None:
    text = three.replace("    - {do: uncordon-node}\n", "")
    assert load_unchecked(text.encode(), "p.yaml").hops
    golden.check(_refusal(text).message, "drain-node", "uncordon-node")


@pytest.mark.parametrize("text", ["- a\n", "a\n", "{}\n", "null\n", "[]\n", "1\n"])
def test_a_file_that_is_no_plan_is_refused(text: str) -> None:
    assert _refusal(text).message.startswith("p.yaml:1:1: plan: ")


def test_a_number_of_nodes_needs_no_quotes(three):
    bare, quoted = (three.replace("maxUnavailable: 10%", f"maxUnavailable: {text}") for text in ("6", '"6"'))
    assert bare != three
    assert load_unchecked(bare.encode(), "p.yaml") == load_unchecked(quoted.encode(), "p.yaml")
