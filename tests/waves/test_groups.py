"""`show DIR` groups plans that differ only in names and size, and no others."""

import json
import re
from dataclasses import fields, is_dataclass, replace

import pytest

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.review.fleet.groups import Groups, without_names
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.text.formatting import some_of
from tests.cli.program import run_program
from tests.support.operator import Operator
from tests.support.pools import NEXT, NOW
from tests.support.site_plans import renamed
from tests.waves.fleet import ROOT

EXAMPLES = sorted(file.stem for file in (ROOT / "plans").glob("*.yaml"))
# the only fields in which plans of a group may differ
IDENTITY = re.compile(
    r"cluster\.(name|uid|ca_hash)|replaced_objects\.\w+"
    r"|control_planes\.(name|uid|address|host_key|etcd_member|manifests\.(etcd|kube_\w+))"
    r"|pools\.nodes|machine_deployments\.replicas"
    r"|origin"  # a comment in the header
    r"|pools\.nodes\.(name|uid|address)|(machine_deployments|cluster_topologies)\.(namespace|name|uid)"
)


def _shape(text):
    return without_names(load_checked(text.encode(), "plan"), text.encode())


def _edits(value, path=""):
    """Every copy of the value with one field changed, or with one item left out, and the path of that field."""
    if isinstance(value, Version):
        yield path, Version.parse("v9.9.9")
    elif is_dataclass(value):
        for field in fields(value):
            for where, changed in _edits(getattr(value, field.name), f"{path}.{field.name}".lstrip(".")):
                yield where, replace(value, **{field.name: changed})
    elif isinstance(value, tuple):
        for at, item in enumerate(value):
            yield path, value[:at] + value[at + 1 :]
            for where, changed in _edits(item, path):
                yield where, (*value[:at], changed, *value[at + 1 :])
    elif isinstance(value, bool):
        yield path, not value
    elif isinstance(value, int | str):
        yield path, value + (1 if isinstance(value, int) else "1")


@pytest.mark.repeated
@pytest.mark.parametrize("example", EXAMPLES)
def test_the_same_plan_for_another_cluster_is_in_the_same_group(example):
    assert _shape(renamed(example, 1)) == _shape(renamed(example, 2))


@pytest.mark.slow
@pytest.mark.parametrize(
    "example",
    [name if name == "with-a-waiver" else pytest.param(name, marks=pytest.mark.slow) for name in EXAMPLES],
)
def test_a_change_of_any_other_field_makes_a_new_group(example):
    plan = load_checked((ROOT / "plans" / f"{example}.yaml").read_bytes(), example)
    shape, edits = without_names(plan, b""), [edit for edit in _edits(plan) if not IDENTITY.fullmatch(edit[0])]
    assert len(edits) > 100
    assert {where for where, edited in edits if without_names(edited, b"") == shape} == set()


@pytest.mark.parametrize(
    ("old", "new"),
    [
        pytest.param("Endpoint: 198.18.2.1:", "Endpoint: 198.18.2.11:", id="the endpoint is one control plane"),
        pytest.param("[site2-cp2, site2-cp3]", "[site2-cp3, site2-cp2]", id="another order"),
    ],
)
def test_names_count_where_they_change_what_happens(old, new):
    text = renamed("three-control-planes", 2)
    assert old in text
    one, other = (without_names(load_checked(t.encode(), "plan"), b"") for t in (text, text.replace(old, new)))
    assert one != other


async def _plans(*sizes, **options):
    return [await Operator(sample(1, size, NOW, pods_per_worker=0)).plan(NEXT, Options(**options)) for size in sizes]


def _groups(*plans):
    groups = Groups()
    for number, plan in enumerate(plans):
        groups.add(f"site{number}", plan, write(plan).encode())
    return groups.largest_first()


async def test_clusters_that_differ_only_in_size_are_one_group():
    plans = await _plans(1, 3, 30)
    assert [group.sizes for group in _groups(*plans)] == ["1 control plane, 1 to 30 workers"]


async def test_a_warning_that_only_small_clusters_have_is_not_hidden():
    assert [group.differs_in for group in _groups(*await _plans(8, 4, max_unavailable="3"))] == [[], ["warnings"]]


async def test_findings_are_equal_if_every_worker_has_them():
    def with_findings(plan, healthy=0):
        names = [node.name for node in plan.pools[0].nodes][healthy:]
        each = [PreflightEntry(check="swap", result="warn", node=name, message=f"{name} swaps") for name in names]
        shared = PreflightEntry(check="kernel", result="warn", message=f"{some_of(['cp1', *names])}: old")
        return replace(plan, preflight=(*each, shared))

    small, large = await _plans(2, 8)
    groups = _groups(with_findings(small), with_findings(large), with_findings(large, healthy=1))
    assert [(len(group.members), group.differs_in) for group in groups] == [(2, []), (1, ["preflight"])]


def test_a_node_named_like_a_value_hides_nothing():
    def hops(site, value):
        text = renamed("three-control-planes", site).replace(f"site{site}-w1", value)
        return _shape(text.replace("do: drain-node", f"do: drain-node, with: {{unfinishedWork: {value}}}"))["hops"]

    assert hops(1, "evict") != hops(2, "wait-then-evict")


def test_a_plan_without_its_checksums_is_reviewed_separately():
    text = renamed("three-control-planes", 1)
    assert _shape(text) != _shape(text.partition("# Compressed copy")[0])


@pytest.mark.slow
def test_every_format_shows_the_odd_plan_and_the_same_digest(plans):
    odd = renamed("three-control-planes", 3).replace("do: drain-node", "do: drain-node, with: {unmanagedPods: delete}")
    (plans / "a-shop.yaml").write_text(odd)
    data = json.loads(run_program("show", plans, "-o", "json").stdout)
    assert [[one["context"] for one in group["clusters"]] for group in data["groups"]] == [["eu-1", "eu-2"], ["a-shop"]]
    assert data["groups"][1]["differsIn"] == ["edits", "hops"]
    assert data["groups"][1]["review"] == json.loads(run_program("show", plans / "a-shop.yaml", "-o", "json").stdout)
    for form in ("text", "markdown"):
        text = run_program("show", plans, "-o", form).stdout
        first, second = text.rsplit("Group 2: 1 cluster", 1)
        assert "3 plans in 2 groups" in first
        assert "site2-cp1" in first
        assert first.count("Drains delete pods that have no controller") == 1
        assert "Drains delete pods that have no controller" in second
        assert data["digest"] in text
    assert run_program("validate", plans).stdout.endswith(f"digest {data['digest']}\n")
