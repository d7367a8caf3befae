"""Missing RBAC rights are reported before anything changes. docs/samples/rbac.yaml grants exactly what is needed."""

from functools import cache
from pathlib import Path
from typing import Any

import pytest
import yaml

from kubectl_upgrade.engine.cleanup.abort import abort
from kubectl_upgrade.engine.preflight.permissions import permissions_for
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model.errors import AccessError, StoppedError
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.base import Permission
from tests.support import golden
from tests.support.operator import Operator, when_stage_begins

ROOT = Path(__file__).parents[2]
PLANS = {path.stem: path for path in (ROOT / "plans").glob("*.yaml")}
CHANGES = {"create", "patch", "delete", "update", "deletecollection", "*"}


def plan(name: str) -> Plan:
    return load_checked(PLANS[name].read_bytes(), name)


@cache
def documented() -> list[tuple[str, Any]]:
    """Every rule of docs/samples/rbac.yaml with its namespace, empty for all."""
    documents = yaml.safe_load_all((ROOT / "docs/samples/rbac.yaml").read_text())
    return [(one["metadata"].get("namespace", ""), rule) for one in documents for rule in one.get("rules", ())]


def allows(namespace: str, rule: Any, right: Permission) -> bool:
    """Decide as the API server's RBAC authorizer does (pkg/registry/rbac/validation)."""
    return (
        namespace in {"", right.namespace}
        and right.verb in rule["verbs"]
        and right.group in rule.get("apiGroups", ())
        and right.resource in rule.get("resources", ())
        and (not rule.get("resourceNames") or right.name in rule["resourceNames"])
    )


@pytest.mark.slow
@pytest.mark.parametrize("denied", ["create leases", "delete leases", "patch nodes", "create pods/eviction"])
async def test_a_missing_right_is_named_before_anything_changes(operator: Operator, denied: str) -> None:
    model = operator.model

    made = await operator.plan()
    model.denied.add(denied)
    with golden.raises(AccessError, denied) as caught:
        await operator.apply(made)
    assert "kubectl upgrade-cp rbac" in caught.value.fix
    assert model.landed == []
    model.denied.clear()
    await operator.apply(made)


async def test_an_abort_without_the_right_to_uncordon_changes_nothing(operator: Operator) -> None:
    model = operator.model

    made = await operator.plan()
    when_stage_begins(operator, "first-control-plane", lambda: operator.stop.ask("enough"))
    with pytest.raises(StoppedError):
        await operator.apply(made)
    before = list(model.landed)
    model.denied.update(("patch nodes", "create pods/eviction"))
    apply_options = ApplyOptions(who="ops@test", watch=lambda _: None, stop=Stop())
    with golden.raises(AccessError):
        await abort(simulated_world(model), apply_options)
    assert model.landed == before
    model.denied.remove("patch nodes")
    await abort(simulated_world(model), apply_options)
    assert model.landed != before


@pytest.mark.parametrize("name", sorted(PLANS))
def test_the_documented_rights_are_enough_for_every_example(name: str) -> None:
    for right in permissions_for(plan(name), campaign=True):
        assert any(allows(namespace, rule, right) for namespace, rule in documented()), right


def test_every_documented_right_to_change_something_is_needed() -> None:
    """Every granted change is needed by some example plan, --surge, the test pod, or a Cluster with a topology."""
    permissions = {right for name in PLANS for right in permissions_for(plan(name)) if right.verb in CHANGES}
    wanted = {(right.verb, right.group, right.resource) for right in permissions}
    wanted |= {
        ("patch", "cluster.x-k8s.io", "clusters"),
        ("patch", "apps", "deployments"),
        ("create", "", "pods"),
        ("delete", "", "pods"),
        ("create", "authorization.k8s.io", "selfsubjectaccessreviews"),
    }
    wanted |= {("patch", group, "machinedeployments") for group in ("cluster.x-k8s.io", "cluster.k8s.io")}
    granted = {
        (verb, group, resource)
        for _, rule in documented()
        for verb in CHANGES & {*rule["verbs"]}
        for group in rule.get("apiGroups", ())
        for resource in rule.get("resources", ())
    }
    assert granted == wanted
