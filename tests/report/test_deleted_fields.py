"""Deleting an optional field of a plan never weakens a step or widens a waiver unnoticed.

The fields come from the published schema. A deletion must be refused, or cause a warning that the plan did not have,
unless SAFE_WITHOUT explains why nothing is lost. That table is about what `apply` does, and uses no code of the review.
"""

import json
import re
from copy import deepcopy
from datetime import date
from functools import reduce
from operator import getitem

import pytest
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from kubectl_upgrade.documents.yaml import read_yaml
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.planfile.edits.trailer import trailer_lines
from kubectl_upgrade.planfile.read import load_checked, load_unchecked
from kubectl_upgrade.review.plan_warnings import warnings_of
from tests.support.plan_edits import PLANS, RiskyEdit
from tools.schemas import PLAN_SCHEMA

KINDS = json.loads(PLAN_SCHEMA.read_text())["$defs"]
STEP_KINDS = {
    case["if"]["properties"]["do"]["const"]: case["then"]["properties"]["with"]
    for case in KINDS["PlannedStep"]["allOf"]
}
OPTIONAL = {
    (kind, key) for kind, schema in KINDS.items() for key in schema["properties"].keys() - {*schema.get("required", ())}
}


def waits_longer(parent, key, default):
    return default >= parent[key]


def only_stops_sooner(parent, key, default):
    """A step that times out stops the run, but some drains evict what they were waiting for."""
    evicts = {"wait-then-evict", "evict"} & {parent.get("unfinishedWork"), parent.get("failedSurge")}
    destroys = evicts or parent.get("unmanagedPods") == "delete"
    return waits_longer(parent, key, default) or (default >= 300 and not destroys)


def falls_back_to(safe):
    return lambda _parent, _key, default: default == safe


# field → whether its default is at least as safe as the value that is deleted
SAFE_WITHOUT = {
    "timeoutSeconds": only_stops_sooner,
    "maxTimeoutSeconds": waits_longer,
    "limitSeconds": waits_longer,
    "stallSeconds": waits_longer,
    "recoveryLimitSeconds": waits_longer,
    "maxFailures": falls_back_to(0),
    "onTimeout": falls_back_to("stop"),
    "unmanagedPods": falls_back_to("stop"),
    "unfinishedWork": falls_back_to("wait"),
    "keepMajority": falls_back_to(safe=True),
    "waivers": falls_back_to([]),  # every check can block the run again
}


def mappings(value, schema, path=()):
    """Each mapping in a document, with its path and the name of its schema."""
    if isinstance(value, list | dict):
        mark = "items" if isinstance(value, list) else "$ref"
        schema = next(one for one in schema.get("anyOf", [schema]) if mark in one)
    if isinstance(value, list):
        for at, item in enumerate(value):
            yield from mappings(item, schema["items"], (*path, at))
    elif isinstance(value, dict):
        kind = schema["$ref"].rpartition("/")[2]
        yield path, kind, value
        for key, part in list(value.items()):
            of_part = STEP_KINDS[value["do"]] if key == "with" else KINDS[kind]["properties"][key]
            yield from mappings(part, of_part, (*path, key))


def mappings_of(data):
    return mappings(data, {"$ref": "Plan"})


def is_safe_without(kind, parent, key):
    default = KINDS[kind]["properties"][key].get("default")
    if key == "with":
        step = STEP_KINDS[parent["do"]]["$ref"].rpartition("/")[2]
        return all(is_safe_without(step, parent[key], inner) for inner in parent[key])
    return parent[key] == default or (key in SAFE_WITHOUT and SAFE_WITHOUT[key](parent, key, default))


def deletions(data, load):
    """The outcome of deleting each optional field. Equal mappings count once. `load`: reads the plan."""
    trailer = "\n".join(trailer_lines(load(json.dumps(data).encode(), "p")))

    def warnings(document):
        file = f"{json.dumps(document)}\n{trailer}\n".encode()
        return {one.name for one in warnings_of(load(file, "p"), file, date(2027, 1, 1))}

    allowed = warnings(data)
    assert not any(name.startswith(("edited", "no-checksums")) for name in allowed)
    distinct = {(kind, json.dumps(parent)): (path, kind, parent) for path, kind, parent in mappings_of(data)}
    for path, kind, parent in distinct.values():
        for key in (key for key in parent if (kind, key) in OPTIONAL):
            edited = deepcopy(data)
            del reduce(getitem, path, edited)[key]
            try:
                outcome = "warning" if warnings(edited) - allowed else "unnoticed"
            except PlanError:
                outcome = "refused"
            if outcome == "unnoticed" and is_safe_without(kind, parent, key):
                outcome = "safe"
            yield (*path, key), outcome


def example(name):
    return read_yaml((PLANS / f"{name}.yaml").read_bytes()).data


# a field with a pattern gets the first of these that matches
TEXTS = (
    *("v1.36.3", "v1.36", "3.6.11-0", "3.6", "2.3.8", "sha256:" + "0" * 64, "22:00", "Europe/Berlin", "2099-12-31"),
    *("00000000-0000-0000-0000-000000000000", "kube-apiserver/--etcd-prefix", "shop/web", "2", "Mem", "a"),
    *(
        "limits.cpu=1",
        "kubelet/A=true",
        "A=true",
        "00000000-v1.36.3",
        "kubelet/a",
        "deployments/coredns/a",
        "Cluster/a",
    ),
)


def values_of(schema):
    """Values that a schema allows, other than its default."""
    default = schema.get("default")
    schema = schema.get("anyOf", [schema])[0]
    if "$ref" in schema:
        kind = KINDS[schema["$ref"].rpartition("/")[2]]
        return [{key: values_of(kind["properties"][key])[0] for key in kind.get("required", ())}]
    if "items" in schema:
        return [[value] for value in values_of(schema["items"])]
    if "minimum" in schema:
        values = [max(schema["minimum"], 1), schema["maximum"]]
    elif "pattern" in schema:
        values = [text for text in TEXTS if re.search(schema["pattern"], text)][:1]
        assert values, f"add a text for {schema['pattern']}"
    else:
        values = schema.get("enum") or ([schema["const"]] if "const" in schema else [False, True])
    return [value for value in values if value != default] or values


def with_every_field(choice):
    """A plan with every step and every optional field. It breaks invariants, which therefore catch no deletion.

    `choice`: which of its values each field gets; 0 for the lowest, -1 for the highest.
    """
    data = example("single-control-plane")
    steps = [{"do": name, "with": values_of(kind)[0]} for name, kind in STEP_KINDS.items()]
    steps[0]["as"] = "first"
    data["hops"][0]["stages"] = [
        {"stage": "of-a-pool", "targets": {"pool": "workers"}, "steps": [{"do": "take-pod-baseline"}]},
        {"stage": "every-step", "targets": "all", "steps": steps},
    ]
    data["preflight"] = [
        {"check": "a", "result": "info", key: name} for key, name in (("node", "w1"), ("nodes", ["w1"]))
    ]
    for _ in range(3):  # a new mapping has optional fields of its own
        for _, kind, parent in list(mappings_of(data)):
            for key, schema in KINDS[kind]["properties"].items():
                if key not in {*parent, "node", "nodes", "as", "with"}:
                    parent[key] = values_of(schema)[choice]
    return data


def test_the_plans_contain_every_optional_field():
    for choice in 0, -1:
        present = {(kind, key) for _, kind, parent in mappings_of(with_every_field(choice)) for key in parent}
        assert OPTIONAL - present == set()


@pytest.mark.repeated
@pytest.mark.parametrize("choice", [-1, 0], ids=["highest values", "lowest values"])
def test_no_field_of_the_schema_is_deleted_unnoticed(choice):
    outcomes = dict(deletions(with_every_field(choice), load_unchecked))
    assert len(outcomes) >= len(OPTIONAL)
    assert [path for path, outcome in outcomes.items() if outcome == "unnoticed"] == []


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(file.stem for file in PLANS.glob("*.yaml")))
def test_no_field_of_an_example_is_deleted_unnoticed(name):
    assert [path for path, outcome in deletions(example(name), load_checked) if outcome == "unnoticed"] == []


@pytest.mark.parametrize(
    ("pattern", "warning"),
    [
        (r"    window: .*\n", "removed/window"),
        (r"(?s)(?<=stage: workers\n)(.*?)    window: [^\n]*\n", "removed/window"),
        (r"  - stage: canary\n(?:    .*\n)+", "removed/canary"),
        ("soakSeconds: 600, ", "removed/soakSeconds"),
        (", pause: true", "removed/pause"),
    ],
    ids=["every window", "one window", "canary", "soak", "pause"],
)
def test_strict_validation_fails_without_a_window_canary_soak_or_pause(pattern, warning, tmp_path):
    kept = r"\1" if re.compile(pattern).groups else ""
    (tmp_path / "p.yaml").write_text(RiskyEdit([(pattern, kept)], [], example="canary-and-window").text())
    done = CliRunner().invoke(app, ["validate", "--strict", str(tmp_path / "p.yaml")])
    assert isinstance(done.exception, PlanError)
    assert "--strict" in done.exception.message
    assert f"[{warning}]" in done.output
