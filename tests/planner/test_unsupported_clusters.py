"""A cluster that cannot be upgraded is told the real reason, however the target is requested."""

from dataclasses import replace

import pytest

from kubectl_upgrade.facts.kubeadm import kubelet_config
from kubectl_upgrade.model.cluster.machines import Machines, NodeOwner
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.host.packages import Offers, Packages
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_gathered, gather_for_upgrade, plan_upgrade
from kubectl_upgrade.planfile.read import load_unchecked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.choose_target import choose_target, offers_of
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.checks import findings_of, with_host
from tests.support.operator import Operator
from tests.support.sample_facts import sample_facts


def cluster_at(version, *offered):
    offers = Offers(versions=tuple(map(Version.parse, offered)))
    return with_host(sample_facts(version=version, control_planes=1), "cp1", offers=offers)


def choose(facts, to=""):
    return choose_target(facts, offers_of(facts), RequestedVersion.parse(to))


def refusal(facts, to=""):
    with pytest.raises(PreflightError) as caught:
        choose(facts, to)
    return caught.value.message, caught.value.fix


@pytest.mark.parametrize("version", ["v1.21.14", "v1.27.16"])
def test_an_old_cluster_gets_the_same_advice_once_for_every_target(version):
    facts = cluster_at(version, "v1.28.15")
    advice = refusal(facts)
    golden.check(list(advice), version, "v1.28", "kubeadm upgrade", "pkgs.k8s.io")
    assert refusal(facts, "v1.28") == refusal(facts, "v1.35") == advice
    for target in ("v1.28.15", "v1.29.15", "v1.35.4"):
        found = findings_of(facts, "known-minor", target) + findings_of(facts, "upgrade-path", target)
        assert [(one.message, one.fix) for one in found] == [advice]


def test_following_that_advice_leads_to_a_target():
    assert str(choose(cluster_at("v1.28.15", "v1.29.15")).target) == "v1.29.15"


def test_an_old_cluster_can_still_get_patches():
    assert str(choose(cluster_at("v1.27.3", "v1.27.16"), "latest-patch").target) == "v1.27.16"


async def test_a_cluster_from_before_kubelet_config_is_too_old():
    operator = Operator(sample(1, 0))
    operator.model.configuration.version = Version.parse("v1.21.14")
    operator.model.publish_configuration()
    api = operator.world().cluster
    await api.delete(kubelet_config.PATH, uid=(await api.get(kubelet_config.PATH))["metadata"]["uid"])
    with golden.raises(PreflightError, "v1.21.14", "v1.28"):
        await operator.plan("")


def test_cluster_api_is_named_although_the_nodes_do_not_respond():
    owner = NodeOwner(machine="fleet/cp-1", owner="KubeadmControlPlane/prod", here=False, deployment="")
    facts = replace(cluster_at("v1.36.3"), machines=Machines(owners={"cp1": owner}), hosts={"cp1": Unknown("no ssh")})
    golden.check(list(refusal(facts)), "managed-control-plane", "KubeadmControlPlane/prod")


def test_a_sysext_image_is_named_although_it_offers_no_versions():
    packages = Packages(family="sysext", repository="none", held=(), installed={})
    facts = with_host(cluster_at("v1.36.3"), "cp1", packages=packages, offers=Unknown("no package manager"))
    golden.check(list(refusal(facts)), "os-supported", "systemd-sysext", "/opt/bin")


async def planned_with(node, packages):
    world, requested = Operator(sample(1, 1)).world(), RequestedVersion.parse("v1.35.4")
    facts = await gather_for_upgrade(world, requested, Options(), "all")
    facts = with_host(facts, node, packages=replace(facts.hosts[node].packages, **packages))
    return plan_upgrade(await check_gathered(world, facts, requested, Options()))


@pytest.mark.parametrize(("node", "family"), [("cp1", "sysext"), ("w1", "sysext"), ("w1", "unknown")])
async def test_no_plan_is_made_that_would_not_match_the_schema(node, family):
    with golden.raises(PreflightError, family, "os-supported"):
        await planned_with(node, {"family": family})


async def test_other_blocked_plans_are_made_and_can_be_read():
    plan = await planned_with("w1", {"trouble": "dpkg was interrupted"})
    assert "blocker" in {entry.result for entry in load_unchecked(write(plan).encode(), "plan.yaml").preflight}
