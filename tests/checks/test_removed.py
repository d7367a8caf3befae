"""Flags, feature gates, admission plugins and APIs that newer minors have removed, and their release notes."""

from dataclasses import replace
from pathlib import Path

import pytest

from kubectl_upgrade.checks import CHECKS, blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext, Level
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.facts.kubeadm.kubelet_config import feature_gates
from kubectl_upgrade.model.cluster.apiserver import Apiserver, ApiUse, DeprecatedApi
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.host.system import Host
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import known_minors, rules_between
from kubectl_upgrade.rules.rule_types import Rules
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import FactOutput
from tests.support import golden
from tests.support.checks import TARGET, findings_of, host_of, levels_of, with_host
from tests.support.sample_facts import sample_facts

FLAG = "pod-infra-container-image"


DEFAULT = "/etc/default/kubelet"


FLAGS = "/var/lib/kubelet/kubeadm-flags.env"


CONFIG = "/var/lib/kubelet/config.yaml"


MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"


PATCH = "/etc/kubernetes/patches/kube-apiserver0.yaml"


NAMES = ("removed-flags", "removed-feature-gates", "removed-admission-plugins")


ALL = rules_between(Version(0, 0, 0), Version(9, 9, 9))


def with_flags(facts: Facts, node: str, *more: ComponentFlags) -> Facts:
    """Add configured flags to this node."""
    host = host_of(facts, node)
    assert isinstance(host.flags, tuple)
    return replace(facts, hosts={**facts.hosts, node: replace(host, flags=(*host.flags, *more))})


def in_kubeadm_config(facts: Facts, *more: ComponentFlags) -> Facts:
    return replace(facts, kubeadm_config=replace(facts.kubeadm_config, given=more))


def kubelet(place: str, *flags: str) -> ComponentFlags:
    return ComponentFlags(component="kubelet", place=place, flags=flags)


async def gathered(model: ModelCluster) -> Facts:
    model.publish_configuration()
    return await gather(simulated_world(model))


def hop_to(rules: Rules) -> tuple[Version, Version]:
    """From the last patch of the previous minor to this one."""
    target = Version.parse(f"{rules.minor}.4")
    return replace(target, minor=target.minor - 1), target


def test_a_users_flag_blocks_and_kubeadms_own_flag_does_not() -> None:
    facts = with_flags(sample_facts(), "w1", kubelet(FLAGS, FLAG), kubelet(DEFAULT, FLAG))
    (finding,) = findings_of(facts, "removed-flags")
    assert (finding.level, finding.node, finding.waivable) == (Level.BLOCKER, "w1", True)
    expected = f"{DEFAULT} gives kubelet the flag --{FLAG}, which v1.35 removed: no kubelet would start with it"
    assert finding.message == expected
    assert finding.fix


async def test_a_simulated_cluster_has_the_flag_only_in_kubeadms_file() -> None:
    model = sample()
    assert model.nodes["w1"].kubelet.kubeadm_flags
    assert not findings_of(await gathered(model), "removed-flags")
    model.nodes["w1"].kubelet.extra_flags = [f"--{FLAG}=pause"]
    assert [
        (finding.node, DEFAULT in finding.message) for finding in findings_of(await gathered(model), "removed-flags")
    ] == [("w1", True)]


@pytest.mark.parametrize(
    ("node", "cluster", "kubelet_at", "target", "blocks"),
    [
        ("w1", "v1.34.4", "v1.34.4", "v1.34.9", False),
        ("w1", "v1.34.4", "v1.34.4", "v1.35.4", False),
        ("w1", "v1.34.4", "v1.33.4", "v1.35.4", False),
        # kubeadm 1.35 removes it on the way, or the plan's own step does
        ("w1", "v1.34.4", "v1.34.4", "v1.36.4", False),
        ("w1", "v1.35.4", "v1.34.4", "v1.36.4", False),
        ("cp1", "v1.34.4", "v1.34.4", "v1.36.4", False),
        ("cp1", "v1.35.4", "v1.34.4", "v1.35.4", False),  # a half-finished hop
        # kubeadm 1.35 ran here and the flag is back; kubeadm 1.36 does not remove it
        ("cp1", "v1.35.4", "v1.34.4", "v1.36.4", True),
        ("cp1", "v1.35.4", "v1.35.4", "v1.36.4", False),  # the running kubelet accepts it, whatever it is
    ],
)
def test_a_removed_flag_in_kubeadms_own_file_blocks_unless_kubeadm_removes_it(
    node: str,
    cluster: str,
    kubelet_at: str,
    target: str,
    blocks: bool,  # noqa: FBT001 - a table's column
) -> None:
    facts = sample_facts(version=cluster, nodes={node: {"kubelet": Version.parse(kubelet_at)}})
    facts = with_flags(facts, node, kubelet(FLAGS, FLAG))
    assert bool(findings_of(facts, "removed-flags", Version.parse(target))) is blocks


def test_a_kubelet_that_skips_minors_needs_the_rules_of_all_of_them() -> None:
    facts = sample_facts(version="v1.35.4", nodes={"w1": {"kubelet": Version.parse("v1.34.4")}})
    for node in ("w1", "w2"):
        facts = with_flags(facts, node, kubelet(DEFAULT, FLAG))
    assert [finding.node for finding in findings_of(facts, "removed-flags", "v1.36.4")] == ["w1"]


@pytest.mark.parametrize("rules", ALL, ids=lambda rules: rules.minor)
def test_every_removed_flag_in_kubeadms_configuration_blocks(rules: Rules) -> None:
    below, target = hop_to(rules)
    for removed in rules.removed_flags:
        flag = removed.flag.replace("*", "x")
        more = ComponentFlags(component=removed.component, place="x.extraArgs", flags=(flag, "v"))
        facts = in_kubeadm_config(sample_facts(version=str(below)), more)
        (finding,) = findings_of(facts, "removed-flags", target)
        assert (finding.level, finding.node) == (Level.BLOCKER, None)
        assert f"ConfigMap kubeadm-config (x.extraArgs) gives {removed.component} the flag --{flag}" in finding.message
        assert removed.fix in finding.fix
        assert not [finding for finding in findings_of(facts, "removed-flags", below) if flag in finding.message]


def test_removed_flags_of_a_pinned_etcd_only_warn() -> None:
    more = ComponentFlags(component="etcd", place="etcd.local.extraArgs", flags=("experimental-x",))
    facts = in_kubeadm_config(sample_facts(version="v1.36.4"), more)
    target = Version.parse("v1.37.1")
    assert [finding.level for finding in findings_of(facts, "removed-flags", target)] == [Level.BLOCKER]
    facts = replace(facts, kubeadm_config=replace(facts.kubeadm_config, etcd_image_tag="3.6.11-0"))
    (finding,) = findings_of(facts, "removed-flags", target)
    assert finding.level is Level.WARN
    golden.check(finding.message, "3.6.11-0")


@pytest.mark.repeated
@pytest.mark.parametrize("rules", ALL, ids=lambda rules: rules.minor)
def test_every_removed_feature_gate_blocks_unless_it_has_its_permanent_value(rules: Rules) -> None:
    below, target = hop_to(rules)
    for removed in rules.removed_gates:
        for component in removed.components or ("kubelet", "kube-apiserver", "kube-proxy"):
            more = ComponentFlags(component=component, place="x", gates=(removed.gate, "NeverHeardOf"))
            more = replace(more, off=(removed.gate,)) if removed.value else more
            facts = in_kubeadm_config(sample_facts(version=str(below)), more)
            (finding,) = findings_of(facts, "removed-feature-gates", target)
            assert finding.level == Level.BLOCKER
            assert all(word in finding.message for word in (component, removed.gate, f"v{rules.minor}"))
        other = ComponentFlags(component="kubeadm" if "kubeadm" not in removed.components else "etcd", place="x")
        facts = in_kubeadm_config(sample_facts(version=str(below)), replace(other, gates=(removed.gate,)))
        assert not findings_of(facts, "removed-feature-gates", target)


@pytest.mark.parametrize(
    ("target", "off", "message"),
    [
        (
            "v1.35.4",
            True,
            "gives kubelet the feature gate ExecProbeTimeout=false, which v1.35 locked to true: no kubelet",
        ),
        ("v1.35.4", False, ""),
        ("v1.34.9", True, ""),
    ],
)
def test_a_feature_gate_locked_to_another_value_blocks(
    target: str,
    off: bool,  # noqa: FBT001 - a table's column
    message: str,
) -> None:
    setting = "false" if off else "true"
    config_map = {"data": {"kubelet": f"kind: KubeletConfiguration\nfeatureGates: {{ExecProbeTimeout: {setting}}}\n"}}
    facts = replace(sample_facts(), configured={"kubelet-config": feature_gates(config_map)})
    findings = findings_of(facts, "removed-feature-gates", Version.parse(target))
    assert [(finding.level, message in finding.message) for finding in findings] == (
        [(Level.BLOCKER, True)] if message else []
    )


@pytest.mark.parametrize("rules", ALL, ids=lambda rules: rules.minor)
def test_every_removed_admission_plugin_blocks(rules: Rules) -> None:
    below, target = hop_to(rules)
    for removed in rules.removed_admission_plugins:
        more = ComponentFlags(component="kube-apiserver", place="apiServer.extraArgs", plugins=(removed.plugin,))
        facts = in_kubeadm_config(sample_facts(version=str(below)), more)
        (finding,) = findings_of(facts, "removed-admission-plugins", target)
        golden.check(finding.message, removed.plugin, rules.minor)
        assert finding.level is Level.BLOCKER


def a_removed_gate() -> tuple[str, Version, Version]:
    """A gate that all components know, and the hop that removes it."""
    rules, gate = next((rules, r.gate) for rules in ALL for r in rules.removed_gates if not r.components)
    return (gate, *hop_to(rules))


def test_removed_gates_in_configmaps_are_reported() -> None:
    gate, below, target = a_removed_gate()
    facts = sample_facts(version=str(below))
    places = {"kubelet-config": "kubelet", "kube-proxy": "kube-proxy"}
    configured = {
        name: ComponentFlags(component=of, place="featureGates", gates=(gate,)) for name, of in places.items()
    }
    messages = [f.message for f in findings_of(replace(facts, configured=configured), "removed-feature-gates", target)]
    assert [message.partition(" gives")[0] for message in messages] == [
        "ConfigMap kubelet-config (featureGates)",
        "ConfigMap kube-proxy (featureGates)",
    ]


def test_a_removed_gate_in_a_generated_file_blocks_only_at_its_source() -> None:
    gate, below, target = a_removed_gate()
    facts = sample_facts(version=str(below))
    facts = with_flags(facts, "w1", ComponentFlags(component="kubelet", place=CONFIG, gates=(gate,)))
    facts = with_flags(facts, "cp1", ComponentFlags(component="kube-apiserver", place=MANIFEST, gates=(gate,)))
    alone = findings_of(facts, "removed-feature-gates", target)
    assert {(finding.node, finding.level) for finding in alone} == {("cp1", Level.INFO), ("w1", Level.INFO)}
    changed = replace(
        facts, configured={"kubelet-config": ComponentFlags(component="kubelet", place="x", gates=(gate,), off=(gate,))}
    )
    changed = with_flags(changed, "cp1", ComponentFlags(component="kube-apiserver", place=PATCH, gates=(gate,)))
    both = findings_of(changed, "removed-feature-gates", target)
    assert {(finding.node, finding.level) for finding in both} == {(None, Level.BLOCKER), ("cp1", Level.BLOCKER)}
    assert PATCH in str(both)


@pytest.mark.parametrize("check", NAMES)
def test_a_node_with_unreadable_flags_is_reported_once(check: str) -> None:
    facts = sample_facts()
    host = host_of(facts, "w1")
    silent = replace(host, flags=Unknown("systemd knows no unit kubelet on this node"))
    hosts = {**facts.hosts, "w1": silent, "w2": Unknown("Connection refused"), "cp1": replace(host, flags=Unknown("x"))}
    hosts["cp2"] = replace(host, flags=HostFacts().flags)
    messages = [(f.node, f.message) for f in findings_of(replace(facts, hosts=hosts), check)]
    if check == "removed-flags":
        assert [node for node, _ in messages] == ["cp1", "w1"]
        golden.check(messages[1][1], "v1.35")
        assert "systemd knows no unit" in messages[1][1]
    else:
        assert messages == []
    within = findings_of(replace(facts, hosts=hosts), check, "v1.34.9")
    assert within == [], "nothing is removed within a minor"


def test_an_unreadable_kube_proxy_configuration_is_reported() -> None:
    facts = replace(sample_facts(), configured={"kube-proxy": Unknown("its config.conf is not understood")})
    (finding,) = findings_of(facts, "removed-feature-gates")
    golden.check(finding.message, "kube-proxy", "v1.35", "config.conf")


@pytest.mark.parametrize("minor", [minor for minor in known_minors() if minor >= "1.34"])
async def test_a_healthy_simulated_cluster_has_no_findings(minor: str) -> None:
    target = Version.parse(f"{minor}.4")
    model = sample(version=str(replace(target, minor=target.minor - 1)))
    facts = await gathered(model)
    assert [f for name in NAMES for f in findings_of(facts, name, target)] == []


def test_only_one_of_kubeadms_own_flags_was_ever_removed() -> None:
    text = (Path(__file__).parents[1] / "data/facts/flags/control-plane.txt").read_text()
    more = FACTS["flags"].parse(FactOutput(0, text))
    assert isinstance(more, tuple)
    facts = in_kubeadm_config(with_flags(sample_facts(version="v1.28.4"), "cp1", *more), *more)
    every = [finding.message for name in NAMES for finding in findings_of(facts, name, "v1.37.4")]
    assert len(every) == 1
    golden.check(every[0], FLAG)
    # only this test puts it there; kubeadm removes the flag from its own file
    assert "ConfigMap kubeadm-config" in every[0]


async def test_the_simulated_flags_follow_the_configuration() -> None:
    model = sample()
    model.configuration.extra_args["kube-apiserver"] = {"feature-gates": "A=true,B=false", "audit-log-path": "x"}
    model.configuration.extra_args["etcd"] = {"experimental-peer-skip-client-san-verification": "true"}
    model.configuration.kubelet_gates = ["C"]
    model.configuration.proxy_gates = ["D"]
    model.nodes["w1"].kubelet.gates = ["C"]
    facts = await gathered(model)
    assert facts.kubeadm_config.given == (
        ComponentFlags(
            component="kube-apiserver",
            place="apiServer.extraArgs",
            flags=("feature-gates", "audit-log-path"),
            gates=("A", "B"),
            off=("B",),
        ),
        ComponentFlags(
            component="etcd",
            place="etcd.local.extraArgs",
            flags=("experimental-peer-skip-client-san-verification",),
        ),
    )
    assert facts.configured == {
        "kubelet-config": ComponentFlags(component="kubelet", place="featureGates", gates=("C",)),
        "kube-proxy": ComponentFlags(component="kube-proxy", place="featureGates", gates=("D",)),
    }
    host = host_of(facts, "cp1")
    assert not isinstance(host.flags, Unknown)
    (apiserver,) = (more for more in host.flags if more.component == "kube-apiserver")
    assert apiserver.gates == ("A", "B")
    assert "audit-log-path" in apiserver.flags


def test_findings_can_be_waived_and_do_not_stop_a_started_upgrade() -> None:
    facts = with_flags(sample_facts(), "w1", kubelet(DEFAULT, FLAG))
    assert [j.check for j in blockers(run_checks(facts, CheckContext(TARGET)))] == ["removed-flags"]
    assert blockers(run_checks(facts, CheckContext(TARGET), {"removed-flags"})) == ()
    for name in NAMES:
        assert CHECKS[name].blocks_only_before_start
        assert not CHECKS[name].mandatory


FLOW = DeprecatedApi(
    group="flowcontrol.apiserver.k8s.io",
    version="v1beta3",
    resource="flowschemas",
    subresource="",
    removed_release="1.32",
)


@pytest.mark.parametrize(
    ("cluster", "target", "api", "warns"),
    [
        ("v1.31.9", "v1.32.1", FLOW, True),
        ("v1.30.9", "v1.31.1", FLOW, False),
        ("v1.31.9", "v1.31.10", FLOW, False),
        # the API server does not announce the removal, but the rules know it
        ("v1.31.9", "v1.32.1", replace(FLOW, removed_release=""), True),
        ("v1.31.9", "v1.32.1", replace(FLOW, version="v1", removed_release=""), False),
        ("v1.34.9", "v1.35.1", replace(FLOW, group="batch", version="v2", removed_release="1.36"), False),
        ("v1.34.9", "v1.36.1", replace(FLOW, group="", version="v0", removed_release="1.36"), True),
        ("v1.34.9", "v1.35.1", replace(FLOW, group="a.b", version="v0", removed_release="soon"), True),
    ],
)
def test_requests_for_removed_apis_are_reported(
    cluster: str,
    target: str,
    api: DeprecatedApi,
    warns: bool,  # noqa: FBT001 - a table's column
) -> None:
    facts = sample_facts(version=cluster)
    facts = with_host(facts, "cp1", deprecated_apis=ApiUse(deprecated=(api, replace(api, subresource="status"))))
    facts = with_host(facts, "cp3", deprecated_apis=ApiUse(deprecated=(api,)))
    found = findings_of(facts, "removed-apis", target)
    assert [finding.level.value for finding in found] == (["warn"] if warns else [])
    assert all(finding.message.endswith(": it was requested on cp1, cp3") for finding in found)


def test_objects_that_the_target_cannot_read_are_reported() -> None:
    use = ApiUse(stored=("leases.coordination.k8s.io", "workloads.scheduling.k8s.io"))
    facts = with_host(
        with_host(sample_facts(version="v1.36.8"), "cp1", deprecated_apis=use), "cp2", deprecated_apis=use
    )
    (found,) = findings_of(facts, "removed-apis", "v1.37.3")
    golden.check(found.message, "workloads.scheduling.k8s.io", "scheduling.k8s.io/v1alpha2", "v1.37")
    assert findings_of(facts, "removed-apis", "v1.36.9") == []


def test_an_api_server_without_request_metrics_is_reported() -> None:
    facts = with_host(sample_facts(), "cp2", deprecated_apis=Unknown("HTTP 403"))
    assert levels_of(facts, "removed-apis", "v1.35.4") == [("warn", "cp2")]
    down = Apiserver(ready=False, version=None, said="connection refused")
    assert findings_of(with_host(facts, "cp2", apiserver=down), "removed-apis") == [], "node-answers reports it already"


def test_a_note_without_a_condition_is_informational() -> None:
    found = findings_of(sample_facts(version="v1.37.3"), "upgrade-notes", "v1.38.0")
    assert ({one.level.value for one in found}, "fileKeyRef" in found[0].message) == ({"info"}, True)
    assert findings_of(sample_facts(version="v1.38.0"), "upgrade-notes", "v1.38.1") == []


def test_upgrade_notes_are_shown_only_where_they_apply() -> None:
    facts = sample_facts(version="v1.35.12")
    assert findings_of(facts, "upgrade-notes", "v1.36.8") == []
    flag = ComponentFlags(component="kube-controller-manager", place="x", flags=("flex-volume-plugin-dir",))
    facts = replace(facts, kubeadm_config=replace(facts.kubeadm_config, given=(flag,)))
    (found,) = findings_of(facts, "upgrade-notes", "v1.36.8")
    golden.check(found.message, "v1.36.0", "FlexVolume")
    in_use = replace(flag, place="/etc/kubernetes/manifests/kube-controller-manager.yaml")
    facts = with_host(facts, "cp1", flags=(replace(in_use, empty_directories=flag.flags),))
    assert findings_of(facts, "upgrade-notes", "v1.36.8") == [], "no flex volume driver is installed"
    assert len(findings_of(with_host(facts, "cp2", flags=(in_use,)), "upgrade-notes", "v1.36.8")) == 1

    facts = sample_facts(version="v1.36.8")
    assert findings_of(facts, "upgrade-notes", "v1.37.3") == []
    host = host_of(facts, "w1")
    assert isinstance(host.host, Host)
    (found,) = findings_of(with_host(facts, "w1", host=replace(host.host, os_id="rocky")), "upgrade-notes", "v1.37.3")
    assert "SELinux" in found.message
    (found,) = findings_of(replace(facts, kubelet_values={"eventRecordQPS": "0"}), "upgrade-notes", "v1.37.3")
    golden.check(found.message, "eventRecordQPS")
    assert findings_of(replace(facts, kubelet_values={"eventRecordQPS": "50"}), "upgrade-notes", "v1.37.3") == []


@pytest.mark.parametrize("flag", ["oidc-issuer-url", "authentication-config"])
def test_a_cluster_with_oidc_is_warned_about_long_rsa_keys(flag: str) -> None:
    facts = sample_facts(version="v1.37.3")
    given = ComponentFlags(component="kube-apiserver", place="apiServer.extraArgs", flags=(flag,))
    facts = replace(facts, kubeadm_config=replace(facts.kubeadm_config, given=(given,)))
    (found,) = (one for one in findings_of(facts, "upgrade-notes", "v1.38.0") if one.level.value == "warn")
    assert ("4096" in found.message, flag in found.message) == (True, True)
