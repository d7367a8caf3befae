"""Verifies that an API server which could reach a kubelet before a node was changed can still reach it afterwards.

Otherwise `kubectl logs`, `exec` and `port-forward` fail, although every pod stays Ready. The request is sent on a
control plane node with admin.conf, which selects the API server and needs no permission of the operator.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.model.cluster.apiserver import KubeletAnswer
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.targets import machine
from kubectl_upgrade.text.formatting import some_of, visible
from kubectl_upgrade.text.redaction import redacted
from kubectl_upgrade.workloads.health import KUBELET_CONNECTION
from kubectl_upgrade.workloads.regressions.compare import Regression

# how many kubelets an API server is asked for, besides that of its own node
_OTHER_KUBELETS = 3
_MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"


@dataclass(slots=True)
class _LastTests:
    lost: dict[str, list[Regression]] = field(default_factory=dict)
    """node → the result of its last test in this apply. It remains valid while no other test is possible"""


async def reached_kubelets(run: Run, stage_target: StageTarget) -> frozenset[str]:
    """The kubelets that are reachable now, and have to be after the target's steps.

    A control plane's API server is asked for a sample. Of workers, only the first of a stage are tested, because the
    others get the same change. A rollback tests none: it must finish whatever else is broken.
    """
    hop, stage, target = stage_target
    if run.plan.purpose == "rollback":
        return frozenset()
    names = [target.name]
    if isinstance(target, ControlPlane):
        others = [node for node in await run.api(run.node_list.fresh) if node.ready and node.name != target.name]
        others.sort(key=lambda node: node.control_plane)  # workers are more likely to be in another network
        names += [node.name for node in others[:_OTHER_KUBELETS]]
    elif run.history.done_in[str(hop.id_of(stage))]:
        return frozenset()
    answers = await _ask(run, target.name, names)
    if isinstance(answers, Unknown):
        return frozenset()
    return frozenset(name for name, answer in answers.items() if answer.is_ok)


async def lost_kubelet_access(run: Run, node: str, reached: Collection[str]) -> list[Regression]:
    """A regression if the node's own kubelet is no longer reachable, or none of the others that were.

    One kubelet of several may have a problem of its own. So has one whose Node is not Ready, or is gone.
    """
    if not reached:
        return []
    answers, last = await _ask(run, node, sorted(reached)), run.state(_LastTests).lost
    if not isinstance(answers, Unknown):
        last[node] = await _regressions(run, node, answers)
    return last.get(node, [])


async def _regressions(run: Run, node: str, answers: Mapping[str, KubeletAnswer]) -> list[Regression]:
    others = {name: answer for name, answer in answers.items() if name != node}
    suspects = [node] if node in answers and not answers[node].is_ok else []
    if not any(answer.is_ok for answer in others.values()):
        suspects += others
    lost = [name for name in suspects if await _is_ready(run, name)]
    if not lost:
        return []
    answer, control_plane = answers[lost[0]], _control_plane_for(run, node).name
    return [
        Regression(
            workload=KUBELET_CONNECTION,
            node=node,
            state="is broken, so `kubectl logs` and `exec` fail",
            reason=f"the API server on {control_plane} no longer reaches the kubelet on {some_of(lost)}: "
            + visible(redacted(str(answer))),
            advice=_advice(answer, control_plane, lost[0]),
        )
    ]


def _control_plane_for(run: Run, node: str) -> ControlPlane:
    """The node itself, or for a worker the first control plane."""
    return next((target for target in run.plan.control_planes if target.name == node), run.plan.control_planes[0])


async def _ask(run: Run, node: str, kubelets: Sequence[str]) -> Maybe[Mapping[str, KubeletAnswer]]:
    asked = machine(_control_plane_for(run, node))
    answers = (await probe_host(run.world.nodes, asked, " ".join(("kubelet-access", *kubelets)))).kubelet_access
    if isinstance(answers, Unknown):
        run.notify_once(f"could not test whether the API server on {asked.name} reaches kubelets: {answers.reason}")
        return answers
    return {answer.node: answer for answer in answers if answer.node in kubelets}


async def _is_ready(run: Run, name: str) -> bool:
    node = await read_node(run.world.cluster, name)
    return node is not None and node.ready


def _advice(answer: KubeletAnswer, control_plane: str, kubelet: str) -> str:
    flags = (
        f"in {_MANIFEST} on {control_plane}, and in the ConfigMap kubeadm-config. If you edit the manifest, this plan "
        "no longer matches the cluster: run `kubectl upgrade-cp abort`, and create a new plan."
    )
    if answer.status == HTTPStatus.UNAUTHORIZED:
        return (
            "The kubelet does not accept the API server's certificate. Check authentication.x509.clientCAFile in the "
            f"kubelet's configuration on {kubelet}. Also check --kubelet-client-certificate and --kubelet-client-key "
            f"{flags}"
        )
    if answer.status == HTTPStatus.FORBIDDEN:
        return (
            "Authorize the user that this message names: `kubectl create clusterrolebinding apiserver-to-kubelet "
            "--clusterrole system:kubelet-api-admin --user USER`."
        )
    if "x509:" in answer.message:
        return (
            "The API server does not accept the kubelet's serving certificate. Approve the pending requests in "
            f"`kubectl get csr`, or check --kubelet-certificate-authority {flags}"
        )
    return (
        f"Check that {control_plane} can connect to the kubelet's port (10250 by default) on {kubelet}. Also check "
        f"--kubelet-preferred-address-types and --egress-selector-config-file {flags}"
    )
