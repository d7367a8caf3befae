"""`show` lists what a plan changes on each node."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from kubectl_upgrade.package_families import FAMILIES
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.review.node_changes import change_lines, node_changes

ROOT = Path(__file__).parents[2]
EXAMPLE = ROOT / "plans/three-control-planes.yaml"
PLANS = [
    file
    for pattern in ("plans/*.yaml", "tests/data/released/*/plans/*.yaml")
    for file in sorted(ROOT.glob(pattern))
    if "kind: UpgradePlan" in file.read_text()
]


def show(*words):
    return CliRunner().invoke(app, ["show", *map(str, words)], catch_exceptions=False).stdout


def lines_of(plan, node):
    (changes,) = node_changes(plan, node)
    return list(change_lines(changes, 80))


@pytest.mark.parametrize(("node", "screens"), [("w1", 1), ("cp1", 2)])
def test_the_list_of_a_node(node, screens):
    _, _, listed = show(EXAMPLE, "--node", node).partition("\nWhat changes on ")
    in_order = ("install kubeadm=1.37.3-*", "kubeadm upgrade node", "/usr/bin/kubelet", "install {kubelet,kubectl}=")
    assert re.search(".*".join(map(re.escape, (*in_order, f"patch nodes {node}", "leases"))), listed, re.DOTALL)
    assert ("kubeadm upgrade apply v1.37.3" in listed) == ("/etc/kubernetes/manifests/" in listed) == (node == "cp1")
    usual = lines_of(load_checked(EXAMPLE.read_bytes(), EXAMPLE.name), node).index("")
    assert usual <= 50 * screens


def test_markdown_and_json_have_one_list_for_each_kind_of_node():
    found = json.loads(show(EXAMPLE, "-o", "json"))["changes"]
    assert [one["targets"][:2] for one in found] == [["cp1"], ["cp2", "cp3"], ["w1", "w2"]]
    drain = next(one for one in found[2]["steps"] if one["step"] == "drain-node")
    assert [effect["what"] for effect in drain["effects"]][1:] == ["patch nodes NODE", "create pods/eviction */*"]
    markdown = show(EXAMPLE, "-o", "markdown")
    assert (markdown.count("What changes on "), markdown.count("kubeadm upgrade apply v1.37.3")) == (3, 1)
    assert [one["targets"] for one in json.loads(show(EXAMPLE, "-o", "json", "--node", "w2"))["changes"]] == [["w2"]]


@pytest.mark.parametrize("file", PLANS, ids=lambda file: f"{file.parents[1].name[:7]}-{file.stem}")
def test_every_plan_has_lists_that_fit_a_terminal_in_every_package_family(file):
    plan = load_checked(file.read_bytes(), file.name)
    for family in FAMILIES:
        nodes = tuple(replace(node, packages=family) for node in plan.control_planes)
        pools = tuple(replace(pool, packages=family) for pool in plan.pools)
        kinds = node_changes(replace(plan, control_planes=nodes, pools=pools))
        assert {node.name for node in nodes} <= {name for kind in kinds for name in kind.targets}
        assert [line for kind in kinds for line in change_lines(kind, 80) if len(line) > 80] == []
        requests = (one.what for kind in kinds for step in kind.steps for one in step.effects if one.kind == "api")
        assert {len(request.split()) for request in requests} == {3}
