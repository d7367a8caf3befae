"""Control plane kubelets use the cluster's endpoint only while kubeadm runs, and only if it is available then."""

from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem, Where
from kubectl_upgrade.model.cluster.endpoint import host_and_port, is_one_of
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan, ResolvedStage
from kubectl_upgrade.steps.components.kubelet import KubeletViaEndpoint, KubeletViaOwnApiserver
from kubectl_upgrade.steps.traits import restarts_through_kubeadm

_TO_ENDPOINT, _TO_OWN_APISERVER = KubeletViaEndpoint.NAME, KubeletViaOwnApiserver.NAME


def kubelets_return_from_the_endpoint(resolved: ResolvedPlan) -> Iterator[Problem]:
    """The kubelet uses the endpoint while kubeadm runs, and its own API server again before the next step."""
    for stage in resolved.stages:
        kinds = [type(planned.step) for planned in stage.stage.steps]
        kubeadm = {index for index, _ in stage.steps_that(restarts_through_kubeadm)}
        for index, _ in stage.steps(KubeletViaEndpoint):
            if index + 1 not in kubeadm or kinds[index + 2 : index + 3] != [KubeletViaOwnApiserver]:
                message = f"{_TO_ENDPOINT} is not followed by a kubeadm step and {_TO_OWN_APISERVER}"
                yield Problem(stage.at(index), message, "add those two steps directly after it")
        for index, _ in stage.steps(KubeletViaOwnApiserver):
            if kinds[:index][-2:-1] != [KubeletViaEndpoint]:
                yield Problem(
                    stage.at(index), f"{_TO_OWN_APISERVER} is not preceded by {_TO_ENDPOINT} and a kubeadm step"
                )


def the_endpoint_serves_kubelets(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Another API server must serve the endpoint while this node's restarts, so it cannot be a node's own address."""
    for stage, index, _ in resolved.steps(KubeletViaEndpoint):
        yield from _endpoint_problems(resolved, stage, stage.at(index))


def _endpoint_problems(resolved: ResolvedPlan, stage: ResolvedStage, where: Where) -> Iterator[Problem]:
    plan = resolved.plan
    endpoint = plan.cluster_configuration.control_plane_endpoint
    parts = host_and_port(endpoint)
    if stage.workers:
        yield Problem(where, f"{_TO_ENDPOINT} runs on a worker, whose kubelet already uses the endpoint", "remove it")
    if len(plan.control_planes) == 1 or plan.cluster_configuration.etcd != "stacked":
        yield Problem(
            where,
            f"{_TO_ENDPOINT} requires stacked etcd and more than one control plane",
            f"remove it and {_TO_OWN_APISERVER}",
        )
    if parts is None:
        yield Problem(where, f"controlPlaneEndpoint {endpoint} is not a valid host and port", "plan again")
    elif is_one_of(parts[0], (word for node in plan.control_planes for word in (node.name, node.address))):
        message = f"controlPlaneEndpoint {endpoint} is the address of a single control plane, so it cannot fail over"
        yield Problem(where, message, f"remove {_TO_ENDPOINT} and {_TO_OWN_APISERVER}")
