"""Creates pods that drains have to evict: two for each worker, with a PodDisruptionBudget of 50 %."""

from collections.abc import Mapping
from typing import Any

from tests.lab.lab import Lab
from tests.lab.until import until

NAME = "bench"
LIMIT = 180
BUDGETS = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"


def deploy(lab: Lab, *, budget: bool = True) -> None:
    """Create the workload and wait until it is available. A single worker can only be drained without the PDB."""
    first = lab.nodes[0].name
    pause = lab.run(first, "grep -o 'registry.k8s.io/pause:[0-9.]*' /etc/containerd/config.toml").out.strip()
    for path, body in objects(pause, 2 * lab.spec.workers).items():
        if budget or path != BUDGETS:
            lab.api.must("POST", path, body)
    wait(lab)


def wait(lab: Lab) -> None:
    """Wait until every replica is available."""
    until("the workload", LIMIT, lambda: away(lab.api.get(f"{DEPLOYMENTS}/{NAME}")))


def objects(pause: str, replicas: int) -> Mapping[str, Any]:
    """The objects to create, by the path to which they are posted."""
    label = {"app": NAME}
    container = {"name": "pause", "image": pause}
    return {
        BUDGETS: {
            "metadata": {"name": NAME},
            # With a stricter PDB, the results would depend on how often each method retries evictions.
            "spec": {"maxUnavailable": "50%", "selector": {"matchLabels": label}},
        },
        DEPLOYMENTS: {
            "metadata": {"name": NAME},
            "spec": {
                "replicas": replicas,
                "selector": {"matchLabels": label},
                "template": {"metadata": {"labels": label}, "spec": {"containers": [container]}},
            },
        },
    }


def away(deployment: Mapping[str, Any]) -> str:
    """Report how many replicas are available, unless all of them are."""
    ways = deployment["spec"]["replicas"]
    there = deployment["status"].get("availableReplicas", 0)
    return "" if there == ways else f"{there} of {ways} replicas available"
