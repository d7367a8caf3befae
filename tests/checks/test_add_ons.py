"""Add-ons are compared with a table of what their projects support."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.model.cluster.workloads import RunningImage
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.rules.add_ons import known_add_ons, recognise
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, REPLICA_SETS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.checks import TARGET, findings_of, results_of
from tests.support.sample_facts import sample_facts


def running(image):
    return replace(sample_facts(), running_images=(RunningImage(image=image, workload="DaemonSet net/agent"),))


@pytest.mark.parametrize(
    ("image", "expected"),
    [
        ("quay.io/cilium/cilium:v1.18.4@sha256:abc", ("Cilium", "1.18")),
        ("mirror.example:5000/quay/cilium/cilium:1.18", ("Cilium", "1.18")),
        ("calico/node:v3.31.0-5-gabc", ("Calico", "3.31")),
        ("mirror.example:5000/calico/node@sha256:abc", ("Calico", "")),
        ("calico/node:latest", ("Calico", "")),
        ("quay.io/jetstack/cert-manager-controller:v1.19.1", ("cert-manager", "1.19")),
        ("quay.io/cilium/cilium-envoy:v1.34.4", None),
        ("example.org/notcalico/node:v3.31.0", None),
        ("", None),
    ],
)
def test_an_add_on_is_recognised_by_the_end_of_its_image_path(image, expected):
    found = recognise(image)
    assert (found and (found[0].name, found[1])) == expected


@pytest.mark.parametrize(
    ("image", "workload", "expected"),
    [
        ("node:v3.27.4", "DaemonSet kube-system/calico-node", "Calico"),
        ("calico-node:v3.27.4", "DaemonSet net/agent", "Calico"),
        ("controller:v1.9.5", "Deployment ingress-nginx/ingress-nginx-controller", "ingress-nginx"),
        ("ceph:v1.18.2", "Deployment rook-ceph/rook-ceph-operator", "Rook"),
        ("ceph:v19.2.3", "Deployment rook-ceph/rook-ceph-mon-a", None),
        ("node:22.1", "Deployment shop/frontend", None),
        ("controller:v0.14.9", "Deployment ingress-nginx/controller", None),
    ],
)
def test_an_add_on_is_recognised_on_a_mirror_with_one_namespace(image, workload, expected):
    found = recognise(f"mirror.example/installer/{image}", workload)
    assert (found and found[0].name) == expected


def test_the_table_has_each_image_and_release_once():
    images = [image for add_on in known_add_ons() for image in add_on.images]
    assert len(images) == len(set(images))
    for add_on in known_add_ons():
        assert add_on.releases or add_on.retired
        lines = [Version.parse(f"{release.line}.0") for release in add_on.releases]
        assert lines == sorted(set(lines)), add_on.name


def test_a_release_that_does_not_list_the_target_warns_and_names_one_that_does():
    facts = running("calico/node:v3.30.2")
    assert not findings_of(facts, "add-ons", "v1.33.9")
    (finding,) = findings_of(facts, "add-ons", "v1.36.1")
    expected = "Calico 3.30 (DaemonSet net/agent) lists Kubernetes up to v1.33 as tested or supported, not v1.36"
    assert (finding.level.value, finding.message) == ("warn", expected)
    golden.check(finding.fix, "3.32")
    assert "before-hop" in findings_of(facts, "add-ons", "v1.36.1", intermediate_versions=(TARGET,))[0].fix


def test_a_retired_add_on_warns():
    (line,) = results_of(running("registry.k8s.io/ingress-nginx/controller:v1.15.1"), "add-ons")
    golden.check(line, "warn", "ingress-nginx", "1.15")


@pytest.mark.slow
@pytest.mark.parametrize("images", ["calico/node:v9.0.0", "calico/node:latest", Unknown("forbidden")])
def test_what_is_not_judged_neither_passes_nor_fails_the_command(images):
    facts = running(images) if isinstance(images, str) else replace(sample_facts(), running_images=images)
    (result,) = [one for one in run_checks(facts, CheckContext(TARGET)) if one.check == "add-ons"]
    assert result.result == "info"
    assert "not judged" in str(result)


@pytest.mark.slow
@pytest.mark.parametrize(("to", "expected"), [("v1.35.4", ["Cilium 1.18", "KEDA 2.18"]), ("v1.34.9", [])])
async def test_a_minor_upgrade_judges_what_runs(to, expected):
    model = sample(1, 1)
    for collection, name, image, replicas in [
        (DAEMON_SETS, "cilium", "quay.io/cilium/cilium:v1.18.4", None),
        (REPLICA_SETS, "keda-new", "ghcr.io/kedacore/keda:2.18.1", 1),
        (REPLICA_SETS, "keda-old", "ghcr.io/kedacore/keda:2.16.0", 0),
    ]:
        kind = "DaemonSet" if collection == DAEMON_SETS else "ReplicaSet"
        model.store.add(collection, objects.workload(kind, name, "shop", image, labels={"a": name}, replicas=replicas))
    checked = await check_upgrade(simulated_world(model), RequestedVersion.parse(to))
    found = [one.finding.message for one in checked.check_results if one.check == "add-ons" and one.finding]
    assert sorted(message.partition(" (")[0] for message in found) == expected


@pytest.mark.parametrize(
    ("runtime", "target", "behind"),
    [
        ("cri-o://1.34.2", "v1.37.3", "3 minors"),
        ("cri-o://1.33.5-2.rhaos.git0", "v1.34.9", "1 minor"),
        ("cri-o://1.34.2", "v1.34.9", ""),
        ("cri-o://1.36.0", "v1.35.4", ""),
    ],
)
def test_a_cri_o_that_falls_behind_is_a_warning(runtime, target, behind):
    facts = sample_facts(nodes={"w1": {"runtime": runtime}})
    warnings = findings_of(facts, "add-ons", target)
    assert [(one.node, f" is {behind} behind " in one.message) for one in warnings] == [("w1", True)] * bool(behind)
    assert findings_of(facts, "add-ons", "v1.34.4", same_version=True) == []


@pytest.mark.parametrize(
    ("image", "target", "level"),
    [
        ("calico/node:v3.22.1", "v1.35.4", "warn"),
        ("cilium/cilium:v1.16.5", "v1.35.4", "warn"),
        ("cilium/cilium:v1.20.5", "v1.37.3", "warn"),
        ("cert-manager-controller:v1.17.2", "v1.35.4", "warn"),
        ("calico/node:v3.22.1", "v1.33.9", "info"),
        ("calico/node:v20260101.123456", "v1.35.4", "info"),
    ],
)
def test_a_release_that_the_table_lacks_supports_no_more_than_the_next_one(image, target, level):
    assert [one.level.value for one in findings_of(running(image), "add-ons", target)] == [level]


@pytest.mark.parametrize("image", ["machine-controller:v1.64.1", "operating-system-manager:v1.8.0"])
def test_the_controllers_that_create_machines_must_support_the_target(image):
    facts = running(f"quay.io/kubermatic/{image}")
    golden.check(results_of(facts, "add-ons"), "warn", "v1.34")
    assert results_of(facts, "add-ons", "v1.34.4") == []


@pytest.mark.parametrize(
    ("running", "target", "short_names"),
    [("1.30.4", "v1.31.4", False), ("1.33.4", "v1.34.3", True), ("1.34.0", "v1.35.4", False)],
)
def test_the_advice_for_cri_o_has_a_reboot_and_warns_before_short_names_are_rejected(running, target, short_names):
    (found,) = findings_of(sample_facts(nodes={"w1": {"runtime": f"cri-o://{running}"}}), "add-ons", target)
    assert all(word in found.fix for word in ("hook", "reboot", "guides/maintenance/upgrade-cri-o"))
    assert ("short" in found.fix) is short_names
