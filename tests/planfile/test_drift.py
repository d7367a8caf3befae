"""Drift of single facts, and which drift a run's progress explains. No engine runs here."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.model.plan.inventory import ReplacedObjects
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.drift.detect import Drifts, drift_of
from kubectl_upgrade.planfile.drift.expected import Progress
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.stages.targets import stage_targets
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden

Edit = Callable[[Facts], Facts]

PLANS = Path(__file__).parents[2] / "plans"
OLDER, OLD, TO = map(Version.parse, ("v1.34.3", "v1.34.4", "v1.35.4"))
PROXY = "controlPlanes.versions.kubeProxy"
HOP = "v1.35.4"
FIRST = f"{HOP}/first-control-plane/cp1"
OTHERS = f"{HOP}/other-control-planes/cp2"
KUBELETS = f"{HOP}/control-plane-kubelets"


@pytest.fixture(scope="module")
def planned() -> tuple[Plan, Facts]:
    return _planned(Options())


@pytest.fixture(scope="module")
def planned_by_kubeadm() -> tuple[Plan, Facts]:
    """kubeadm replaces one static pod after the other, and the kubelets follow."""
    return _planned(Options(one_restart=False))


def _planned(options: Options) -> tuple[Plan, Facts]:
    checked = loop.run(check_upgrade(simulated_world(sample()), RequestedVersion(TO), options))
    return plan_upgrade(checked), checked.facts


def node(name: str, **changes: Any) -> Edit:
    """Change the Node object."""
    return lambda facts: replace(
        facts, nodes=tuple(replace(one, **changes) if one.name == name else one for one in facts.nodes)
    )


def without_node(name: str) -> Edit:
    return lambda facts: replace(facts, nodes=tuple(one for one in facts.nodes if one.name != name))


def config(**changes: Any) -> Edit:
    return lambda facts: replace(facts, kubeadm_config=replace(facts.kubeadm_config, **changes))


def host(name: str, part: str, **changes: Any) -> Edit:
    """Change what the machine reports; without changes, it reports nothing."""

    def edit(facts: Facts) -> Facts:
        old = facts.hosts[name]
        assert isinstance(old, HostFacts)
        new = replace(getattr(old, part), **changes) if changes else Unknown("ssh: lost")
        return replace(facts, hosts={**facts.hosts, name: replace(old, **{part: new})})

    return edit


def hashes(name: str, component: str, value: str = "sha256:e") -> Edit:
    def edit(facts: Facts) -> Facts:
        old = facts.hosts[name]
        assert isinstance(old, HostFacts)
        files: Any = old.manifests
        return host(name, "manifests", hashes={**files.hashes, component: value})(facts)

    return edit


def image(name: str, component: str, tag: str) -> Edit:
    """Change the image of the static pod's mirror pod; without a tag, remove the pod."""

    def edit(facts: Facts) -> Facts:
        kept = tuple(
            replace(pod, image=f"{pod.image.rpartition(':')[0]}:{tag}")
            if (pod.node, pod.component) == (name, component)
            else pod
            for pod in facts.static_pods
            if tag or (pod.node, pod.component) != (name, component)
        )
        return replace(facts, static_pods=kept)

    return edit


REFUSED: dict[str, tuple[Edit, str]] = {
    "another cluster": (lambda facts: replace(facts, uid="x"), "cluster.uid: was UID, is x"),
    "another CA": (lambda facts: replace(facts, ca_hash="x"), "cluster.caHash: was CA, is x"),
    "endpoint": (config(control_plane_endpoint="x:1"), "CONFIG.controlPlaneEndpoint: was 192.0.2.1:6443, is x:1"),
    "etcd": (config(etcd="external"), "CONFIG.etcd: was stacked, is external"),
    "etcd's tag": (config(etcd_image_tag="3.6.6-0"), "CONFIG.etcdImageTag: was none, is 3.6.6-0"),
    "version": (config(kubernetes_version=TO), "cluster.from: was v1.34.4, is v1.35.4"),
    "kube-proxy": (lambda facts: replace(facts, kube_proxy=TO), "PROXY: was v1.34.4, is v1.35.4"),
    "kube-proxy unknown": (
        lambda facts: replace(facts, kube_proxy=Unknown("x")), "PROXY: was v1.34.4, is nothing"
    ),
    "gone": (without_node("cp2"), "controlPlanes[cp2]: was in the cluster, is gone"),
    "uid": (node("cp2", uid="x"), "@uid: was UID2, is x"),
    "address": (node("cp2", internal_ip="10.9.9.9"), "@address: was 192.0.2.12, is 10.9.9.9"),
    "cordoned": (node("cp2", cordoned=True), "@cordoned: was no, is yes"),
    "kubelet": (node("cp2", kubelet=TO), "@versions.kubelet: was v1.34.4, is v1.35.4"),
    "an older kubelet": (node("cp2", kubelet=OLDER), "@versions.kubelet: was v1.34.4, is v1.34.3"),
    "apiserver": (image("cp2", "kube-apiserver", HOP), "@versions.apiserver: was v1.34.4, is v1.35.4"),
    "controller manager": (
        image("cp2", "kube-controller-manager", HOP), "@versions.controllerManager: was v1.34.4, is v1.35.4"
    ),
    "scheduler": (image("cp2", "kube-scheduler", HOP), "@versions.scheduler: was v1.34.4, is v1.35.4"),
    "no apiserver": (image("cp2", "kube-apiserver", ""), "@versions.apiserver: was v1.34.4, is nothing"),
    "host key": (host("cp2", "host", host_key="SHA256:x"), "@hostKey: was KEY2, is SHA256:x"),
    "patches": (host("cp2", "kubeadm", patches="standard"), "@patches: was none, is standard"),
    "repository": (host("cp2", "packages", repository="v1.35"), "@repository: was v1.34, is v1.35"),
    "holds": (host("cp2", "packages", held=("kubeadm",)), "@held: was [kubeadm, kubectl, kubelet], is [kubeadm]"),
    "member": (host("cp2", "etcd", member="x"), "@etcdMember: was MEMBER2, is x"),
    "etcd's version": (host("cp2", "etcd", version="3.6.9"), "@versions.etcd: was 3.6.5, is 3.6.9"),
    "manifest of etcd": (hashes("cp2", "etcd"), "@manifests.etcd: was HASH, is sha256:e"),
    "manifest": (hashes("cp2", "kube-controller-manager"), "@manifests.kubeControllerManager: was HASH, is sha256:e"),
    "manifest's patches": (hashes("cp2", "patches"), "@manifests.patches: was nothing, is sha256:e"),
}  # fmt: skip


@pytest.mark.parametrize("name", REFUSED)
def test_each_change_is_reported_as_one_drift(planned: tuple[Plan, Facts], name: str) -> None:
    plan, facts = planned
    edit, expected = REFUSED[name]
    cp2 = plan.control_planes[1]
    words = {
        "UID2": cp2.uid,
        "KEY2": cp2.host_key,
        "MEMBER2": cp2.etcd_member,
        "UID": plan.cluster.uid,
        "CA": plan.cluster.ca_hash,
    }
    words["HASH"] = str(cp2.manifests.etcd if "etcd" in expected else cp2.manifests.kube_controller_manager)
    for word, where in (("@", "controlPlanes[cp2]."), ("PROXY", PROXY), ("CONFIG", "clusterConfiguration")):
        expected = expected.replace(word, where, 1) if expected.startswith(word) else expected
    for word, value in words.items():
        expected = expected.replace(f"was {word},", f"was {value},")
    assert list(map(str, drift_of(plan, edit(facts)).refused)) == [expected]


def test_an_unchanged_cluster_has_no_drift(planned: tuple[Plan, Facts]) -> None:
    plan, facts = planned
    assert drift_of(plan, facts) == Drifts(refused=(), unknown=(), skipped=(), new=())


def test_a_control_plane_that_joined_is_drift(planned: tuple[Plan, Facts]) -> None:
    plan, facts = planned
    joined = replace(facts, nodes=(*facts.nodes, replace(facts.control_planes[0], name="cp9", uid="9")))
    golden.check(list(map(str, drift_of(plan, joined).refused)), "cp9", "controlPlanes")


WORKERS: dict[str, tuple[Edit, str]] = {
    "left the cluster": (without_node("w1"), "has left the cluster"),
    "replaced": (node("w1", uid="x"), "was replaced since the plan was made"),
    "Windows": (node("w1", labels={"kubernetes.io/os": "windows"}), "runs Windows"),
    "adopted by a Machine": (
        lambda facts: replace(facts, machines=replace(facts.machines, owners={"w1": None})),
        "belongs to a Machine, whose controller replaces it",
    ),
    "moved": (node("w1", internal_ip="10.9.9.9"), "changed its address from 192.0.2.101 to 10.9.9.9"),
    "without an address": (node("w1", internal_ip=""), "changed its address from 192.0.2.101 to no address"),
    "above the target": (
        node("w1", kubelet=Version.parse("v1.35.5")),
        "is now at v1.35.5, which is newer than the target version",
    ),
    "already upgraded": (node("w1", kubelet=TO), "is at v1.35.4 now, and was at v1.34.4 in the plan"),
}


@pytest.mark.parametrize("name", WORKERS)
def test_a_changed_worker_is_skipped_by_name(planned: tuple[Plan, Facts], name: str) -> None:
    plan, facts = planned
    edit, reason = WORKERS[name]
    drifts = drift_of(plan, edit(facts))
    assert drifts.refused == ()
    assert [(skipped.name, skipped.why) for skipped in drifts.skipped] == [("w1", reason)]
    begun = drift_of(plan, edit(facts), Progress(changed=frozenset({"w1"})))
    assert [skipped.name for skipped in begun.skipped] == ([] if name == "already upgraded" else ["w1"])


def test_workers_that_joined_are_listed_in_order(planned: tuple[Plan, Facts]) -> None:
    plan, facts = planned
    worker = next(one for one in facts.nodes if one.name == "w1")
    joined = tuple(replace(worker, name=name, uid=name) for name in ("w9", "w8"))
    assert drift_of(plan, replace(facts, nodes=(*facts.nodes, *joined))).new == ("w8", "w9")


@pytest.mark.parametrize("part", ["host", "packages", "kubeadm", "manifests"])
def test_unknown_facts_are_reported(planned: tuple[Plan, Facts], part: str) -> None:
    plan, facts = planned
    silent = host("cp2", part)(facts)
    assert drift_of(plan, silent).unknown == (f"cp2: {part}: ssh: lost",)
    begun = drift_of(plan, silent, Progress(changed=frozenset({"cp2"})))
    assert begun.unknown == (() if part == "manifests" else (f"cp2: {part}: ssh: lost",))


def test_a_silent_node_is_unknown_and_a_missing_node_is_drift(planned: tuple[Plan, Facts]) -> None:
    plan, facts = planned
    silent = replace(facts, hosts={**facts.hosts, "cp2": Unknown("ssh: no route")})
    golden.check(drift_of(plan, silent).unknown, "cp2")
    unasked = replace(facts, hosts={name: found for name, found in facts.hosts.items() if name != "cp2"})
    assert drift_of(plan, unasked).unknown == ("cp2: not probed",)
    assert drift_of(plan, without_node("cp2")(silent)).unknown == ()


# how far the run has come on cp2
STARTED = Progress(changed=frozenset({"cp1", "cp2"}), steps_done=frozenset({f"{FIRST}/kubeadm-apply"}))
INSTALLED = replace(STARTED, steps_done=STARTED.steps_done | {f"{OTHERS}/install-kubeadm"})
KUBEADM = replace(INSTALLED, steps_done=INSTALLED.steps_done | {f"{OTHERS}/kubeadm-node"})
SETTLED = replace(KUBEADM, targets_done=frozenset({OTHERS}))
ON_DISK = replace(
    SETTLED, steps_done=SETTLED.steps_done | {f"{KUBELETS}/cp2/drain-node", f"{KUBELETS}/cp2/install-kubelet"}
)
DONE = replace(
    ON_DISK,
    steps_done=ON_DISK.steps_done | {f"{KUBELETS}/cp2/restart-kubelet"},
    targets_done=SETTLED.targets_done | {f"{KUBELETS}/cp2"},
)  # fmt: skip
SWITCHED = host("cp2", "packages", repository="v1.35")
NEW = image("cp2", "kube-apiserver", HOP)
HELD = host("cp2", "packages", repository="v1.35", held=("kubelet",))


def _both(*edits: Edit) -> Edit:
    def edit(facts: Facts) -> Facts:
        for one in edits:
            facts = one(facts)
        return facts

    return edit


DURING_CP2: dict[str, tuple[Progress, Edit, set[str]]] = {
    "the repository may have changed before it is installed": (STARTED, SWITCHED, set()),
    "the repository may be the old one before it is installed": (STARTED, lambda facts: facts, set()),
    "a third repository is drift": (STARTED, host("cp2", "packages", repository="v1.36"), {"repository"}),
    "the old repository is drift after kubeadm was installed": (INSTALLED, lambda facts: facts, {"repository"}),
    "the new repository is right after kubeadm was installed": (INSTALLED, SWITCHED, set()),
    "holds may be missing while packages are installed": (STARTED, HELD, set()),
    "missing holds are drift after packages were installed": (INSTALLED, HELD, {"held"}),
    "an API server may be new while kubeadm runs": (INSTALLED, _both(SWITCHED, NEW), set()),
    "an API server may be missing while kubeadm runs": (
        INSTALLED,
        _both(SWITCHED, image("cp2", "kube-apiserver", "")),
        set(),
    ),
    "an API server may have a version in between while kubeadm runs": (
        INSTALLED,
        _both(SWITCHED, image("cp2", "kube-apiserver", "v1.35.0")),
        set(),
    ),
    "an API server above the target is drift": (
        INSTALLED,
        _both(SWITCHED, image("cp2", "kube-apiserver", "v1.35.5")),
        {"versions.apiserver"},
    ),
    "manifests may change while kubeadm runs": (INSTALLED, _both(SWITCHED, hashes("cp2", "etcd")), set()),
    "etcd's version may change while kubeadm runs": (
        INSTALLED,
        _both(SWITCHED, host("cp2", "etcd", version="3.6.9")),
        set(),
    ),
    "another etcd member is drift": (INSTALLED, _both(SWITCHED, host("cp2", "etcd", member="x")), {"etcdMember"}),
    "a changed manifest is drift before kubeadm runs": (STARTED, hashes("cp2", "etcd"), {"manifests.etcd"}),
    "mirror pods may be old right after kubeadm": (KUBEADM, SWITCHED, set()),
    "old mirror pods are drift after the waits": (
        SETTLED,
        SWITCHED,
        {"versions.apiserver", "versions.controllerManager", "versions.scheduler"},
    ),
    "the old kubelet may still run after the new one was installed": (
        ON_DISK,
        _both(SWITCHED, NEW),
        {"versions.controllerManager", "versions.scheduler"},
    ),
    "the new kubelet may run already after it was installed": (
        ON_DISK,
        _both(SWITCHED, node("cp2", kubelet=TO)),
        {"versions.apiserver", "versions.controllerManager", "versions.scheduler"},
    ),
    "the old kubelet is drift after its restart": (
        DONE,
        SWITCHED,
        {"versions.apiserver", "versions.controllerManager", "versions.scheduler", "versions.kubelet"},
    ),
}

# the same where the control plane and its kubelet are replaced in one restart
REPLACED = replace(INSTALLED, steps_done=INSTALLED.steps_done | {f"{OTHERS}/replace-control-plane"})
COMPLETE = replace(REPLACED, steps_done=REPLACED.steps_done | {f"{OTHERS}/kubeadm-node"})
FREE = replace(COMPLETE, targets_done=frozenset({OTHERS}))
OLD_PROGRAMS = {"versions.apiserver", "versions.controllerManager", "versions.scheduler", "versions.kubelet"}

DURING_REPLACEMENT: dict[str, tuple[Progress, Edit, set[str]]] = {
    "a changed manifest is drift before the replacement": (STARTED, hashes("cp2", "etcd"), {"manifests.etcd"}),
    "a new kubelet is drift before the replacement": (STARTED, node("cp2", kubelet=TO), {"versions.kubelet"}),
    "all programs may be old during the replacement": (INSTALLED, SWITCHED, set()),
    "API server, kubelet, manifests and holds may be new during the replacement": (
        INSTALLED,
        _both(HELD, NEW, node("cp2", kubelet=TO), hashes("cp2", "etcd"), host("cp2", "etcd", version="3.6.9")),
        set(),
    ),
    "a kubelet above the target is drift": (
        INSTALLED,
        _both(SWITCHED, node("cp2", kubelet=Version.parse("v1.35.5"))),
        {"versions.kubelet"},
    ),
    "another etcd member is drift": (INSTALLED, _both(SWITCHED, host("cp2", "etcd", member="x")), {"etcdMember"}),
    "the API may show old programs right after the replacement": (REPLACED, SWITCHED, set()),
    "missing holds are drift after kubeadm": (COMPLETE, HELD, {"held"}),
    "old programs are drift after the waits": (FREE, SWITCHED, OLD_PROGRAMS),
}


@pytest.mark.parametrize("name", DURING_CP2)
def test_finished_steps_have_had_their_effect_and_the_next_one_may_have(
    planned_by_kubeadm: tuple[Plan, Facts], name: str
) -> None:
    _assert_drift_of_cp2(planned_by_kubeadm, *DURING_CP2[name])


@pytest.mark.parametrize("name", DURING_REPLACEMENT)
def test_a_replaced_control_plane_may_be_old_or_new_until_it_is_free(planned: tuple[Plan, Facts], name: str) -> None:
    _assert_drift_of_cp2(planned, *DURING_REPLACEMENT[name])


def _assert_drift_of_cp2(planned: tuple[Plan, Facts], progress: Progress, edit: Edit, expected: set[str]) -> None:
    plan, facts = planned
    # without cp1, which kubeadm has finished
    alone = replace(plan, control_planes=plan.control_planes[1:2])
    three = replace(edit(facts), nodes=tuple(one for one in edit(facts).nodes if one.name not in {"cp1", "cp3"}))
    before = {str(one) for one in stage_targets(alone) if one.stage.is_non_disruptive}
    refused = drift_of(alone, three, replace(progress, targets_done=progress.targets_done | before)).refused
    assert {drift.field.removeprefix("controlPlanes[cp2].") for drift in refused} - {"cluster.from"} == expected


@pytest.mark.parametrize(("way", "progress"), [("planned", COMPLETE), ("planned_by_kubeadm", KUBEADM)])
def test_manifests_are_compared_with_what_kubeadm_wrote(
    request: pytest.FixtureRequest, way: str, progress: Progress
) -> None:
    plan, facts = request.getfixturevalue(way)
    kept = host("cp2", "run", manifests={"etcd": "sha256:new"})
    refused = drift_of(plan, _both(SWITCHED, kept)(facts), progress).refused
    assert [drift.field for drift in refused if "[cp2]" in drift.field] == ["controlPlanes[cp2].manifests.etcd"]
    there = _both(SWITCHED, kept, hashes("cp2", "etcd", "sha256:new"), host("cp2", "etcd", version="3.6.9"))
    assert not [drift for drift in drift_of(plan, there(facts), progress).refused if "[cp2]" in drift.field]


@pytest.mark.parametrize(("done", "version", "accepted"), [
    ((), OLD, True), ((), TO, True), ((f"{FIRST}/kubeadm-apply",), OLD, False), ((f"{FIRST}/kubeadm-apply",), TO, True),
    ((), Version.parse("v1.35.3"), False),
])  # fmt: skip
def test_the_clusters_version_moves_with_kubeadm_apply(
    planned: tuple[Plan, Facts], done: tuple[str, ...], version: Version, *, accepted: bool
) -> None:
    plan, facts = planned
    progress = Progress(changed=frozenset({"cp1"}), steps_done=frozenset(done))
    fields = {drift.field for drift in drift_of(plan, config(kubernetes_version=version)(facts), progress).refused}
    assert ("cluster.from" not in fields) == accepted


def test_a_started_hop_may_have_changed_the_clusters_version(planned: tuple[Plan, Facts]) -> None:
    plan, facts = planned
    moved = config(kubernetes_version=TO)(facts)
    entry = plan.control_planes[0]
    for apiservers, accepted in (((TO, OLD, OLD), True), ((TO, TO, TO), True), ((OLD, OLD, OLD), False)):
        entries = tuple(
            replace(entry, name=one.name, versions=replace(one.versions, apiserver=version))
            for one, version in zip(plan.control_planes, apiservers, strict=True)
        )
        fields = {drift.field for drift in drift_of(replace(plan, control_planes=entries), moved).refused}
        assert ("cluster.from" not in fields) == accepted, apiservers


@pytest.mark.parametrize(
    ("begun", "found", "accepted"),
    [((), TO, False), (("cp1",), TO, True), (("cp1",), OLD, True), (("cp1",), Version.parse("v1.35.5"), False)],
)
def test_kube_proxy_may_change_during_a_run(
    planned: tuple[Plan, Facts], begun: tuple[str, ...], found: Version, *, accepted: bool
) -> None:
    plan, facts = planned
    progress = Progress(changed=frozenset(begun))
    fields = {drift.field for drift in drift_of(plan, replace(facts, kube_proxy=found), progress).refused}
    assert ("controlPlanes.versions.kubeProxy" not in fields) == accepted


def test_a_cordon_of_our_own_is_no_drift(planned: tuple[Plan, Facts]) -> None:
    plan, facts = planned
    ours = node("cp2", cordoned=True, annotations={CORDON_ANNOTATION: "0badcafe"})(facts)
    assert drift_of(plan, ours, Progress(short_run_id="0badcafe")).refused == ()
    assert len(drift_of(plan, ours, Progress(short_run_id="deadbeef")).refused) == 1
    assert len(drift_of(plan, ours).refused) == 1


def _example(name):
    return load_checked((PLANS / name).read_bytes(), name)


def _configuration_drift(plan, facts, progress=None):
    """The drifted fields of kubeadm's objects. The facts are from another cluster than the example plans."""
    fields = [drift.field for drift in drift_of(plan, facts, progress).refused]
    return [field for field in fields if not field.startswith(("cluster.", "controlPlanes"))]


def test_a_configuration_that_was_edited_after_its_review_is_drift(planned):
    plan, facts = _example("new-settings.yaml"), planned[1]
    live = ReplacedObjects(kubeadm_config=plan.reviewed_configuration.kubeadm_config, kubelet_config="sha256:e")
    assert _configuration_drift(plan, replace(facts, replaced_objects=live)) == ["reviewedConfiguration.kubeletConfig"]


RESTORING = Progress(changed=frozenset({"cp1"}))
RESTORED = replace(RESTORING, steps_done=frozenset({"v1.36.3/configuration/cp1/restore-objects"}))


@pytest.mark.parametrize(
    ("progress", "expected"),
    [
        pytest.param(Progress(), ["replacedObjects.coredns"], id="before"),
        pytest.param(RESTORING, [], id="during"),
        pytest.param(RESTORED, ["clusterConfiguration.imageRepository"], id="after"),
    ],
)
def test_a_rollback_expects_the_reviewed_objects_until_it_restores_them(planned, progress, expected):
    plan, facts = _example("rollback.yaml"), config(image_repository="registry.example.com")(planned[1])
    facts = replace(facts, replaced_objects=replace(plan.replaced_objects, coredns="sha256:e"))
    assert _configuration_drift(plan, facts, progress) == expected


def test_a_missing_machine_deployment_is_skipped_unless_its_rollout_has_started(planned):
    progress = Progress(changed=frozenset({"kube-system:prod-pool1"}))
    skipped = drift_of(_example("machine-deployments.yaml"), planned[1], progress).skipped
    deployments = {one.name: one.why for one in skipped if ":" in one.name}
    assert deployments == {"kube-system:prod-pool2": "has left the cluster"}
