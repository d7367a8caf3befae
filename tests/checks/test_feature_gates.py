"""Which removed feature gates a plan drops, and the advice for the others."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks.base import Level
from kubectl_upgrade.model.host.configuration import Difference, KubeletSettings, component_flags
from tests.support import golden
from tests.support.checks import findings_of, host_of, with_host
from tests.support.sample_facts import sample_facts

CHECK = "removed-feature-gates"
OWN, KUBEADMS, CONFIG = "/etc/default/kubelet", "/var/lib/kubelet/kubeadm-flags.env", "/var/lib/kubelet/config.yaml"
RESIZE = "InPlacePodVerticalScaling"  # the default since v1.33, and removed in v1.38


def given(version, place, gates):
    facts = sample_facts(version=version)
    more = component_flags("kubelet", place, [("feature-gates", gates)])
    return with_host(facts, "w1", flags=(*host_of(facts, "w1").flags, more))


@pytest.mark.parametrize(
    ("gates", "level"),
    [
        (f"{RESIZE}=true", Level.INFO),
        (f"{RESIZE}=false,kube:{RESIZE}=1", Level.INFO),
        (f"{RESIZE}=false", Level.BLOCKER),
        (f"{RESIZE}=0", Level.BLOCKER),
        ("LegacySidecarContainers=false", Level.INFO),
        ("LegacySidecarContainers=true", Level.BLOCKER),
        ("GangScheduling=false", Level.BLOCKER),
    ],
)
def test_only_the_permanent_value_is_dropped(gates, level):
    assert [one.level for one in findings_of(given("v1.32.9", KUBEADMS, gates), CHECK, "v1.38.0")] == [level]


@pytest.mark.parametrize(
    ("version", "gates", "named"),
    [
        ("v1.32.9", f"{RESIZE}=true", ("v1.33", "v1.37")),
        ("v1.33.4", f"{RESIZE}=true", ("v1.33",)),
        ("v1.33.4", f"{RESIZE}=false", (f"{RESIZE}=true",)),
        ("v1.33.4", "UserNamespacesPodSecurityStandards=true", ("v1.34",)),
        ("v1.34.4", "UserNamespacesPodSecurityStandards=true", ("v1.35",)),
        ("v1.36.3", "GangScheduling=true", ("v1.37",)),
    ],
)
def test_the_advice_for_an_own_file_does_not_disable_the_feature(version, gates, named):
    (finding,) = findings_of(given(version, OWN, gates), CHECK, "v1.38.0")
    assert finding.level is Level.BLOCKER
    golden.check(finding.fix.partition("; https")[0], *named)


def test_a_gate_from_the_template_of_a_machine_blocks():
    facts = given("v1.37.3", KUBEADMS, f"{RESIZE}=true")
    (finding,) = findings_of(facts, CHECK, "v1.38.0", machine_nodes=frozenset({"w1"}))
    assert finding.level is Level.BLOCKER


@pytest.mark.parametrize(("value", "level"), [("true", Level.INFO), ("false", Level.BLOCKER)])
def test_a_manual_edit_that_the_plan_keeps_is_judged_by_its_value(value, level):
    edit = KubeletSettings(differences=(Difference(what="kubelet/featureGates", now="", later=None),), runtime="")
    facts = with_host(given("v1.37.3", CONFIG, f"{RESIZE}={value}"), "w1", kubelet_settings=edit)
    assert [one.level for one in findings_of(replace(facts, kubelet_config_changed=0), CHECK, "v1.38.0")] == [level]
