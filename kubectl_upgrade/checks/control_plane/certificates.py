"""Checks of certificates."""

from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, datetime

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, finding_on
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.certificates import Certificate, Certificates
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown
from kubectl_upgrade.text.formatting import some_of

_DAY = 86_400
_SOON = 30 * _DAY
# a kubelet renews its certificate after 70 to 90 % of its lifetime (client-go, util/certificate, jitteryDuration)
_OVERDUE = 0.1
# the name under which the fact lists the certificate embedded in kubelet.conf, if the kubelet has since rotated to
# another one; the kubelet still needs the embedded one to start
_STARTS_WITH = "kubelet.conf"
_CURRENT = "/var/lib/kubelet/pki/kubelet-client-current.pem"
_EXPIRED_FIX = f"once a certificate has expired: {PLAN_REPAIR}"
_RENEW_FIX = f"renew them first with `kubectl upgrade-cp plan --renew-certificates`; {_EXPIRED_FIX}"


@Check(levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("kubeadm_config",), on_nodes=("certificates",))
def certificates(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No certificate expires during the upgrade, or soon after it without being renewed.

    Every upgrade renews the certificates that kubeadm can sign. By default they are then valid for one year, even if
    they were issued for ten. `plan --renew-certificates` renews them without an upgrade. Nothing renews a certificate
    whose CA key is stored elsewhere (for example the front proxy's), a kubeconfig that was copied from admin.conf, or a
    kubelet's self-signed serving certificate. If admin.conf expires during the upgrade, the API server rejects kubeadm
    partway through. Findings show expiry dates instead of remaining days, so that planning again produces the same
    text.
    """
    known: dict[str, Certificates] = {}
    for name, host in facts.known_hosts.items():
        answer = host.certificates
        if isinstance(answer, Certificates):
            known[name] = answer
        elif answer != NOT_ASKED:
            yield Finding(Level.WARN, f"could not read the node's certificates: {answer.reason}", node=name)
    external_cas = {"etcd/ca"} if facts.kubeadm_config.etcd == "external" else set()
    yield from _expiring_cas(known)
    yield from _kubelet_serving(known)
    for name, pki in known.items():
        yield from _kubelet(name, pki)
        yield from _not_renewed(name, pki, external_cas)
    validity = facts.kubeadm_config.certificate_seconds
    yield from _expiring(known, external_cas, 0 if context.renews_certificates else _DAY)
    if context.renews_certificates:
        yield from _renewed_by_plan(known, external_cas, validity)
    elif context.same_version or not context.restarts_control_planes:
        yield from _expiring_soon(known, external_cas, "`kubectl upgrade-cp plan --renew-certificates` renews them")
        return
    else:
        yield from _expiring_soon(known, external_cas, "this upgrade renews them")
    yield from _shortened(known, external_cas, validity)


def _expiring_cas(known: Mapping[str, Certificates]) -> Iterator[Finding]:
    """Report expiring CAs, with one finding for all control planes that share a CA."""
    ends: dict[tuple[str, int], list[str]] = {}
    now = max((pki.now for pki in known.values()), default=0)
    for node, pki in known.items():
        for authority in pki.authorities:
            ends.setdefault((authority.name, authority.ends), []).append(node)
    for (name, end), nodes in sorted(ends.items()):
        if end - now < _SOON:
            yield Finding(
                Level.BLOCKER if end - now < _DAY else Level.WARN,
                f"the CA certificate {name} on {', '.join(nodes)} expires {_date(end)}, and an upgrade does not renew "
                "it",
                fix="rotate the CA: https://kubernetes.io/docs/tasks/tls/manual-rotation-of-ca-certificates/",
            )


def _kubelet_serving(known: Mapping[str, Certificates]) -> Iterator[Finding]:
    """Warn about kubelet serving certificates that expire soon.

    Without serverTLSBootstrap a kubelet creates its serving certificate once, and nothing renews it
    (https://github.com/kubernetes/kubernetes/issues/99418). Only clients that verify it are affected.
    """
    ends = {
        node: pki.serving_ends
        for node, pki in known.items()
        if pki.serving_ends is not None and pki.serving_ends - pki.now < _SOON
    }
    if ends:
        yield finding_on(
            list(ends),
            Level.WARN,
            f"nothing renews the kubelet's serving certificate (earliest expiry date: {_date(min(ends.values()))}); "
            "clients that verify it, such as metrics-server, reject an expired one",
            "delete kubelet.crt and kubelet.key in /var/lib/kubelet/pki and restart the kubelet; if it has a "
            "tlsCertFile, replace that file instead",
        )


def _kubelet(node: str, pki: Certificates) -> Iterator[Finding]:
    """Report a kubelet's client certificates if they are overdue for renewal. The fact names no CA for those."""
    for certificate in pki.certificates:
        left = certificate.ends - pki.now
        if certificate.name == _STARTS_WITH:
            yield from _embedded(node, certificate, pki)
        elif not certificate.authority and left <= _OVERDUE * (certificate.ends - certificate.begins):
            yield Finding(
                Level.BLOCKER if left < _DAY else Level.WARN,
                f"the kubelet has not rotated its client certificate, which expires {_date(certificate.ends)}",
                node=node,
                fix="check `kubectl get csr` and the logs of the kubelet and of kube-controller-manager; "
                + _EXPIRED_FIX,
            )


def _embedded(node: str, certificate: Certificate, pki: Certificates) -> Iterator[Finding]:
    """Report the client certificate in kubelet.conf if it expires soon.

    Neither kubeadm nor the kubelet renews a certificate that is embedded in kubelet.conf. Another tool may renew
    short-lived ones, so these are only reported in the last tenth of their lifetime.
    """
    left = certificate.ends - pki.now
    overdue = _OVERDUE * (certificate.ends - certificate.begins)
    if left >= min(_SOON, overdue):
        return
    if any(other.name == "kubelet" and other.ends - pki.now >= _DAY for other in pki.certificates):
        fix = (
            "in /etc/kubernetes/kubelet.conf, replace client-certificate-data and client-key-data with "
            f"`client-certificate: {_CURRENT}` and `client-key: {_CURRENT}`"
        )
    elif left < 0:
        fix = _EXPIRED_FIX
    else:
        fix = (
            "generate a new kubelet.conf: "
            "https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/troubleshooting-kubeadm/#kubelet-client-cert"
        )
    yield Finding(
        Level.BLOCKER if left < min(_DAY, overdue) else Level.WARN,
        f"the client certificate in kubelet.conf expires {_date(certificate.ends)}, and the kubelet cannot restart "
        "after that",
        node=node,
        fix=fix,
    )


def _not_renewed(node: str, pki: Certificates, external_cas: Iterable[str]) -> Iterator[Finding]:
    """Certificates that kubeadm cannot renew, because the CA key is not on the node."""
    expiring = [
        c for c in _signed(pki) if not _kubeadm_renews(c, pki, external_cas) and _DAY <= c.ends - pki.now < _SOON
    ]
    if expiring:
        yield Finding(
            Level.WARN,
            f"{_listed(expiring)}, and kubeadm cannot renew them because the CA key is not on the node",
            node=node,
            fix="renew them on the machine that has the CA key",
        )


def _expiring(known: Mapping[str, Certificates], external_cas: Iterable[str], within: int) -> Iterator[Finding]:
    """Report certificates that have expired or expire within `within` seconds: kubeadm may need them first."""
    for node, pki in known.items():
        expiring = [certificate for certificate in _signed(pki) if certificate.ends - pki.now < within]
        if expiring:
            own = all(_kubeadm_renews(certificate, pki, external_cas) for certificate in expiring)
            yield Finding(
                Level.BLOCKER,
                f"{_listed(expiring)}, before this plan can renew it",
                node=node,
                fix=_RENEW_FIX if own else "renew them on the machine that has the CA key",
            )


def _renewed_by_plan(
    known: Mapping[str, Certificates], external_cas: Iterable[str], validity: int
) -> Iterator[Finding]:
    """List the expiry dates of the certificates that the plan renews. Nodes with the same dates share a finding."""
    alike: dict[tuple[str, ...], list[str]] = {}
    for node, pki in known.items():
        renewed = sorted((c.name, _date(c.ends)) for c in _signed(pki) if _kubeadm_renews(c, pki, external_cas))
        if renewed:
            alike.setdefault(tuple(f"- {name}: {day}" for name, day in renewed), []).append(node)
        elif pki.authorities:
            message = "kubeadm cannot renew any certificate on this node, because none of the CA keys is on the node"
            yield Finding(Level.BLOCKER, message, node, "renew them on the machine that has the CA keys")
    for lines, nodes in alike.items():
        yield finding_on(
            nodes,
            Level.INFO,
            "this plan renews the certificates; kubeconfigs that were copied from admin.conf keep their old "
            "certificate",
            "copy admin.conf again after the plan has been applied",
            diff=(*lines, f"+ each: {validity // _DAY} days after its renewal"),
        )


def _expiring_soon(known: Mapping[str, Certificates], external_cas: Iterable[str], who: str) -> Iterator[Finding]:
    """Report certificates that expire soon, in one finding for all nodes. `who` says what renews them."""
    expiring = [(node, end) for node, end, left in _renewable(known, external_cas) if _DAY <= left < _SOON]
    if expiring:
        nodes = dict.fromkeys(node for node, _ in expiring)
        first = min(end for _, end in expiring)
        message = f"certificates on {', '.join(nodes)} expire soon, the first on {_date(first)}: {who}"
        yield Finding(Level.INFO, message)


def _shortened(known: Mapping[str, Certificates], external_cas: Iterable[str], validity: int) -> Iterator[Finding]:
    """Report certificates whose validity a renewal would shorten, in one finding for all nodes."""
    longer = [(node, end) for node, end, left in _renewable(known, external_cas) if left > validity + _DAY]
    if longer:
        nodes = dict.fromkeys(node for node, _ in longer)
        last = max(end for _, end in longer)
        yield Finding(
            Level.WARN,
            f"certificates on {', '.join(nodes)} are valid until {_date(last)}, but this upgrade renews them for only "
            f"{validity // _DAY} days",
            fix="for a longer validity, set certificateValidityPeriod in ClusterConfiguration "
            "(kubeadm.k8s.io/v1beta4): kubectl -n kube-system edit cm kubeadm-config; otherwise make sure that "
            "they are renewed before they expire",
        )


def _renewable(known: Mapping[str, Certificates], external_cas: Iterable[str]) -> Iterator[tuple[str, int, int]]:
    """For each certificate that kubeadm renews: its node, its expiry date, and the seconds until then."""
    for node, pki in known.items():
        for certificate in _signed(pki):
            if _kubeadm_renews(certificate, pki, external_cas):
                yield node, certificate.ends, certificate.ends - pki.now


def _signed(pki: Certificates) -> list[Certificate]:
    """The certificates for which the fact names a CA, which excludes those of the kubelet."""
    return [certificate for certificate in pki.certificates if certificate.authority]


def _kubeadm_renews(certificate: Certificate, pki: Certificates, external_cas: Iterable[str]) -> bool:
    """Whether kubeadm renews it: all that it can sign, except client certificates for an external etcd."""
    keys = {authority.name for authority in pki.authorities if authority.key}
    return certificate.authority in keys and certificate.authority not in external_cas


def _listed(certificates: list[Certificate]) -> str:
    return ", ".join(f"{certificate.name} expires {_date(certificate.ends)}" for certificate in certificates)


def _date(seconds: int) -> str:
    return datetime.fromtimestamp(seconds, UTC).date().isoformat()


@Check(levels=(Level.WARN,), reads=("unsigned_kubelets",))
def serving_certificates(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """No kubelet is waiting for its serving certificate to be approved.

    With serverTLSBootstrap, a kubelet gets its serving certificate only after its CertificateSigningRequest is approved
    (https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-certs/#kubelet-serving-certs). Until then it
    serves no logs, exec or metrics, which you need if its node does not recover from an upgrade.
    """
    waiting = facts.unsigned_kubelets
    if isinstance(waiting, Unknown):
        yield Finding(Level.WARN, f"could not check whether kubelets wait for serving certificates: {waiting.reason}")
    elif waiting:
        yield Finding(
            Level.WARN,
            f"CertificateSigningRequests for kubelet serving certificates are pending: {some_of(waiting, 10)}",
            fix="run `kubectl get csr`, verify which requests come from your kubelets, and `kubectl certificate "
            "approve` those",
        )
