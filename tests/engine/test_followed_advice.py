"""Each test gets a finding for a simulated cluster, does what the finding advises, and then upgrades the cluster."""

import re
from dataclasses import replace

import pytest

from kubectl_upgrade.facts.add_ons import read_unmanaged_add_ons
from kubectl_upgrade.model.errors import PreflightError, StoppedError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS, DAEMON_SETS
from kubectl_upgrade.simulation.resources.objects import KUBE_SYSTEM
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, when_stage_begins
from tests.support.renewal import with_kubelet_setting
from tests.support.sample_facts import waivers

PLAIN = Options(availability_probe=False)
GATE = "ExtendWebSocketsToKubelet"


def findings(plan, check, result="blocker"):
    return [f"{one.message} -> {one.fix}" for one in plan.preflight if (one.check, one.result) == (check, result)]


async def upgrade(operator, to, options=PLAIN):
    plan = await operator.plan(to, options)
    assert not [one for one in plan.preflight if one.result == "blocker"]
    await operator.apply(plan)
    assert_upgraded(operator.model, str(plan.cluster.to))
    return plan


def use_runtime(model, runtime):
    for node in model.nodes.values():
        node.runtime = runtime


def with_docker(version):
    model = sample(1, 1, version)
    use_runtime(model, "docker://29.1.3")
    return model


@pytest.mark.slow
@pytest.mark.parametrize(("to", "packages"), [("v1.35", ["kubeadm"]), ("v1.36", ["kubeadm", "kubelet"])])
async def test_packages_that_are_two_minors_ahead_of_the_cluster(to, packages):
    operator = Operator(sample(1, 1, "v1.34.4"))
    node = operator.model.nodes["cp1"]
    node.packages |= dict.fromkeys(packages, Version.parse("v1.36.3"))
    node.repository = "v1.36"
    (advice,) = findings(await operator.plan(to), "manifests-as-rendered")
    golden.check(advice, "v1.36.3")
    node.packages["kubeadm"] = Version.parse(re.search(r"install kubeadm (\S+)", advice)[1])
    node.repository = re.search(r"the (\S+) repository", advice)[1]
    await upgrade(operator, to)


async def test_a_named_patch_has_a_successor():
    operator = Operator(sample(1, 1, "v1.34.4"))
    plan = await operator.plan("v1.36.1", replace(PLAIN, via=(Version.parse("v1.35.2"),)))
    advice = "\n".join(findings(plan, "packages-offered", "warn"))
    golden.check(advice, "v1.35.2", "v1.36.1")
    via, to = (re.search(rf"{flag} (\S+)", advice)[1] for flag in ("--via", "--to"))
    plan = await operator.plan(to, replace(PLAIN, via=(Version.parse(via),)))
    assert not findings(plan, "packages-offered", "warn")


@pytest.mark.repeated
@pytest.mark.parametrize(("to", "lagging"), [("v1.35", "cp2"), ("v1.36", "cp2"), ("v1.35.3", "w1")])
async def test_a_patch_that_some_node_lacks_is_not_advised(to, lagging):
    model = sample(3, 1, "v1.34.4")
    model.nodes[lagging].lacks |= {"1.35.4"}
    assert not findings(await Operator(model).plan(to), "packages-offered", "warn")


@pytest.mark.repeated
@pytest.mark.parametrize("field", ["repository", "dns_repository"])
async def test_the_registry_of_an_installer_lacks_the_release(field):
    model = sample(1, 1, "v1.34.4")
    setattr(model.configuration, field, "mirror.example/installer")
    model.missing_images.add("mirror.example/installer")
    model.publish_configuration()
    (advice,) = findings(await Operator(model).plan(), "images-offered")
    golden.check(advice, "imageRepository")
    named, registry = re.search(r"set (\S+) to .* such as (\S+):", advice).groups()
    setattr(
        model.configuration, {"imageRepository": "repository", "dns.imageRepository": "dns_repository"}[named], registry
    )
    model.publish_configuration()
    await upgrade(Operator(model), "v1.35.4")


@pytest.mark.slow
@pytest.mark.parametrize("way", ["copy", "repository"])
async def test_a_mirror_lacks_the_patch_of_etcd(way):
    model = sample(3, 0, "v1.33.4")
    model.configuration.repository = "mirror.example/own"
    model.missing_images = {f"mirror.example/own/etcd:{tag}" for tag in ("3.5.26-0", "3.5.32-0")}
    model.publish_configuration()
    advice = findings(await Operator(model).plan("v1.34"), "etcd-minimum")[0]
    golden.check(advice, "mirror.example/own/etcd")
    if way == "copy":
        model.missing_images.remove(re.search(r"copy \S+ to (\S+),", advice)[1])
    else:
        model.configuration.etcd_repository = re.search(r"etcd.local.imageRepository to (\S+)", advice)[1]
        model.publish_configuration()
    await upgrade(Operator(model), "v1.34")


@pytest.mark.slow
async def test_cri_dockerd_is_kept_with_the_gate_until_that_is_locked():
    model = with_docker("v1.35.4")
    operator = Operator(model)
    blocked = await operator.plan("v1.36")
    golden.check(findings(blocked, "container-runtime"), GATE, "--reconfigure")
    with pytest.raises(PreflightError):
        await operator.apply(blocked)
    await upgrade(operator, "v1.36", replace(PLAIN, waivers=waivers("container-runtime")))
    assert not model.configuration.extra_args

    model.configuration.extra_args["kube-apiserver"] = {"feature-gates": f"{GATE}=false"}
    model.publish_configuration()
    await operator.apply(await operator.plan("", replace(PLAIN, same_version=True, reconfigure=True)))
    await upgrade(operator, "v1.37")

    blocked = await operator.plan("v1.38.0")
    golden.check([*findings(blocked, "container-runtime"), *findings(blocked, "removed-feature-gates")], "cri-dockerd")
    use_runtime(model, "containerd://2.3.0")
    model.configuration.extra_args.clear()
    model.publish_configuration()
    await operator.apply(await operator.plan("", replace(PLAIN, same_version=True, reconfigure=True)))
    await upgrade(operator, "v1.38.0")


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("version", "to", "blocks"),
    [("v1.35.4", "v1.36", True), ("v1.34.4", "v1.35", False), ("v1.36.3", "v1.37", False), ("v1.36.3", "v1.36", False)],
)
async def test_cri_dockerd_blocks_only_an_upgrade_that_breaks_it(version, to, blocks):
    assert bool(findings(await Operator(with_docker(version)).plan(to), "container-runtime")) == blocks


@pytest.mark.slow
async def test_cri_dockerd_does_not_stop_a_run_that_is_under_way():
    """A partial upgrade would be worse than the broken `kubectl exec`."""
    operator = Operator(sample(3, 1, "v1.34.4"))
    plan = await operator.plan("v1.36")
    when_stage_begins(operator, "other-control-planes", lambda: operator.stop.ask("stopped"))
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    use_runtime(operator.model, "docker://29.1.3")
    await operator.apply(plan)
    assert_upgraded(operator.model, str(plan.cluster.to))


async def test_a_new_default_activates_memory_throttling():
    model = with_kubelet_setting("memoryThrottlingFactor: 0.8", "v1.36.8")
    golden.check(findings(await Operator(model).plan("v1.37"), "upgrade-notes", "warn"), "memoryThrottlingFactor")
    data = model.store.find(CONFIG_MAPS, "kubelet-config", KUBE_SYSTEM)["data"]
    data["kubelet"] = data["kubelet"].replace("memoryThrottlingFactor: 0.8\n", "")
    assert not findings(await Operator(model).plan("v1.37"), "upgrade-notes", "warn")


@pytest.mark.slow
@pytest.mark.parametrize("value", ["true", "false"])
async def test_memory_throttling_does_not_change_if_its_gate_is_set(value):
    model = with_kubelet_setting(f"memoryThrottlingFactor: 0.8\nfeatureGates: {{MemoryQoS: {value}}}", "v1.36.8")
    assert not findings(await Operator(model).plan("v1.37"), "upgrade-notes", "warn")


async def test_an_old_calico_comes_from_a_mirror_with_one_namespace():
    operator = Operator(sample(1, 1, "v1.35.4"))
    (container,) = operator.model.store.find(DAEMON_SETS, "calico-node", KUBE_SYSTEM)["spec"]["template"]["spec"][
        "containers"
    ]
    container["image"] = "mirror.example/installer/node:v3.27.4"
    assert (await read_unmanaged_add_ons(operator.world().cluster)).network
    (advice,) = findings(await operator.plan("v1.36"), "add-ons", "warn")
    release = re.search(r"upgrade it to (\S+)", advice)[1]
    container["image"] = f"mirror.example/installer/node:v{release}.0"
    assert not findings(await operator.plan("v1.36"), "add-ons", "warn")
