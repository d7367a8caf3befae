"""Reads the cluster's CA, and kubelets' requests for serving certificates."""

import ssl
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from hashlib import sha256

from kubectl_upgrade.facts.forbidden import if_there
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.certificates import Certificates
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.world import Cluster, Json

CA_PATH = "/api/v1/namespaces/kube-system/configmaps/kube-root-ca.crt"
_END = "-----END CERTIFICATE-----"


def ca_hash(config_map: Json) -> str:
    """The hash (`sha256:…`) of the first certificate in DER form, so white space and further certificates do not
    matter.
    """
    try:
        pem = config_map["data"]["ca.crt"]
        return f"sha256:{sha256(ssl.PEM_cert_to_DER_cert(pem[: pem.index(_END)].strip() + chr(10) + _END)).hexdigest()}"
    except (KeyError, TypeError, ValueError) as error:
        raise PreflightError(
            f"reading the CA certificate in the ConfigMap kube-system/kube-root-ca.crt: {parse_failure(error)}",
            "kube-controller-manager publishes this ConfigMap: check its logs",
        ) from error


_REQUESTS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
_SIGNER = "kubernetes.io/kubelet-serving"
_USER = "system:node:"


@dataclass(frozen=True, slots=True)
class _Request:
    node: str
    made: str
    answered: bool


async def read_unsigned_kubelets(cluster: Cluster) -> Maybe[tuple[str, ...]]:
    """Nodes whose newest request has neither been approved nor denied; Unknown when requests may not be listed."""
    asked = cluster.list_mapped(_REQUESTS, _request, fields=f"spec.signerName={_SIGNER}")
    requests = await if_there(asked, "list certificatesigningrequests")
    return requests if isinstance(requests, Unknown) else _unsigned(requests or ())


def _unsigned(requests: Sequence[_Request]) -> tuple[str, ...]:
    """The nodes whose newest request has no answer.

    A kubelet repeats its request after a while, and old ones stay until garbage collection.
    """
    newest = {request.node: request for request in sorted(requests, key=lambda request: request.made)}
    return tuple(sorted(node for node, request in newest.items() if not request.answered))


def _request(raw: Json) -> _Request | None:
    """Keeps only the fields that are needed: a whole request, with its certificate, has kilobytes."""
    user = str(raw["spec"].get("username", ""))
    if raw["spec"].get("signerName") != _SIGNER or not user.startswith(_USER):
        return None
    status = raw.get("status") or {}
    return _Request(
        node=user.removeprefix(_USER),
        made=str(raw["metadata"].get("creationTimestamp", "")),
        answered=bool(status.get("certificate")) or bool(status.get("conditions")),
    )


def unrenewed_serving_certificates(facts: Facts) -> tuple[str, ...]:
    """One line for the summary of a run; none if every kubelet that was asked rotates its serving certificate."""
    answers = ((name, host.certificates) for name, host in facts.known_hosts.items())
    ends = [(pki.serving_ends, name) for name, pki in answers if isinstance(pki, Certificates) and pki.serving_ends]
    if not ends:
        return ()
    seconds, node = min(ends)
    date = datetime.fromtimestamp(seconds, UTC).date()
    return (f"serving certificates are never renewed; earliest expiry date: {date} ({node})",)
