"""Which Deployments `--surge` leaves alone, and why."""

from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.simulation.resources.api_paths import AUTOSCALERS, CLAIMS
from tests.support.drains import add_budget, small
from tests.support.surge import REBOOT_W1, SURGE, add, add_deployment


def volume(claim):
    return {"pod": {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]}}


async def test_what_cannot_run_twice_is_left_alone_with_the_reason():
    operator = small(workers=2)
    model = operator.model
    add_deployment(model)
    skipped = {
        "recreate": ({"strategy": {"type": "Recreate"}}, "Recreate"),
        "no-surge": ({"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}}, "maxSurge"),
        "stops-first": ({"strategy": {"rollingUpdate": {"maxUnavailable": 1}}}, "maxUnavailable"),
        "paused": ({"paused": True}, "paused"),
        "disk": (volume("disk"), "ReadWriteOnce"),
        "lun": ({"pod": {"volumes": [{"name": "data", "iscsi": {}}]}}, "iscsi"),
        "pinned": ({"pod": {"nodeSelector": {"kubernetes.io/hostname": "w1"}}}, "pinned"),
        "gpu": ({"pod": {"resourceClaims": [{"name": "gpu", "resourceClaimName": "gpu"}]}}, "ResourceClaim"),
        "scaled": ({}, "HorizontalPodAutoscaler"),
        "owned": ({}, "a controller manages it (Kafka)"),
        "guarded": ({}, "PodDisruptionBudget"),
    }
    made = {name: add_deployment(model, name, **spec) for name, (spec, _) in skipped.items()}
    made["owned"]["metadata"]["ownerReferences"] = [{"kind": "Kafka", "name": "k", "controller": True}]
    add(model, AUTOSCALERS, "hpa", {"scaleTargetRef": {"kind": "Deployment", "name": "scaled"}})
    add(model, CLAIMS, "disk", {"accessModes": ["ReadWriteOnce"]})
    add(model, CLAIMS, "share", {"accessModes": ["ReadWriteMany"]})
    add_budget(model, "guarded", 0)
    add_deployment(model, "shared", **volume("share"))
    add_deployment(model, "undrained", "w2")

    plan = await operator.plan(options=REBOOT_W1)
    assert plan.surge == ("shop/cart", "shop/shared")
    said = [entry.message for entry in plan.preflight if entry.check == "single-replicas"]
    for name, (_, reason) in skipped.items():
        assert any(f"shop/{name}:" in line and reason in line for line in said), name


async def test_a_pod_on_the_only_worker_is_left_alone():
    operator = small(workers=1)
    add_deployment(operator.model)
    operator.model.node_object(operator.model.nodes["cp1"])["spec"]["taints"] = [{"key": "k", "effect": "NoSchedule"}]
    plan = await operator.plan(options=SURGE)
    assert plan.surge == ()
    assert "--surge skips Deployment shop/cart: no other node can run it" in write(plan)
