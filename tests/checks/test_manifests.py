"""Static pod manifests, and the files that they need."""

from base64 import b64encode
from dataclasses import replace
from pathlib import Path

import pytest

from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.facts import Facts, ManifestFiles
from kubectl_upgrade.model.host.configuration import ComponentFlags, ConfiguredPaths, Difference, Rendered
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import FactOutput
from tests.support import golden
from tests.support.checks import TARGET, findings_of, results_of, with_host
from tests.support.sample_facts import sample_facts


@pytest.mark.parametrize(
    ("others", "message"),
    [
        (
            {"kube-apiserver.yaml.bak": "kube-apiserver"},
            ["blocker cp1: /etc/kubernetes/manifests/kube-apiserver.yaml.bak"],
        ),
        (
            {"old.json": "etcd"},
            ["blocker cp1: /etc/kubernetes/manifests/old.json is a duplicate manifest of the static pod"],
        ),
        ({"etcd.json": ""}, ["blocker cp1: /etc/kubernetes/manifests/etcd.json"]),
        (
            {"etcd-backup.yaml": "etcd-backup"},
            ["info static pods that kubeadm does not manage are not upgraded: etcd-backup"],
        ),
        ({"notes.txt": ""}, ["warn cp1: /etc/kubernetes/manifests/notes.txt has no pod name"]),
        (
            {"kube-vip.yaml": "kube-vip", "kube-vip.yaml~": "kube-vip"},
            ["warn cp1: the static pod kube-vip has several"],
        ),
    ],
)
def test_unexpected_files_beside_manifests_are_reported(others: dict[str, str], message: list[str]) -> None:
    facts = sample_facts()
    facts = with_host(facts, "cp1", manifests=replace(facts.hosts["cp1"].manifests, others=others))
    found = results_of(facts, "stray-manifests")
    assert len(found) == len(message)
    assert all(line.startswith(start) for line, start in zip(found, message, strict=True))


@pytest.mark.parametrize(
    ("others", "level"),
    [
        ({"etcd-external.yaml": "etcd"}, "info"),
        ({"etcd-external.yaml": "etcd", "etcd-external.yaml.bak": "etcd"}, "warn"),
        ({"etcd.json": ""}, "warn"),
    ],
)
def test_the_only_manifest_of_an_external_etcd_is_no_duplicate(others, level):
    manifests = ManifestFiles(hashes={"kube-apiserver": "sha256:0"}, images={}, others=others)
    (finding,) = findings_of(with_host(sample_facts(), "cp1", manifests=manifests), "stray-manifests")
    assert finding.level.value == level
    golden.check([finding.message, finding.fix], *others)


@pytest.mark.parametrize(("policy", "levels"), [("Always", ["warn", "info"]), ("IfNotPresent", ["info"])])
def test_a_static_pod_that_always_pulls_its_image_is_reported(policy: str, levels: list[str]) -> None:
    pod = f"metadata: {{name: vip}}\nspec: {{containers: [{{name: vip, imagePullPolicy: {policy}}}]}}"
    line = f"manifest {b64encode(pod.encode()).decode()} /etc/kubernetes/manifests/vip.yaml"
    manifests = FACTS["manifests"].parse(FactOutput(0, f"directory /etc/kubernetes/manifests\n{line}\n"))
    findings = findings_of(with_host(sample_facts(), "cp1", manifests=manifests), "stray-manifests")
    assert [finding.level.value for finding in findings] == levels


V = Version.parse("v1.34.4")


def rendered(*differences, **changes):
    by_component = {"etcd": differences, "kube-apiserver": differences}
    return replace(Rendered(kubeadm=V, cluster=V, manifests=V, differences=by_component), **changes)


@pytest.mark.parametrize(
    "paths",
    [ConfiguredPaths(etcd_data="/data/etcd", missing=()), ConfiguredPaths(etcd_data="", missing=("/etc/ssl/cp1.pem",))],
)
def test_missing_files_that_kubeadm_config_names_are_reported(paths):
    facts = with_host(sample_facts(), "cp2", configured_paths=paths)
    (finding,) = findings_of(facts, "configured-paths")
    assert (finding.level.value, finding.node) == ("blocker", "cp2")
    assert (paths.etcd_data or paths.missing[0]) in finding.message
    patched = replace(facts.hosts["cp2"].kubeadm, patches="standard")
    (finding,) = findings_of(with_host(facts, "cp2", kubeadm=patched), "configured-paths")
    assert finding.level.value == "warn"
    assert not findings_of(with_host(facts, "cp2", kubeadm=patched, rendered=rendered()), "configured-paths")
    differs = rendered(Difference(what="--x", now="a", later="b"))
    (finding,) = findings_of(with_host(facts, "cp2", kubeadm=patched, rendered=differs), "configured-paths")
    assert finding.level.value == "blocker"


def test_files_that_could_not_be_checked_are_reported():
    facts = with_host(sample_facts(), "cp2", configured_paths=Unknown("no awk"))
    assert [finding.level.value for finding in findings_of(facts, "configured-paths")] == ["warn"]


@pytest.mark.parametrize(
    ("version", "target", "level"),
    [("v1.33.9", "v1.34.9", "blocker"), ("v1.34.4", "v1.35.4", "warn"), ("v1.32.9", "v1.33.9", "")],
)
def test_a_static_pod_that_refers_to_an_api_object_is_reported(version, target, level):
    facts = sample_facts(version=version)
    manifests = replace(facts.hosts["cp1"].manifests, others={"vip.yaml": "vip"}, refers={"vip.yaml": "configMap"})
    facts = with_host(facts, "cp1", manifests=manifests)
    findings = findings_of(facts, "stray-manifests", target)
    assert [finding.level.value for finding in findings] == [level or "info"]
    allowed = {
        "kubelet-config": ComponentFlags(component="kubelet", place="x", gates=("PreventStaticPodAPIReferences",))
    }
    assert [
        finding.level.value for finding in findings_of(replace(facts, configured=allowed), "stray-manifests", target)
    ] == ["info"]


DATA = Path(__file__).parents[1] / "data" / "facts" / "rendered"
KEPT = "kube-apiserver.yaml differs from what kubeadm would write; the plan keeps these settings as they are"


def results(facts: Facts) -> list[str]:
    return results_of(facts, "manifests-as-rendered")


def recorded(case: str) -> Rendered:
    fact = FACTS["rendered"].parse(FactOutput(0, (DATA / f"{case}.txt").read_text()))
    assert isinstance(fact, Rendered)
    return fact


def with_rendered(facts: Facts, node: str, fact: Rendered | Unknown) -> Facts:
    return with_host(facts, node, rendered=fact)


async def results_in(model: ModelCluster) -> list[str]:
    """The findings on a simulated cluster, with facts as `plan` and `check` gather them."""
    model.publish_configuration()
    checked = await check_upgrade(simulated_world(model), RequestedVersion(TARGET), probe_workers="none")
    return results(checked.facts)


async def test_manifests_of_a_healthy_cluster_pass() -> None:
    assert not results(sample_facts())
    assert not results(with_rendered(sample_facts(), "cp1", recorded("control-plane")))
    assert not await results_in(sample())


def test_manual_changes_are_named_without_secrets() -> None:
    facts = with_rendered(sample_facts(), "cp1", recorded("by-hand"))
    apiserver, scheduler = findings_of(facts, "manifests-as-rendered")
    assert apiserver.message == KEPT
    golden.check(apiserver.diff, "--audit-log-path", "--encryption-provider-config", "--oidc-issuer-url")
    assert scheduler.diff == ("- container sidecar: (not shown)", "- env TOKEN: (not shown)")


@pytest.mark.slow
async def test_a_flag_that_only_the_manifest_has() -> None:
    model = sample()
    model.configuration.extra_args["kube-apiserver"] = {"profiling": "false"}
    assert not await results_in(model)
    model.nodes["cp2"].static_pods["kube-apiserver"].by_hand = ["--flag=x"]
    assert await results_in(model) == [f"info cp2: {KEPT}"]


def test_a_value_that_differs_by_node_does_not_belong_into_kubeadm_config() -> None:
    """extraArgs has the address of the first control plane, and the others have their own."""
    facts = sample_facts()
    given = ComponentFlags(component="kube-apiserver", place="apiServer.extraArgs", flags=("advertise-address",))
    facts = replace(facts, kubeadm_config=replace(facts.kubeadm_config, given=(given,)))
    address = Difference(what="--advertise-address", now="10.0.0.12", later="10.0.0.11")
    image = Difference(what="image", now="own/apiserver", later="apiserver")

    def fix(*differences: Difference) -> str:
        found = replace(rendered(), differences={"kube-apiserver": differences})
        (finding,) = findings_of(with_rendered(facts, "cp2", found), "manifests-as-rendered")
        return finding.fix

    golden.check(fix(address), "--advertise-address", "apiServer.extraArgs", "kubeadm-config")
    assert fix(image) not in fix(address)
    golden.check(fix(image), "kubeadm-config")
    golden.check(fix(address, image), "--advertise-address", "patches")


MANIFEST, PATCH = "/etc/kubernetes/manifests/kube-apiserver.yaml", "/etc/kubernetes/patches/kube-apiserver.yaml"


@pytest.mark.parametrize("flag", ["encryption-provider-config", "etcd-prefix"])
def test_an_api_server_that_could_not_read_what_is_stored_blocks(flag: str) -> None:
    def given(place: str) -> ComponentFlags:
        return ComponentFlags(component="kube-apiserver", place=place, flags=("v", flag))

    facts = sample_facts()
    for node in ("cp1", "cp2", "cp3"):
        facts = with_host(facts, node, flags=(given(MANIFEST),))
    (finding,) = results_of(facts, "stored-data-readable")
    golden.check(finding, flag, "blocker", "cp1")
    (found,) = findings_of(facts, "stored-data-readable")
    assert found.losses == tuple(f"{node}:--{flag}" for node in ("cp1", "cp2", "cp3"))
    kept = replace(facts, kubeadm_config=replace(facts.kubeadm_config, given=(given("apiServer.extraArgs"),)))
    assert not results_of(kept, "stored-data-readable")
    other = replace(rendered(), differences={"kube-apiserver": (Difference(what=f"--{flag}", now="", later=""),)})
    assert len(results_of(with_rendered(kept, "cp2", other), "stored-data-readable")) == 1
    patched = with_host(facts, "cp1", flags=(given(MANIFEST), given(PATCH)))
    assert results_of(patched, "stored-data-readable")[0].startswith("blocker cp2, cp3: ")


@pytest.mark.slow
async def test_edits_are_found_during_an_upgrade() -> None:
    model = sample()
    model.nodes["cp2"].packages["kubeadm"] = TARGET
    assert not await results_in(model)
    model.configuration.version = TARGET
    model.nodes["cp2"].static_pods["kube-apiserver"].by_hand = ["--flag=x"]
    assert await results_in(model) == [f"info cp2: {KEPT}"]
