"""Certificates that expire, or wait for an approval."""

from dataclasses import replace

import pytest

from kubectl_upgrade.facts.kubeadm.cluster_configuration import kubeadm_config
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.certificates import Certificate, CertificateAuthority, Certificates
from kubectl_upgrade.model.unknown import Unknown
from tests.support import golden
from tests.support.checks import findings_of, host_of, results_of, with_host
from tests.support.output import lines_with
from tests.support.sample_facts import sample_facts

DAY = 86_400


def _ending(facts: Facts, name: str, days: float, *certificates: str, key: bool = True) -> Facts:
    """Let these certificates end in so many days. `key`: whether the keys of their authorities are on the node."""
    host = host_of(facts, name)
    found = host.certificates
    assert isinstance(found, Certificates)
    changed = tuple(
        replace(c, ends=found.now + int(days * DAY)) if c.name in certificates else c for c in found.certificates
    )
    authorities = tuple(replace(authority, key=key) for authority in found.authorities)
    return with_host(facts, name, certificates=replace(found, certificates=changed, authorities=authorities))


@pytest.mark.parametrize(
    ("days", "key", "message"),
    [
        (31, True, []),
        (29, True, ["info certificates on cp1 expire soon, the first on 2026-10-20: this upgrade renews them"]),
        (31, False, []),
        (
            29,
            False,
            ["warn cp1: admin.conf expires 2026-10-20, and kubeadm cannot renew them because the CA key"],
        ),
        (0.9, True, ["blocker cp1: admin.conf expires 2026-09-22, before this plan can renew it"]),
        (-3, False, ["blocker cp1: admin.conf expires 2026-09-18, before this plan can renew it"]),
    ],
)
def test_expiring_certificates_are_reported(days: float, key: bool, message: list[str]) -> None:  # noqa: FBT001 - a table's column
    found = results_of(_ending(sample_facts(), "cp1", days, "admin.conf", key=key), "certificates")
    assert len(found) == len(message)
    assert all(line.startswith(start) for line, start in zip(found, message, strict=True))


def test_certificates_that_the_upgrade_renews_share_one_line() -> None:
    facts = sample_facts()
    for name in ("cp1", "cp2", "cp3"):
        facts = _ending(facts, name, 20, "admin.conf", "apiserver", "etcd/server")
    assert len(results_of(facts, "certificates")) == 1


def test_certificates_of_an_external_etcd_are_not_renewed() -> None:
    facts = _ending(sample_facts(), "cp1", 20, "etcd/server")
    facts = replace(facts, kubeadm_config=replace(facts.kubeadm_config, etcd="external"))
    golden.check(results_of(facts, "certificates")[0], "2026-10-11", "warn", "cp1")


@pytest.mark.parametrize(
    ("validity", "key", "reported"),
    [("", True, True), ("certificateValidityPeriod: 867240h0m0s", True, False), ("", False, False)],
)
def test_certificates_that_a_renewal_shortens_are_reported(validity: str, key: bool, reported: bool) -> None:  # noqa: FBT001 - a table's columns
    """Certificates for 99 years, made by a changed kubeadm."""
    facts = sample_facts()
    for name in ("cp1", "cp2", "cp3"):
        facts = _ending(facts, name, 99 * 365, "admin.conf", "apiserver", "etcd/server", key=key)
    config = {"data": {"ClusterConfiguration": f"kubernetesVersion: v1.34.4\n{validity}\n"}}
    facts = replace(facts, kubeadm_config=kubeadm_config(config))
    found = results_of(facts, "certificates")
    assert len(found) == reported
    assert all(lines_with(line, "warn ", "cp1, cp2, cp3", "2125-08-28", "365 days") for line in found)


@pytest.mark.parametrize(("days", "level"), [(40, ""), (15, "warn"), (0.5, "blocker"), (-1, "blocker")])
def test_a_kubelet_that_does_not_renew_its_certificate_is_reported(days: float, level: str) -> None:
    found = results_of(_ending(sample_facts(), "w1", days, "kubelet"), "certificates")
    assert [line.split(":")[0] for line in found] == ([f"{level} w1"] if level else [])


@pytest.mark.parametrize(("days", "level"), [(-400, "blocker"), (0.5, "blocker"), (29, "warn"), (31, "")])
@pytest.mark.parametrize("node", ["cp1", "w1"])
def test_an_expired_certificate_that_a_kubelet_needs_to_start_is_reported(node: str, days: float, level: str) -> None:
    """An old certificate beside the renewed one, which only the running kubelet uses."""
    facts = sample_facts()
    host = host_of(facts, node)
    assert isinstance(host.certificates, Certificates)
    now = host.certificates.now
    old = Certificate(name="kubelet.conf", authority="", begins=now - 900 * DAY, ends=now + int(days * DAY))
    changed = replace(host.certificates, certificates=(*host.certificates.certificates, old))
    found = findings_of(with_host(facts, node, certificates=changed), "certificates")
    assert [one.level.value for one in found] == ([level] if level else [])
    assert all("kubelet-client-current.pem" in one.fix for one in found)
    (alone,) = findings_of(
        with_host(facts, node, certificates=replace(changed, certificates=(replace(old, ends=now),))), "certificates"
    )
    golden.check(alone.fix, "kubelet.conf")


def test_a_short_lived_certificate_is_judged_by_its_lifetime() -> None:
    facts = sample_facts()
    host = host_of(facts, "w1")
    assert isinstance(host.certificates, Certificates)
    now = host.certificates.now
    (own,) = host.certificates.certificates
    short = replace(own, begins=now - DAY // 2, ends=now + DAY // 2)
    facts = with_host(facts, "w1", certificates=replace(host.certificates, certificates=(short,)))
    assert results_of(facts, "certificates") == []


@pytest.mark.parametrize(("days", "level"), [(31, ""), (29, "warn"), (0, "blocker")])
def test_an_expiring_authority_is_reported_once(days: int, level: str) -> None:
    facts = sample_facts()
    for name in ("cp1", "cp2", "cp3"):
        host = facts.hosts[name]
        assert isinstance(host, HostFacts)
        assert isinstance(host.certificates, Certificates)
        ca = CertificateAuthority(name="ca", key=True, ends=host.certificates.now + days * DAY)
        facts = with_host(facts, name, certificates=replace(host.certificates, authorities=(ca,), certificates=()))
    found = results_of(facts, "certificates")
    assert [line.partition(" expires ")[0] for line in found] == (
        [f"{level} the CA certificate ca on cp1, cp2, cp3"] if level else []
    )


def test_unreadable_certificates_are_reported() -> None:
    facts = with_host(sample_facts(), "cp1", certificates=Unknown("no awk"))
    golden.check(results_of(facts, "certificates"), "warn", "cp1")
    assert results_of(with_host(sample_facts(), "w1", certificates=HostFacts().certificates), "certificates") == []


def test_kubelets_without_a_serving_certificate_are_reported() -> None:
    facts = replace(sample_facts(), unsigned_kubelets=("w1", "w2"))
    golden.check(results_of(facts, "serving-certificates"), "warn", "w1", "w2")
    many = replace(facts, unsigned_kubelets=tuple(f"w{i}" for i in range(12)))
    golden.check(results_of(many, "serving-certificates")[0], "w9")
    denied = replace(facts, unsigned_kubelets=Unknown("may not list certificatesigningrequests"))
    golden.check(results_of(denied, "serving-certificates")[0])


@pytest.mark.parametrize(("days", "date"), [(31, ""), (5, "2026-09-26"), (-100, "2026-06-13")])
def test_the_kubelets_serving_certificate_is_named_before_it_expires(days, date):
    facts = sample_facts()
    for node in ("w1", "w2"):
        found = host_of(facts, node).certificates
        facts = with_host(facts, node, certificates=replace(found, serving_ends=found.now + days * DAY))
    expected = f"warn w1, w2: nothing renews the kubelet's serving certificate (earliest expiry date: {date})"
    assert [one.partition(";")[0] for one in results_of(facts, "certificates")] == [expected] * bool(date)
