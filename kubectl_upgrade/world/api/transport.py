"""Connects to the API server with the TLS and proxy settings of Go's clients.

Importing the official client, `kubernetes`, is slow, so commands import this module only when they connect.
"""

import os
import re
import ssl
from base64 import b64decode
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any
from urllib.parse import unquote, urlsplit

import urllib3
from kubernetes.client import ApiClient, Configuration
from kubernetes.client.exceptions import ApiException

from kubectl_upgrade.documents.limits import read_limited
from kubectl_upgrade.text.parse_errors import ParseError
from kubectl_upgrade.world.api.kubeconfig import Kubeconfig, KubernetesOptions

# what `call_api` raises when there is no response
NO_ANSWER = (urllib3.exceptions.HTTPError, ApiException, OSError)
_CERTIFICATE = re.compile("-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")
_DEFAULT_PORTS = {"http": 80, "https": 443}


def connect(kubeconfig: Kubeconfig, certificate: bytes, options: KubernetesOptions) -> Any:
    """Return the official client's transport. `certificate` is PEM with its key, or empty.

    OSError or ValueError for an invalid certificate.
    """
    proxy = proxy_of(kubeconfig.url, str(kubeconfig.server.get("proxy-url") or ""))
    configuration = Configuration(
        host=kubeconfig.url,
        verify_ssl=not kubeconfig.insecure,
        tls_server_name=kubeconfig.server.get("tls-server-name"),
        proxy=proxy,
        no_proxy="",
        proxy_headers=login_headers(proxy),
        connection_pool_maxsize=options.connections,
        # KubernetesCluster decides which requests are safe to repeat
        retries=urllib3.Retry(total=0, redirect=False, respect_retry_after_header=False),
    )
    configuration.keep_alive = True
    client = ApiClient(configuration)
    if kubeconfig.url.startswith("https:"):
        client.rest_client.pool_manager.connection_pool_kw["ssl_context"] = _tls(kubeconfig, certificate)
    return client


def _tls(kubeconfig: Kubeconfig, certificate: bytes) -> ssl.SSLContext:
    # without a CA in the kubeconfig, trust the system's CAs
    context = ssl.create_default_context(cadata="\n".join(ca_certificates(kubeconfig)) or None)
    # accept what kubectl accepts: kubeadm's CAs lack extensions that newer versions of Python require
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if kubeconfig.insecure:
        urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)  # the command line has warned once
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    if certificate:
        with NamedTemporaryFile(prefix="upgrade-cp-") as file:  # OpenSSL reads only files; this one is deleted at once
            file.write(certificate)
            file.flush()
            context.load_cert_chain(file.name)
    return context


def ca_certificates(kubeconfig: Kubeconfig) -> list[str]:
    """The kubeconfig's CA certificates in PEM, without the comments between them: those may be in any encoding."""
    encoded = kubeconfig.server.get("certificate-authority-data")
    path = kubeconfig.server.get("certificate-authority")
    if not encoded and not path:
        return []
    data = b64decode(encoded) if encoded else read_limited(Path(str(path)))
    certificates = _CERTIFICATE.findall(data.decode(errors="replace"))
    if not certificates:  # an empty list would mean the system's CAs
        raise ParseError("certificate-authority contains no certificate; it must be a PEM file, saved as UTF-8")
    return certificates


def server_and_proxy(kubeconfig: Kubeconfig) -> str:
    """Name the server and the proxy to it, for messages."""
    proxy = urlsplit(proxy_of(kubeconfig.url, str(kubeconfig.server.get("proxy-url") or "")))
    if not proxy.netloc:
        return kubeconfig.url
    # omit the user and password that may precede the host
    return f"{kubeconfig.url} through the proxy {proxy.scheme.removesuffix('h')}://{proxy.netloc.rpartition('@')[2]}"


def proxy_of(url: str, wanted: str = "") -> str:
    """The proxy to a server; empty for none. `wanted` is the kubeconfig's proxy-url, which ignores NO_PROXY."""
    if not wanted:
        wanted = _environment(f"{urlsplit(url).scheme.upper()}_PROXY")
        if not wanted or _is_exempt(url, _environment("NO_PROXY")):
            return ""
        wanted = wanted if "://" in wanted else f"http://{wanted}"
    # In Go, the proxy looks up host names. urllib3 does the same for the scheme socks5h.
    return wanted.replace("socks5://", "socks5h://", 1)


def login_headers(proxy: str) -> dict[str, str] | None:
    """The headers that log in to the proxy; None without a user."""
    parts = urlsplit(proxy)
    if not parts.username or parts.scheme.startswith("socks"):
        return None
    return dict(urllib3.make_headers(proxy_basic_auth=f"{unquote(parts.username)}:{unquote(parts.password or '')}"))


def _environment(name: str) -> str:
    return os.environ.get(name) or os.environ.get(name.lower()) or ""


def _is_exempt(url: str, exceptions: str) -> bool:
    """Whether NO_PROXY exempts this URL, by the rules of golang.org/x/net/http/httpproxy.

    An exception is a network, an address or a name. A name covers all names below it; after a leading dot it covers
    only those. Addresses and names may have a port.
    """
    parts = urlsplit(url)
    host = (parts.hostname or "").lower()
    port = parts.port or _DEFAULT_PORTS.get(parts.scheme)
    try:
        address = ip_address(host)
    except ValueError:
        address = None
    if host == "localhost" or (address and address.is_loopback):
        return True
    for exception in filter(None, (word.strip().lower() for word in exceptions.split(","))):
        if exception == "*":
            return True
        if "/" in exception:
            if address and _is_in_network(address, exception):
                return True
            continue
        name, required_port = _split_port(exception)
        if required_port and required_port != str(port):
            continue
        name = name.removeprefix("*")
        subdomain_suffix = name if name.startswith(".") else f".{name}"
        if host == name or (not address and host.endswith(subdomain_suffix)):
            return True
    return False


def _is_in_network(address: IPv4Address | IPv6Address, cidr: str) -> bool:
    try:
        return address in ip_network(cidr, strict=False)
    except ValueError:
        return False


def _split_port(exception: str) -> tuple[str, str]:
    """Split `host`, `host:port`, `[address]:port` or a bare IPv6 address. The port is empty if there is none."""
    name, colon, port = exception.rpartition(":")
    if not colon or (":" in name and not name.endswith("]")):
        return exception.strip("[]"), ""
    return name.strip("[]"), port
