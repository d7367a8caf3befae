"""A rollback names what people have changed since the upgrade."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.model.host.configuration import Difference, Rendered
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from tests.support import golden
from tests.support.checks import findings_of, with_host
from tests.support.sample_facts import sample_facts

NAME = "changed-since-upgrade"
V = Version.parse("v1.37.3")
BEFORE = {"apiServer.extraArgs.v": '"2"', "scheduler.extraArgs.v": '"2"', "clusterName": '"kubernetes"'}
BACKUP = {"kubeadm-config": BEFORE}

RENDERED = Rendered(kubeadm=V, cluster=V, manifests=V, differences={})


def results(today, backup=BACKUP, waived=(), rendered=RENDERED):
    """What the check says when these are the ConfigMaps of the cluster, and the manifests of its first node."""
    facts = replace(sample_facts(), config_maps=today)
    for node in facts.control_planes:
        facts = with_host(facts, node.name, rendered=rendered if node.name == "cp1" else RENDERED)
    context = CheckContext(Version.parse("v1.36.3"), rollback=True, config_maps_before=backup)
    return [result for result in run_checks(facts, context, waived) if result.check == NAME]


def test_an_unchanged_configuration_passes():
    assert [result.result for result in results({"kubeadm-config": BEFORE})] == ["pass"]


def test_changes_are_named_and_may_be_waived():
    now = {**BEFORE, "apiServer.extraArgs.v": '"4"', "apiServer.extraArgs.oidc-issuer-url": '"https://example.com"'}
    del now["scheduler.extraArgs.v"]
    (found,) = results({"kubeadm-config": now})
    assert found.result == "blocker"
    golden.check(
        found.finding.message, "apiServer.extraArgs.oidc-issuer-url", "apiServer.extraArgs.v", "scheduler.extraArgs.v"
    )
    assert "get cm kubeadm-config -o yaml >kubeadm-config.yaml" in found.finding.fix
    assert "example.com" not in str(found)
    assert [result.result for result in results({"kubeadm-config": now}, waived=(NAME,))] == ["waived"]


def test_data_that_was_encrypted_since_has_to_be_decrypted_first():
    now = {**BEFORE, "apiServer.extraArgs.encryption-provider-config": '"/etc/kubernetes/encryption.yaml"'}
    (found,) = results({"kubeadm-config": now})
    golden.check(found.finding.fix)


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("today", "backup"),
    [
        (Unknown("not probed"), BACKUP),
        ({"kubeadm-config": Unknown("it is no YAML")}, BACKUP),
        ({"kubeadm-config": BEFORE}, {"kubeadm-config": Unknown("it is no YAML")}),
        ({"kubeadm-config": BEFORE}, {}),
        ({"kubeadm-config": BEFORE}, Unknown("no answer")),
    ],
)
def test_what_cannot_be_compared_blocks(today, backup):
    (found,) = results(today, backup)
    assert found.result == "blocker"
    golden.check(found.finding.message)


def test_removed_and_new_add_ons_are_not_reported():
    backup = {**BACKUP, "kube-proxy": {"mode": '"ipvs"'}}
    today = {"kubeadm-config": BEFORE, "coredns": {".:53 errors": ""}}
    assert [result.result for result in results(today, backup)] == ["pass"]


def test_manifests_that_were_changed_by_hand_are_named():
    added, missing, ours = (
        Difference(what="--audit-log-path", now="/var/log/audit.log", later=None),
        Difference(what="--v", now=None, later="4"),
        Difference(what="--emulated-version", now="kube=1.36", later=None),
    )
    changed = replace(RENDERED, differences={"kube-apiserver": (added, missing), "kube-scheduler": (ours,), "etcd": ()})
    (found,) = results({"kubeadm-config": BEFORE}, rendered=changed)
    assert (found.result, found.finding.node) == ("blocker", "cp1")
    golden.check(found.finding.message, "--audit-log-path")


@pytest.mark.parametrize("rendered", [Unknown("no answer"), replace(RENDERED, kubeadm=Version.parse("v1.36.3"))])
def test_manifests_that_cannot_be_compared_are_reported(rendered):
    (found,) = results({"kubeadm-config": BEFORE}, rendered=rendered)
    assert (found.result, found.finding.node) == ("warn", "cp1")


def test_a_kube_proxy_that_the_upgrade_has_added_is_reported():
    """The upgrade by kubeadm installs one beside a network plugin that replaces it."""
    (found,) = results({"kubeadm-config": BEFORE, "kube-proxy": {}})
    assert found.result == "blocker"
    golden.check(found.finding.fix, "-n", "kube-system", "ds/kube-proxy")


def test_the_check_runs_only_for_rollbacks():
    assert NAME not in {result.check for result in run_checks(sample_facts(), CheckContext(Version.parse("v1.35.4")))}


@pytest.mark.parametrize(("add_on", "field"), [("coredns", "dns.disabled"), ("kube-proxy", "proxy.disabled")])
def test_changes_to_a_disabled_add_on_are_not_reverted(add_on, field):
    for configuration, expected in ((BEFORE, "blocker"), ({**BEFORE, field: "true"}, "pass")):
        today, backup = ({"kubeadm-config": configuration, add_on: {"setting": value}} for value in ("1", "2"))
        assert [result.result for result in results(today, backup)] == [expected]


def test_a_disabled_kube_proxy_must_not_stay_newer_than_the_api_servers():
    maps = {"kubeadm-config": {"proxy.disabled": "true"}}
    facts = replace(sample_facts(), config_maps=maps, kube_proxy=V)
    for target, count in (("v1.36.3", 1), ("v1.37.1", 0)):
        found = findings_of(facts, NAME, target, rollback=True, config_maps_before=maps)
        assert sum("kube-proxy" in one.message for one in found) == count
