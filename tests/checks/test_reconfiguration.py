"""What a reconfiguration changes on each node, and what nobody can change so."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks.base import Finding
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.certificates import Certificates
from kubectl_upgrade.model.host.configuration import Difference, KubeletSettings, Rendered
from kubectl_upgrade.model.host.kubelet_config import KubeletConfig
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version
from tests.support import golden
from tests.support.checks import findings_of, host_of, results_of, with_host
from tests.support.sample_facts import sample_facts

HERE = Version.parse("v1.34.4")
PROFILING = Difference(what="--profiling", now="true", later="false")


def with_manifest(facts: Facts, node: str, *differences: Difference, component: str = "kube-apiserver") -> Facts:
    return with_rendered(facts, node, rendered({component: differences}))


def rendered(differences: dict[str, tuple[Difference, ...]], **changes: object) -> Rendered:
    return replace(Rendered(kubeadm=HERE, cluster=HERE, manifests=HERE, differences=differences), **changes)


def with_rendered(facts: Facts, node: str, found: Maybe[Rendered]) -> Facts:
    return with_host(facts, node, rendered=found)


def with_kubelet(facts: Facts, node: str, *differences: Difference, changed: float = 0) -> Facts:
    settings = KubeletSettings(differences=differences, changed=changed, runtime="")
    return replace(with_host(facts, node, kubelet_settings=settings), kubelet_config_changed=100)


def findings(facts: Facts) -> list[Finding]:
    return findings_of(facts, "reconfiguration", HERE, reconfigures=True)


def results(facts: Facts) -> list[str]:
    return results_of(facts, "reconfiguration", HERE, reconfigures=True)


def test_each_difference_is_told_once_for_all_its_nodes() -> None:
    facts = sample_facts()
    for node in ("cp1", "cp2", "cp3"):
        facts = with_manifest(facts, node, PROFILING)
    for node in ("w1", "w2"):
        facts = with_kubelet(facts, node, Difference(what="kubelet/maxPods", now="110", later="200"))
    manifests, kubelets = findings(facts)
    golden.check(manifests.message, "cp1", "cp2", "cp3")
    assert manifests.diff == ("- --profiling: true", "+ --profiling: false")
    golden.check(kubelets.message, "w1", "w2", "config.yaml")
    assert kubelets.diff == ("- maxPods: 110", "+ maxPods: 200")


def test_a_kubelet_that_reads_another_file_cannot_be_reconfigured() -> None:
    config = KubeletConfig(path="/etc/kubelet.yaml", from_kubeadm=False)
    settings = KubeletSettings(differences=(), runtime="")
    facts = with_host(sample_facts(), "w1", kubelet_config=config, kubelet_settings=settings)
    assert findings(facts) == []
    unread = (Difference(what="kubelet/maxPods", now="110", later="55"),)
    facts = with_host(facts, "w1", kubelet_settings=replace(settings, unread=unread))
    golden.check(results(facts), "blocker", "w1", "/etc/kubelet.yaml")
    assert findings(facts)[0].diff == ("- maxPods: 110", "+ maxPods: 55")


def test_what_somebody_has_set_on_a_node_since_is_no_change() -> None:
    own = Difference(what="kubelet/maxPods", now="250", later="200")
    assert not findings(with_kubelet(sample_facts(), "w1", own, changed=200))


def test_a_flag_that_only_the_manifest_has_is_lost_with_a_warning() -> None:
    audit = Difference(what="--audit-log-path", now="/var/log/audit", later=None)
    (found,) = findings(with_manifest(sample_facts(), "cp2", audit))
    assert (found.level.value, found.node) == ("warn", "cp2")
    golden.check(found.fix, "kubeadm-config")


@pytest.mark.parametrize(
    ("flag", "now", "later", "reason"),
    [
        ("--service-cluster-ip-range", "10.96.0.0/12", "10.112.0.0/12", "Services keep their addresses"),
        ("--cluster-cidr", "10.0.0.0/16", "10.1.0.0/16", "nodes keep their pod CIDRs"),
        ("--cluster-cidr", None, "10.1.0.0/16", "nodes keep their pod CIDRs"),
        ("--service-account-issuer", "https://a", "https://b", "would reject the tokens"),
        ("--service-account-issuer", "https://a", "https://b and https://a", None),
    ],
)
def test_what_no_restart_can_change_blocks(flag: str, now: str | None, later: str, reason: str | None) -> None:
    facts = sample_facts()
    for node in ("cp1", "cp2"):
        facts = with_manifest(facts, node, Difference(what=flag, now=now, later=later))
    blocked = [line for line in results(facts) if line.startswith("blocker")]
    if reason is None:
        assert not blocked
    else:
        (line,) = blocked
        golden.check(line, flag, now or "nothing", later)
        assert reason in line


@pytest.mark.parametrize(
    ("found", "message"),
    [
        (Unknown("kubeadm cannot render"), "kubeadm cannot render"),
        (
            rendered({}, **dict.fromkeys(("kubeadm", "cluster", "manifests"), Version.parse("v1.31.4"))),
            "kubeadm before v1.32 does not have the required phases",
        ),
        (
            rendered({}, kubeadm=Version.parse("v1.34.5")),
            "kubeadm is at v1.34.5, kubeadm-config at v1.34.4, and the manifests at v1.34.4",
        ),
        (
            rendered({"etcd": (Difference(what="--v", now="1", later="2"),)}, earlier_etcd="3.6.8-0"),
            "kubeadm would downgrade etcd to 3.6.8-0, so it does not update the etcd manifest",
        ),
    ],
)
def test_a_control_plane_that_kubeadm_cannot_write_blocks(found: Maybe[Rendered], message: str) -> None:
    first, *_ = results(with_rendered(sample_facts(), "cp1", found))
    assert first == f"blocker cp1: the control plane cannot be reconfigured: {message}"


def test_names_that_certificates_lack_are_told() -> None:
    facts = sample_facts()
    known = host_of(facts, "cp1").certificates
    assert isinstance(known, Certificates)
    signed = tuple(
        replace(one, names=("API.example.org", "fd00::1")) if one.name == "apiserver" else one
        for one in known.certificates
    )
    facts = with_host(facts, "cp1", certificates=replace(known, certificates=signed))
    wanted = ("api.example.org", "fd00:0::1", "new.example.org")
    (found,) = findings(replace(facts, kubeadm_config=replace(facts.kubeadm_config, certificate_names=wanted)))
    assert found.diff == ("+ new.example.org",)


def test_other_plans_are_not_judged() -> None:
    assert not results_of(with_manifest(sample_facts(), "cp1", PROFILING), "reconfiguration", HERE)
