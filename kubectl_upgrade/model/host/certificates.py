"""The certificates on a node: when they expire, and which node and cluster they identify."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Certificates:
    """All certificates on a node (certificates.sh). A worker has only its kubelet's."""

    now: int
    """the time on the node's clock, which determines whether a certificate has expired there"""
    certificates: tuple[Certificate, ...]
    authorities: tuple[CertificateAuthority, ...]
    serving_ends: int | None = None
    """when the kubelet's serving certificate expires; None if the kubelet rotates it (serverTLSBootstrap)"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Certificate:
    """The first certificate in a file."""

    name: str
    """kubeadm's name of the file: apiserver, etcd/server, admin.conf, …; `kubelet` for the kubelet's own"""
    authority: str
    """the CA that signs its renewal: ca, front-proxy-ca or etcd/ca; empty if the kubelet rotates it"""
    begins: int
    ends: int
    names: tuple[str, ...] = ()
    """host names and addresses for which the API server's certificate is valid; empty for others"""


@dataclass(frozen=True, slots=True, kw_only=True)
class CertificateAuthority:
    """One of kubeadm's certificate authorities."""

    name: str
    key: bool
    """its private key is on the node; without it, kubeadm treats the CA as external and renews no certificates"""
    ends: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity:
    """The kubelet's identity, and the CAs that it trusts (identity.sh)."""

    user: str
    """common name of its client certificate, or the user name that the API server reports: `system:node:NAME`"""
    authorities: tuple[str, ...]
    """sha256:… of each trusted CA certificate"""
    certificate: bool = True
    """it authenticates with a client certificate, instead of a token or a credential plugin"""

    def mismatch(self, node: str, authority: str) -> str:
        """Why the machine is not `node` in the cluster with this CA. Empty if it is."""
        if authority not in self.authorities:
            return "it belongs to another cluster: its kubelet does not trust this cluster's CA"
        if self.user != f"system:node:{node}":
            return f"it is another node: its kubelet authenticates as {self.user}"
        return ""
