"""Plans and runs with a downloads directory, on a simulated cluster."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.preflight.examine import examine
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PlanError, PreflightError, StepError, StoppedError, UsageError
from kubectl_upgrade.model.facts import StaticPod
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.inventory import control_plane_entry
from kubectl_upgrade.planner.options import Maintenance, Selection
from kubectl_upgrade.review.downloads import Downloads
from kubectl_upgrade.review.first_screen import review
from kubectl_upgrade.rules import images_with
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS
from kubectl_upgrade.world.downloads_directory import DownloadsDirectory
from tests.support.apps import App
from tests.support.downloads import write_directory
from tests.support.drains import options, small
from tests.support.operator import Operator, assert_upgraded, leftovers, when_step_ends
from tests.support.output import lines_with
from tests.support.rollback import OPTIONS, rollback_plan
from tests.support.sample_facts import sample_facts, waivers

KUBEADM = "deb/v1.35/amd64/kubeadm_1.35.4-1.1.deb"


def files_of(architecture):
    files = {}
    for version in map(Version.parse, ("v1.34.4", "v1.35.4")):
        files[f"deb/{version.line}/InRelease"] = {}
        for name in ("kubeadm", "kubelet", "kubectl"):
            package = {"name": name, "version": f"{version.bare}-1.1", "architecture": architecture}
            files[f"deb/{version.line}/{architecture}/{name}_{version.bare}-1.1.deb"] = package
        tags = {f"kube-{name}": str(version) for name in ("apiserver", "controller-manager", "scheduler", "proxy")}
        tags |= {name: getattr(images_with(version), name) for name in ("etcd", "coredns", "pause")}
        for name, tag in tags.items():
            files[f"image/{architecture}/{name}/{tag}.tar"] = {"version": tag, "architecture": architecture}
    return files


@pytest.fixture
def directory(tmp_path):
    return write_directory(tmp_path / "downloads", files_of("amd64") | files_of("arm64"))


def carrying(directory):
    return replace(small(workers=2), downloads=directory)


def findings(plan):
    return "\n".join(f"{one.result} {one.check} {one.node} {one.message}" for one in plan.preflight)


async def test_the_plan_pins_the_digest_and_asks_no_repository(directory):
    operator = carrying(directory)
    operator.model.withdrawn.add("all")
    operator.model.registry_up = False
    plan = await operator.plan("v1.35", options())
    text = write(plan)
    assert not lines_with(findings(plan), "blocker")
    assert (str(plan.cluster.to), plan.architectures) == ("v1.35.4", ("amd64",))
    assert str(directory) not in text
    assert load_checked(text.encode(), "p.yaml") == plan
    assert review(plan).summary["Downloads"] == (await DownloadsDirectory(directory).verify()).digest


@pytest.mark.slow
async def test_a_killed_upload_continues_and_reaches_workers_that_are_left_for_later(directory):
    operator = carrying(directory)
    plan = await operator.plan(options=options())
    await operator.plan_and_crash(Fault(kind="client-kill", call="nodes.upload", nth=3), plan)
    with pytest.raises(StoppedError):
        await replace(operator, limits=Limits(only=frozenset({"w1"}))).apply(plan)
    received = operator.model.nodes["w2"].uploads
    assert {KUBEADM, "deb/v1.34/amd64/kubelet_1.34.4-1.1.deb", "image/amd64/kube-proxy/v1.35.4.tar"} <= received
    assert not [path for path in received if "arm64" in path or "apiserver" in path or "kubeadm_1.34" in path]
    assert len([path for path in received if "/coredns/" in path]) == 2, "drains also move the previous CoreDNS"
    await replace(operator, downloads=None).apply(plan)
    assert_upgraded(operator.model)

    back = await rollback_plan(operator)
    assert load_checked(write(back).encode(), "back.yaml").downloads == plan.downloads
    await operator.apply(back)
    assert_upgraded(operator.model, "v1.34.4")
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_a_collected_image_is_uploaded_again_before_the_drain(directory):
    operator = carrying(directory)

    def collect():
        operator.model.registry_up = False
        operator.model.nodes["w2"].collected_images.add("registry.k8s.io/kube-proxy:v1.35.4")

    when_step_ends(operator, "w1", "unmark-node", collect)
    await operator.apply(await operator.plan(options=options()))
    assert not operator.model.nodes["w2"].collected_images


async def test_a_failed_download_is_retried_with_the_files_that_the_node_has_lost(directory):
    operator = replace(carrying(directory), limits=Limits(pause_after="prepare"))
    plan, node = await operator.plan(options=options()), operator.model.nodes["cp1"]
    operator.model.faults.add(Fault(kind="action-fails", node="cp1", action="apt-fetch-packages"))
    with pytest.raises(StepError):
        await operator.apply(plan)
    node.uploads.remove(KUBEADM)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    assert KUBEADM in node.uploads


def link_elsewhere(path):
    path.symlink_to(path.rename(path.parents[4] / "elsewhere"))


@pytest.mark.parametrize(
    ("damage", "word"),
    [
        (lambda path: path.unlink(), "missing"),
        (lambda path: path.write_text(KUBEADM[:-1]), "bytes"),
        (lambda path: path.write_text(KUBEADM[:-1] + "x"), "changed"),
        (link_elsewhere, "link"),
    ],
)
async def test_a_damaged_file_is_named_before_anything_runs(directory, damage, word):
    operator = carrying(directory)
    plan = await operator.plan(options=options())
    damage(directory / KUBEADM)
    with pytest.raises(PreflightError) as refused:
        await operator.apply(plan)
    assert lines_with(refused.value.message, KUBEADM, word)
    assert (operator.model.trace, await leftovers(operator.model)) == ([], [])


async def test_apply_needs_the_directory_of_the_plan(directory, tmp_path):
    operator = carrying(directory)
    plan = await operator.plan(options=options())
    with pytest.raises(UsageError, match=plan.downloads):
        await replace(operator, downloads=None).apply(plan)
    with pytest.raises(PlanError, match=plan.downloads):
        await replace(operator, downloads=write_directory(tmp_path / "other", files_of("amd64"))).apply(plan)
    with pytest.raises(PreflightError, match="invalid path"):
        await replace(operator, downloads=write_directory(tmp_path / "other", {"deb/../../secret": {}})).apply(plan)


async def test_a_worker_that_has_joined_makes_the_plan_stale(directory):
    operator = carrying(directory)
    plan = await operator.plan(options=options())
    (pool,) = plan.pools
    with pytest.raises(PlanError, match=r"kube-proxy.*w2"):
        await operator.apply(replace(plan, pools=(replace(pool, nodes=pool.nodes[:1]),)))


async def test_a_usb_stick_keeps_the_digest_and_only_warns(directory):
    operator = carrying(directory)
    before, index = await operator.plan(options=options()), directory / "index.json"
    index.write_text(index.read_text(), encoding="utf-8-sig", newline="\r\n")
    (directory / ".DS_Store").touch()
    (directory / "deb/v1.35/._InRelease").touch()
    for path in (directory, *directory.rglob("*")):
        path.chmod(0o777)
    after = await operator.plan(options=options())
    assert after.downloads == before.downloads
    assert [(one.result, one.check) for one in after.preflight if one not in before.preflight] == [
        ("warn", "downloads-directory")
    ]


async def test_files_of_another_architecture_block(tmp_path):
    found = findings(await carrying(write_directory(tmp_path, files_of("arm64"))).plan(options=options()))
    assert lines_with(found, "blocker packages-offered", "amd64")
    assert lines_with(found, "blocker downloads-directory", "amd64")


async def test_what_cannot_work_is_refused_by_plan(directory):
    operator = carrying(directory)
    plan = await operator.plan(options=replace(options(), selection=Selection(exclude=("w2",))))
    assert lines_with(findings(plan), "blocker downloads-directory", "w2")
    with pytest.raises(UsageError, match="--os-updates"):
        await operator.plan(options=replace(options(), maintenance=Maintenance(updates="all", reboot="never")))
    with pytest.raises(UsageError, match="--ssh-bundle"):
        await DownloadsDirectory(directory, restricted_sudo=True).verify()


async def test_images_that_need_a_registry_are_named(directory):
    operator = carrying(directory)
    for name, space, nodes, policy in (
        ("lonely", "shop", ["w1"], "IfNotPresent"),
        ("everywhere", "shop", ["w1", "w2"], "IfNotPresent"),
        ("eager", "shop", ["w1", "w2"], "Always"),
        ("component", "kube-system", ["w1"], "Always"),
    ):
        for pod in App(operator.model, name, *nodes, space=space).pods:
            pod["spec"] = {**pod["spec"], "containers": [{"name": name, "image": name, "imagePullPolicy": policy}]}
    pod["metadata"]["labels"]["k8s-app"] = "kube-dns"
    found = "\n".join(lines_with(findings(await operator.plan(options=options())), "images-without-registry"))
    assert lines_with(found, "warn", "lonely", "w2")
    assert lines_with(found, "warn", "eager", "Always")
    assert lines_with(found, "blocker", "component")
    assert "everywhere" not in found


async def test_prepare_and_apply_check_the_images_of_applications_again(directory):
    operator = carrying(directory)

    def run_on(name, node):
        for pod in App(operator.model, name, node, space="shop").pods:
            pod["spec"] = {**pod["spec"], "containers": [{"name": "main", "image": "lonely"}]}

    async def warnings():
        results = (await examine(operator.world(), plan)).check_results
        return [
            str(result) for result in results if (result.check, result.result) == ("images-without-registry", "warn")
        ]

    plan = await operator.plan(options=options())
    assert await warnings() == []
    run_on("first", "w1")
    assert lines_with(*await warnings(), "lonely", "w2")
    run_on("second", "w2")
    assert await warnings() == []


async def test_a_kubelet_config_that_refuses_uploaded_images_blocks_until_they_are_allowed(directory):
    operator = carrying(directory)
    config = operator.model.store.find(CONFIG_MAPS, "kubelet-config", "kube-system")
    config["data"]["kubelet"] += "imagePullCredentialsVerificationPolicy: NeverVerifyAllowlistedImages\n"
    operator.model.store.touch(config)
    assert lines_with(
        findings(await operator.plan(options=options())), "blocker images-without", "cp1", "kube-apiserver"
    )
    config["data"]["kubelet"] += "preloadedImagesVerificationAllowlist: [registry.k8s.io/*]\n"
    operator.model.store.touch(config)
    assert not lines_with(findings(await operator.plan(options=options())), "blocker")


@pytest.mark.slow
async def test_a_rollback_from_another_machine_asks_for_the_directory(directory):
    operator = carrying(directory)
    plan = await operator.plan(options=options())
    await operator.apply(plan)
    colleague = Operator(operator.model)
    with pytest.raises(UsageError) as refused:
        await rollback_plan(colleague)
    assert lines_with(refused.value.fix, "--downloads-dir", "--waive 'downloads-directory=")
    assert (await rollback_plan(replace(colleague, downloads=directory))).downloads == plan.downloads
    await colleague.apply(
        await rollback_plan(colleague, options=replace(OPTIONS, waivers=waivers("downloads-directory")))
    )
    assert_upgraded(operator.model, "v1.34.4")


async def test_a_plan_without_a_repository_points_to_download():
    operator = small()
    operator.model.withdrawn.add("all")
    checked = await check_upgrade(operator.world(), RequestedVersion.parse("v1.35.4"), options())
    assert lines_with("\n".join(map(str, checked.check_results)), "upgrade-cp download", "--downloads-dir")
    with pytest.raises(PreflightError) as refused:
        await operator.plan("v1.35", options())
    assert "upgrade-cp download" in refused.value.fix


async def test_the_etcd_image_for_a_rollback_is_the_one_that_runs():
    facts = sample_facts()
    version = facts.hosts["cp1"].etcd.version
    etcd = StaticPod(component="etcd", node="cp1", image=f"registry.k8s.io/etcd:{version}-2", ready=True)
    entry = control_plane_entry(replace(facts, static_pods=(*facts.static_pods, etcd)), facts.control_planes[0])
    downloads = Downloads()
    downloads.add_rollback(replace(await small().plan(options=options()), control_planes=(entry,)))
    assert {image.version for image in downloads.running_images} == {f"{version}-2"}
