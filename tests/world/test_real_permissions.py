"""docs/samples/rbac.yaml on a real API server: it grants nothing dangerous, and each missing right is reported."""

import re
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, cast

import pytest
import yaml

from kubectl_upgrade.engine.preflight.permissions import REVIEWS, access_review, require_permissions
from kubectl_upgrade.facts.add_ons import read_unmanaged_add_ons
from kubectl_upgrade.facts.machines.progress import Group
from kubectl_upgrade.facts.machines.trouble import rollout_trouble
from kubectl_upgrade.model.errors import AccessError, ApiError, NodeUnreachableError
from kubectl_upgrade.model.names import BASELINE_NAME
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.steps.base import Permission
from kubectl_upgrade.workloads.health import Workload
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.workloads.replicas import OWNER_RESOURCES
from kubectl_upgrade.world import FactOutput, Json, Machine, Nodes, RealClock, World
from kubectl_upgrade.world.api.client import KubernetesCluster
from kubectl_upgrade.world.hooks.directory import HooksDirectory
from kubectl_upgrade.world.state.directory import DirectoryState
from tests.world.kubeadm_objects import CLUSTER, CLUSTERS, machine_apis, objects
from tests.world.real_api import api_server, asked, settled

Question = Callable[[KubernetesCluster], Awaitable[Any]]
Ask = Callable[[str, Question], Any]

ROOT = Path(__file__).parents[2]
DOCUMENTS = tuple(yaml.safe_load_all((ROOT / "docs/samples/rbac.yaml").read_text()))
# The role for --surge is bound to nobody. tests/forecast/test_real_test_pod.py covers the one for the test pod.
ROLES, BINDINGS = DOCUMENTS[:2], DOCUMENTS[2:4]
RBAC = "/apis/rbac.authorization.k8s.io/v1"
PLACES = (RBAC, f"{RBAC}/namespaces/kube-system")
# rights that lead to all others: secrets, commands in pods, impersonation, the kubelets' API
DANGEROUS = (
    Permission(verb="get", resource="secrets", namespace="kube-system"),
    Permission(verb="list", resource="secrets"),
    Permission(verb="create", resource="pods", namespace="kube-system"),
    Permission(verb="create", resource="pods/exec"),
    Permission(verb="get", resource="nodes/proxy"),
    Permission(verb="delete", resource="nodes"),
    Permission(verb="delete", resource="pods"),
    Permission(verb="impersonate", resource="users"),
    Permission(verb="patch", resource="clusterroles", group="rbac.authorization.k8s.io"),
    Permission(verb="patch", resource="configmaps", namespace="kube-system", name="coredns"),
    Permission(verb="patch", resource="leases", group="coordination.k8s.io", namespace="kube-system", name="other"),
)
# granted to everybody by default, so nobody lacks them
COMMON = {"get /readyz", "create selfsubjectaccessreviews.authorization.k8s.io"}
# needed only by the health gate, for the summary, or to explain a stuck rollout
LATER = {
    *(f"list {resource}.apps" for resource in ("daemonsets", "replicasets", "statefulsets")),
    "list resourceslices.resource.k8s.io",
    *("list events", "list apiservices.apiregistration.k8s.io", "list csinodes.storage.k8s.io"),
}
# only a run uses these: test_health_gate.py and test_try_pod.py in tests/engine have one without them
OF_A_RUN = {f"{verb} leases.coordination.k8s.io {BASELINE_NAME}" for verb in ("get", "patch", "delete")}
# only used if a Service serves a required webhook: tests/engine/test_drained_webhooks.py has a user without it
OF_A_RUN.add("list endpointslices.discovery.k8s.io")
# only used if a drain meets the pod of a Job or of a GitHub runner
OF_A_RUN |= {"list jobs.batch", "list ephemeralrunners.actions.github.com"}
# only used if a pod has a claim: tests/report/test_applications_row.py has a user without it
OF_A_RUN.add("list persistentvolumes")
# only used by a plan that drops feature gates: tests/engine/test_dropped_gates.py has a user without them
OF_A_RUN |= {"patch configmaps kubelet-config", "patch configmaps kube-proxy"}
# only used while a removed API is served: tests/checks/test_removed_apis.py has a cluster without them
OF_REMOVED_APIS = re.compile(
    r"list (?!resourceslices)(.*\.(flowcontrol\.apiserver|networking|resource)|volumeattr.*)\.k8s\.io"
)
ALL = "all"


@dataclass(frozen=True)
class Granted:
    """One right of docs/samples/rbac.yaml as a separate rule."""

    role: int
    rule: Any

    def __str__(self) -> str:
        (verb,) = self.rule["verbs"]
        if "nonResourceURLs" in self.rule:
            return f"{verb} {self.rule['nonResourceURLs'][0]}"
        (resource,), (group,) = self.rule["resources"], self.rule["apiGroups"]
        return " ".join([verb, resource + (group and f".{group}"), *self.rule.get("resourceNames", ())])

    @property
    def named(self) -> re.Pattern[str]:
        """Matches the right in messages of the API server and of this tool."""
        (verb,), (resource,) = self.rule["verbs"], self.rule["resources"]
        return re.compile(rf'(lack the permission to|cannot|,) {verb} (resource "|the )?{resource[:-1]}', re.IGNORECASE)


def _granted() -> Iterator[Granted]:
    for number, role in enumerate(ROLES):
        for rule in role["rules"]:
            if "nonResourceURLs" in rule:
                yield Granted(number, rule)
                continue
            names = [{"resourceNames": [name]} for name in rule.get("resourceNames", ())] or [{}]
            for group, resource, verb, name in product(rule["apiGroups"], rule["resources"], rule["verbs"], names):
                yield Granted(number, {"apiGroups": [group], "resources": [resource], "verbs": [verb], **name})


GRANTED = {str(granted): granted for granted in _granted() if not OF_REMOVED_APIS.fullmatch(str(granted))}


def _grants(user: str, permissions: Sequence[Granted]) -> Iterator[tuple[str, Json]]:
    """The objects that grant these rights, as docs/samples/rbac.yaml does."""
    for number, (role, binding) in enumerate(zip(ROLES, BINDINGS, strict=True)):
        rules = [granted.rule for granted in permissions if granted.role == number]
        about = {"metadata": {"name": user}, "roleRef": {**binding["roleRef"], "name": user}}
        subjects = [{**binding["subjects"][0], "name": user}]
        yield f"{PLACES[number]}/{role['kind'].lower()}s", {**role, "metadata": {"name": user}, "rules": rules}
        yield f"{PLACES[number]}/{binding['kind'].lower()}s", {**binding, **about, "subjects": subjects}


def _without(missing: str) -> str:
    """The user who has every right but this one."""
    return f"without-{list(GRANTED).index(missing)}"


class SilentNodes:
    """Nodes that do not answer, so the API is the only source."""

    async def probe(self, machine: Machine, facts: Sequence[str]) -> Mapping[str, FactOutput]:
        raise NodeUnreachableError(f"asking {machine.name} for {len(facts)} facts: nobody is there", "wake it")


@cache
def _plans() -> tuple[Plan, ...]:
    """Two plans that together need every right."""
    two_steps, machines = (
        load_checked((ROOT / f"plans/{name}.yaml").read_bytes(), name) for name in ("two-steps", "machine-deployments")
    )
    pool = machines.machine_deployments[0]
    api: Final = "cluster.x-k8s.io/v1beta2"
    topology = ClusterTopology(namespace=pool.namespace, name="prod", uid=pool.uid, api=api, version=pool.version)
    return two_steps, replace(
        machines, machine_deployments=(pool, replace(pool, api=api)), cluster_topologies=(topology,)
    )


async def output_before_changes(cluster: KubernetesCluster) -> str:
    """The output of `check` and `plan`, and of `apply` before its first change."""
    with TemporaryDirectory() as state:
        world = World(
            nodes=cast("Nodes", SilentNodes()),
            cluster=cluster,
            clock=RealClock(),
            state=DirectoryState(Path(state)),
            hooks=HooksDirectory(Path(state)),
        )
        try:
            for plan in _plans():
                await require_permissions(cluster, plan, campaign=True)
            checked = await check_upgrade(world, RequestedVersion(plan.cluster.to), probe_workers="none")
        except AccessError as error:
            return error.message
    return "\n".join(map(str, checked.check_results))


async def output_afterwards(cluster: KubernetesCluster) -> str:
    try:
        await read_unmanaged_add_ons(cluster)
    except ApiError as error:
        return error.message
    pool = {"metadata": {"name": "pool", "namespace": "kube-system", "uid": "1"}, "spec": {}}
    told = [await rollout_trouble(cluster, Group(api=CLUSTER["apiVersion"], kind="MachineDeployment", raw=pool))]
    world = World(nodes=None, cluster=cluster, clock=RealClock(), state=None, hooks=None)
    health = HealthReader(world=world, short_run_id="01234567", control_planes=(), notify=told.append)
    await health.cluster()
    await health.owners([Workload(kind, "default/a") for kind in OWNER_RESOURCES])
    return "\n".join(told)


@pytest.fixture(scope="module")
def ask(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ask]:
    """Asks a question as this user, or as the administrator."""
    wanted = [*objects(), *_grants(ALL, list(GRANTED.values()))]
    for missing in GRANTED:
        wanted += _grants(_without(missing), [granted for name, granted in GRANTED.items() if name != missing])

    async def create_objects(cluster: KubernetesCluster) -> None:
        for path, obj in (*machine_apis(), *wanted):
            await cluster.create(path, obj)

    with api_server(tmp_path_factory.mktemp("api")) as access:

        def ask(user: str, question: Question) -> Any:
            return asked(replace(access("admin"), as_user=user, connections=4), question)

        ask("", create_objects)
        settled(partial(ask, "", lambda cluster: cluster.create(CLUSTERS, CLUSTER)), 60)
        for question in (output_before_changes, output_afterwards):
            settled(partial(_assert_nothing_forbidden, ask, question), 60)
        yield ask


def _assert_nothing_forbidden(ask: Ask, question: Question) -> None:
    output = ask(ALL, question)
    assert not re.search(r"lack the permission|cannot \w+ resource|forbidden", output), output


def test_no_dangerous_right_is_granted(ask: Ask) -> None:
    async def allowed(cluster: KubernetesCluster) -> list[str]:
        answers = [await cluster.dry_run_create(REVIEWS, access_review(right)) for right in DANGEROUS]
        return [str(right) for right, answer in zip(DANGEROUS, answers, strict=True) if answer["status"]["allowed"]]

    assert ask(ALL, allowed) == []
    assert len(ask("", allowed)) == len(DANGEROUS)


@pytest.mark.parametrize("missing", [name for name in GRANTED if name not in COMMON | OF_A_RUN])
def test_each_missing_right_is_reported(ask: Ask, missing: str) -> None:
    output = ask(_without(missing), output_afterwards if missing in LATER else output_before_changes)
    assert GRANTED[missing].named.search(output), output
