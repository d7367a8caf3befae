"""What people have set, and an upgrade by kubeadm would take away."""

import json
from dataclasses import replace
from pathlib import Path

from kubectl_upgrade.checks import run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.decisions.kept_settings import Names, settings_to_keep
from kubectl_upgrade.decisions.reconfiguration import new_settings
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.facts.kubeadm.kubelet_config import last_change, last_upload
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.configuration import Difference, KubeletSettings
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planner.make_plan import make_plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.components.kubeadm import KeepSettings
from kubectl_upgrade.world import FactOutput
from tests.support import golden
from tests.support.checks import TARGET, findings_of, results_of, with_add_ons, with_host
from tests.support.sample_facts import sample_facts
from tests.support.stages import comes_before

DATA = Path(__file__).parents[1] / "data" / "facts"
COREDNS = "deployments/coredns/spec.template.spec"
IMAGE = f"{COREDNS}.containers.coredns.image"


def recorded(fact: str, case: str) -> object:
    return FACTS[fact].parse(FactOutput(0, (DATA / fact / f"{case}.txt").read_text()))


def with_objects(*differences: Difference, facts: Facts | None = None) -> Facts:
    return with_host(facts or sample_facts(), "cp2", kubeadm_objects=differences)


def with_kubelet(facts: Facts, node: str, *differences: Difference, changed: float = 2) -> Facts:
    settings = KubeletSettings(differences=differences, changed=changed, runtime="")
    return with_host(replace(facts, kubelet_config_changed=1), node, kubelet_settings=settings)


def own(what: str, now: str | None = "1", later: str | None = None, by: str = "kubectl-edit, 2026-12-21") -> Difference:
    return Difference(what=what, now=now, later=later, by=by)


def kept_by_node(facts: Facts) -> dict[str, tuple[str, ...]]:
    return {node: names.kept for node, names in settings_to_keep(facts).items() if names.kept}


def test_changed_objects_are_shown_and_kept() -> None:
    found = recorded("kubeadm-objects", "changed")
    assert isinstance(found, tuple)
    findings = findings_of(with_objects(*found), "settings-kept")
    assert [(one.level.value, one.message.split()[2].rstrip(";")) for one in findings] == [
        ("info", "deployments/coredns"),
        ("info", "services/kube-dns"),
        ("info", "clusterroles/system:coredns"),
        ("info", "serviceaccounts/coredns"),
    ]
    memory = "spec.template.spec.containers.coredns.resources.limits.memory"
    shown = findings[0].diff
    assert shown[shown.index(f"+ {memory}: 170Mi") - 1] == f"- {memory}: 1Gi  # kubectl-edit, 2026-12-21"
    assert "900MiB" not in repr(findings), "values of environment variables may be secrets"
    names = tuple(one.what for one in found)
    assert settings_to_keep(with_objects(*found)) == dict.fromkeys(("cp1", "cp2", "cp3"), Names(names))


def test_what_kubeadm_has_written_itself_is_no_finding() -> None:
    """kubeadm-config or its patches say something else by now, and the upgrade brings that."""
    pending = own(f"{COREDNS}.volumes", by="")
    comes = own(f"{COREDNS}.tolerations", now=None, later="x", by="")
    facts = with_objects(pending, comes)
    kubeadm = replace(facts.hosts["cp2"].kubeadm, patches="standard")  # type: ignore[union-attr,type-var]
    assert findings_of(with_host(facts, "cp2", kubeadm=kubeadm), "settings-kept") == []
    (removed,) = findings_of(facts, "settings-kept")
    assert removed.diff == ("+ spec.template.spec.tolerations: x",)


def test_an_image_is_not_kept() -> None:
    (blocker,) = findings_of(with_objects(own(IMAGE, "own:5000/coredns:1", "coredns:2")), "settings-kept")
    assert (blocker.level.value, blocker.losses) == ("blocker", (IMAGE,))
    golden.check(blocker, "dns.imageRepository")
    facts = with_objects(own(IMAGE, "own:5000/coredns:1@sha256:00", "own:5000/coredns:2"))
    assert [one.level.value for one in findings_of(facts, "settings-kept")] == ["warn"]
    assert settings_to_keep(facts) == dict.fromkeys(("cp1", "cp2", "cp3"), Names((), (IMAGE,)))


def test_add_ons_that_kubeadm_does_not_manage_keep_everything() -> None:
    facts = with_objects(own(f"{COREDNS}.volumes"), own("daemonsets/kube-proxy/spec.minReadySeconds"))
    off = replace(facts, kubeadm_config=replace(facts.kubeadm_config, dns_disabled=True))
    (finding,) = findings_of(off, "settings-kept")
    assert "kube-proxy" in finding.message


def test_kubelets_keep_what_is_newer_than_kubelet_config() -> None:
    more = own("kubelet/maxPods", "200", "110")
    facts = with_kubelet(with_kubelet(sample_facts(), "w1", more), "w2", more)
    (finding,) = findings_of(facts, "settings-kept")
    assert (finding.level.value, finding.message.partition(":")[0]) == ("info", "w1, w2")
    assert settings_to_keep(facts) == dict.fromkeys(("w1", "w2"), Names(("kubelet/maxPods",)))
    older = with_kubelet(sample_facts(), "w1", more, own("kubelet/x", None, "1"), changed=0.5)
    (finding,) = findings_of(older, "settings-kept")
    assert (finding.level.value, finding.diff) == (
        "warn",
        ("- maxPods: 200  # kubectl-edit, 2026-12-21", "+ maxPods: 110"),
    )
    # nodes that were not probed get the same change
    regenerated = Names((), regenerated=("kubelet/maxPods", "kubelet/x"))
    assert settings_to_keep(older) == dict.fromkeys(("cp1", "cp2", "cp3", "w1", "w2"), regenerated)


def written_by(facts: Facts, manager: str, cluster: Version) -> Facts:
    """kubelet-config is newer than the nodes' files, and the cluster has this version."""
    config_map = {"metadata": {"managedFields": [{"manager": manager, "time": "2026-07-01T00:00:00Z"}]}}
    return replace(
        facts,
        kubeadm_config=replace(facts.kubeadm_config, kubernetes_version=cluster),
        kubelet_config_changed=last_change(config_map),
        kubelet_config_uploaded=last_upload(config_map),
    )


def test_a_second_plan_keeps_the_settings_of_a_worker_that_the_first_left_out() -> None:
    added, changed = own("kubelet/allowedUnsafeSysctls"), own("kubelet/maxPods", "200", "110")
    pending = own("kubelet/failCgroupV1", None, "false")
    before = with_kubelet(sample_facts(), "w1", added, changed, pending)
    facts = written_by(before, "kubeadm", TARGET)
    assert settings_to_keep(facts)["w1"] == Names((added.what, changed.what), regenerated=(pending.what,))
    assert dict(new_settings(facts)) == {"w1": (pending,)}
    kept, conflict = findings_of(facts, "settings-kept", control_planes_done=True)
    assert (kept.level.value, conflict.level.value) == ("info", "warn")
    golden.check(conflict, changed.what)
    # an operator's change is still rolled out, even one that was uploaded with kubeadm
    assert kept_by_node(written_by(before, "kubectl-edit", TARGET)) == {}
    assert kept_by_node(written_by(before, "kubeadm", before.kubeadm_config.kubernetes_version)) == {}


def test_a_field_that_kubelet_config_never_had_survives_a_change_of_another() -> None:
    added, removed = own("kubelet/allowedUnsafeSysctls"), own("kubelet/featureGates")
    worker = with_kubelet(sample_facts(), "w1", added, removed, changed=0.5)
    assert kept_by_node(with_kubelet(worker, "cp1", removed, changed=0.5)) == {"w1": (added.what,)}
    # a control plane node that has the change already is no evidence
    assert kept_by_node(with_kubelet(worker, "cp1")) == {}


def test_a_value_survives_a_change_of_another_field_if_an_older_file_has_the_shared_value() -> None:
    more = own("kubelet/maxPods", "200", "110")
    worker = with_kubelet(sample_facts(), "w1", more, changed=0.5)
    assert kept_by_node(with_kubelet(worker, "cp1", changed=0.4)) == {"w1": (more.what,)}
    assert kept_by_node(with_kubelet(worker, "cp1", changed=0.6)) == {}


def test_kubesprays_coredns_gains_no_fields_on_a_node_with_patches() -> None:
    lacking = own(f"{COREDNS}.tolerations", now=None, later="x", by="")
    facts = with_add_ons(with_objects(lacking), dns_creators=("kubespray",))
    kubeadm = replace(facts.hosts["cp2"].kubeadm, patches="standard")  # type: ignore[union-attr,type-var]
    assert settings_to_keep(with_host(facts, "cp2", kubeadm=kubeadm))["cp1"] == Names((lacking.what,))


def test_of_kube_proxys_kubeconfig_only_a_different_server_is_shown() -> None:
    def shown(now: str, later: str) -> tuple[str | None, str | None]:
        setting = "configmaps/kube-proxy/data.kubeconfig.conf data\tkubeconfig.conf\t"
        text = f"lost {setting}{json.dumps(now)}\nback {setting}{json.dumps(later)}\nmanaged configmaps/kube-proxy {{\n"
        found = FACTS["kubeadm-objects"].parse(FactOutput(0, text))
        assert isinstance(found, tuple)
        return found[0].now, found[0].later

    local, remote = "server: https://127.0.0.1:6443", "server: https://api.example.com:6443"
    assert shown(f"  {local}\nname: a\n", f"  {remote}\nname: a") == (local, remote)
    assert shown(f"{local}\ntoken: secret", remote) == ("", "")
    assert shown("server: https://me:secret@localhost", remote) == ("", "")


def test_a_new_patch_is_rolled_out_and_other_edits_are_kept() -> None:
    added, changed = own("kubelet/evictionHard", None, ""), own("kubelet/maxPods", "200", "250")
    settings = KubeletSettings(
        differences=(added, changed, own("kubelet/resolvConf")),
        changed=2,
        patched=(added.what, changed.what),
        runtime="",
    )
    facts = with_host(replace(sample_facts(), kubelet_config_changed=1), "w1", kubelet_settings=settings)
    assert settings_to_keep(facts) == {"w1": Names(("kubelet/resolvConf",), regenerated=(added.what, changed.what))}
    assert dict(new_settings(facts)) == {"w1": (added, changed)}
    (warning,) = (one for one in findings_of(facts, "settings-kept") if one.level.value == "warn")
    assert warning.diff[1:] == ("+ maxPods: 250",)


def test_what_is_not_known_is_said_once() -> None:
    facts = with_host(sample_facts(), "cp1", kubeadm_objects=Unknown("busy"))
    for node in ("w1", "w2"):
        unknown = KubeletSettings(differences=Unknown("no cluster"), runtime="")
        facts = with_host(facts, node, kubelet_settings=unknown)
    results = [one for one in run_checks(facts, CheckContext(TARGET)) if one.check == "settings-kept"]
    golden.check([(one.result, str(one.finding and one.finding.message)) for one in results], "blocker", "warn", "w1")


def absent(name: str, taken: str = "") -> Difference:
    return Difference(what=f"{name}/absent", now=None, later=taken)


def test_a_deleted_kube_proxy_stays_deleted() -> None:
    """What is left of it does not matter then."""
    left = (absent("serviceaccounts/kube-proxy"), own("configmaps/kube-proxy/data.kubeconfig.conf"))
    facts = with_objects(absent("daemonsets/kube-proxy"), *left)
    golden.check(results_of(facts, "settings-kept"), "info", "daemonsets/kube-proxy")
    assert settings_to_keep(facts)["cp3"] == Names(("daemonsets/kube-proxy/absent",))


def test_an_object_that_an_add_on_needs_is_created() -> None:
    facts = with_objects(absent("serviceaccounts/coredns"))
    assert [one.level.value for one in findings_of(facts, "settings-kept")] == ["warn"]
    assert not settings_to_keep(facts)["cp1"].kept


def test_a_deleted_dns_service_whose_address_is_taken_blocks() -> None:
    (finding,) = findings_of(with_objects(absent("services/kube-dns", "10.96.0.10")), "settings-kept")
    assert (finding.level.value, "10.96.0.10" in finding.message) == ("blocker", True)
    assert "dns: {disabled: true}" in finding.fix


def test_a_plan_keeps_settings_before_anything_else() -> None:
    facts = with_objects(own(f"{COREDNS}.volumes"), own(IMAGE))
    facts = with_kubelet(facts, "w1", own("kubelet/maxPods"))
    plan = make_plan(facts, TARGET, (), Options())
    assert check(plan) == []
    assert comes_before(plan.hops[0], "keep-settings-2", "prepare")
    stages = [stage for stage in plan.hops[0].stages if stage.steps_of(KeepSettings)]
    assert [(stage.stage, stage.targets, stage.steps_of(KeepSettings)) for stage in stages] == [
        ("keep-settings", ("cp1", "cp2", "cp3"), (KeepSettings(settings=(f"{COREDNS}.volumes",), lost=(IMAGE,)),)),
        ("keep-settings-2", ("w1",), (KeepSettings(settings=("kubelet/maxPods",)),)),
    ]


async def test_a_healthy_cluster_gets_no_word() -> None:
    """With facts as `plan` and `check` gather them."""
    checked = await check_upgrade(simulated_world(sample()), RequestedVersion(TARGET))
    assert results_of(checked.facts, "settings-kept") == []
    assert settings_to_keep(checked.facts) == {}
