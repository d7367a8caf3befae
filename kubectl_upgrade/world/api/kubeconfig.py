"""Finds the API server and the user in kubeconfig files and kubectl's flags, following client-go's rules."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from kubectl_upgrade.model.errors import AccessError, UsageError
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.world.api.kubeconfig_file import KINDS, Entry, read_file

_FIX = "check kubectl config view, and whether kubectl get nodes works"
_CA_KEYS = ("certificate-authority", "certificate-authority-data")
_SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_parsed: ContextVar[dict[tuple[Path, ...], _Merged] | None] = ContextVar("parsed", default=None)


@dataclass(frozen=True, slots=True, kw_only=True)
class KubernetesOptions:
    """kubectl's global flags. An empty string means that the flag was not given."""

    kubeconfig: str = ""
    kuberc: str = ""
    context: str = ""
    cluster: str = ""
    user: str = ""
    server: str = ""
    token: str = field(default="", repr=False)
    certificate_authority: str = ""
    client_certificate: str = ""
    client_key: str = ""
    insecure_skip_tls_verify: bool = False
    tls_server_name: str = ""
    proxy_url: str = ""
    as_user: str = ""
    as_uid: str = ""
    as_groups: tuple[str, ...] = ()
    as_user_extra: tuple[str, ...] = ()
    """`key=value` each"""
    request_timeout_seconds: float = 30.0
    """0: no limit"""
    connections: int = 16
    """the maximum number of concurrent requests"""
    retry: bool = True
    """repeat reads and dry runs when their connection breaks, and reads when the server is overloaded"""


@dataclass(frozen=True, slots=True)
class Kubeconfig:
    """The merged configuration: entries with kubeconfig's own keys, and with absolute paths."""

    sources: str
    """the files, for messages"""
    server: Entry
    user: Entry = field(repr=False)
    kuberc: str = ""
    """the file with kubectl's preferences; empty for the default location"""
    context: str = ""
    """the context that selects the cluster; empty if flags or a service account do"""

    @property
    def url(self) -> str:
        """The server's URL. Like kubectl, it takes HOST:PORT without a scheme as http."""
        url = str(self.server["server"]).rstrip("/")
        return url if "://" in url else f"http://{url}"

    @property
    def insecure(self) -> bool:
        """Whether the server's certificate is not checked."""
        return self.url.startswith("https:") and bool(self.server.get("insecure-skip-tls-verify"))


def read(options: KubernetesOptions, service_account: Path = _SERVICE_ACCOUNT) -> Kubeconfig:
    """Merge files and flags as kubectl does. AccessError when the configuration is missing or wrong.

    Flags override files, and the first file that sets something wins. A pod without a configuration uses its service
    account.
    """
    merged = _merge(_paths(options))
    name = options.context or merged.current
    context = merged.entries["contexts"].get(name, {})
    cluster = options.cluster or context.get("cluster") or ""
    user = options.user or context.get("user") or ""
    if name and not context:
        raise merged.lacks("contexts", f"context was not found for specified context: {name}")
    if options.user and user not in merged.entries["users"]:
        raise merged.lacks("users", f'auth info "{user}" does not exist')
    server = _server(merged.entries["clusters"].get(cluster, {}), options)
    identity = _user(merged.entries["users"].get(user, {}), options)
    if not server.get("server") and not cluster:
        server, identity = _in_cluster(service_account, server, identity)
    if not server.get("server"):
        if options.cluster:
            raise merged.lacks("clusters", f'no server found for cluster "{cluster}"')
        what = f'no server found for cluster "{cluster}"' if cluster else merged.why_empty
        raise kubeconfig_error(
            merged.sources, what, _FIX if cluster else "pass a file with --kubeconfig or set KUBECONFIG"
        )
    proxy = str(server.get("proxy-url") or "")
    if proxy and not proxy.startswith(("http://", "https://", "socks5://")):
        raise kubeconfig_error(
            merged.sources, f"invalid 'proxy-url' \"{proxy}\": unsupported scheme, not http, https or socks5"
        )
    if server.get("insecure-skip-tls-verify") and any(server.get(key) for key in _CA_KEYS):
        raise kubeconfig_error(merged.sources, "certificate-authority and insecure-skip-tls-verify cannot both be set")
    if any(identity.get(key) for key in ("as-uid", "as-groups", "as-user-extra")) and not identity.get("as"):
        raise kubeconfig_error(
            merged.sources, f"requesting uid, groups or user-extra for {user} without impersonating a user"
        )
    return Kubeconfig(
        merged.sources, server, identity, options.kuberc, "" if options.cluster or options.server else name
    )


@contextmanager
def files_read_once() -> Iterator[None]:
    """Parse the kubeconfig files only once in this block, however many contexts are read from them."""
    token = _parsed.set({})
    try:
        yield
    finally:
        _parsed.reset(token)


def names(kind: Literal["clusters", "users", "contexts"], options: KubernetesOptions) -> list[str]:
    """The names of all clusters, users or contexts in the files."""
    return list(_merge(_paths(options)).entries[kind])


def for_kubectl(options: KubernetesOptions) -> tuple[Entry, list[Path]]:
    """A small kubeconfig, and the files to merge after it, that make kubectl target the same cluster as `options`.

    It only contains credentials if flags override those of the context.
    """
    paths = _paths(options)
    by_context = KubernetesOptions(
        kubeconfig=options.kubeconfig,
        kuberc=options.kuberc,
        context=options.context,
        request_timeout_seconds=options.request_timeout_seconds,
        connections=options.connections,
        retry=options.retry,
    )
    head = {"apiVersion": "v1", "kind": "Config"}
    if options == by_context:
        return {**head, "current-context": options.context or _merge(paths).current}, paths
    name, kubeconfig = "upgrade-cp", read(options)
    entries = {"contexts": {"cluster": name, "user": name}, "clusters": kubeconfig.server, "users": kubeconfig.user}
    named = {kind: [{"name": name, KINDS[kind]: entry}] for kind, entry in entries.items()}
    return {**head, "current-context": name, **named}, paths


def kubeconfig_error(sources: str, what: str, fix: str = _FIX) -> AccessError:
    """The error for an invalid kubeconfig. It is not an ApiError, because retrying would not help."""
    return AccessError(f"reading kubeconfig {sources}: {what}", fix)


@dataclass(frozen=True, slots=True)
class _Merged:
    sources: str
    current: str
    entries: dict[str, dict[str, Entry]]
    """by kind and name"""

    @property
    def why_empty(self) -> str:
        """Why no server is configured."""
        exists = any(Path(path).exists() for path in self.sources.split(os.pathsep))
        return "no configuration has been provided" if exists else "there is no such file"

    def lacks(self, kind: str, what: str) -> AccessError:
        """The error for a missing name. It lists the names that exist."""
        existing = some_of(sorted(self.entries[kind]))
        fix = f"choose one of these with --{kind.removesuffix('s')}: {existing}" if existing else _FIX
        return kubeconfig_error(self.sources, what, fix)


def _paths(options: KubernetesOptions) -> list[Path]:
    if options.kubeconfig:
        path = Path(options.kubeconfig)
        if not path.exists():
            raise kubeconfig_error(str(path), "there is no such file", "pass one with --kubeconfig or set KUBECONFIG")
        return [path]
    listed = os.environ.get("KUBECONFIG", "")
    return [Path(name) for name in listed.split(os.pathsep) if name] if listed else [Path.home() / ".kube" / "config"]


def _merge(paths: list[Path]) -> _Merged:
    parsed, key = _parsed.get(), tuple(paths)
    if parsed is None:
        return _merge_files(paths)
    if key not in parsed:
        parsed[key] = _merge_files(paths)
    return parsed[key]


def _merge_files(paths: list[Path]) -> _Merged:
    current = ""
    entries: dict[str, dict[str, Entry]] = {kind: {} for kind in KINDS}
    for path in paths:
        try:
            file = read_file(path)
        except FileNotFoundError:
            continue
        except (OSError, ValueError) as error:
            raise kubeconfig_error(str(path), getattr(error, "strerror", None) or parse_failure(error)) from error
        current = current or file.current
        for kind in KINDS:
            entries[kind] = file.entries[kind] | entries[kind]  # the first file with a name wins
    return _Merged(os.pathsep.join(map(str, paths)), current, entries)


def _server(entry: Entry, options: KubernetesOptions) -> Entry:
    """A cluster's entry, overridden by flags, as in client-go's getCluster()."""
    if options.certificate_authority or options.insecure_skip_tls_verify:
        entry = {key: value for key, value in entry.items() if not key.startswith("certificate-authority")}
        entry["insecure-skip-tls-verify"] = options.insecure_skip_tls_verify
    if options.server:  # the file's tls-server-name belongs to the file's server
        entry = {key: value for key, value in entry.items() if key != "tls-server-name"}
    given = {
        "server": options.server,
        "certificate-authority": _absolute(options.certificate_authority),
        "tls-server-name": options.tls_server_name,
        "proxy-url": options.proxy_url,
    }
    return entry | {key: value for key, value in given.items() if value}


def _user(entry: Entry, options: KubernetesOptions) -> Entry:
    """A user's entry, overridden by flags."""
    given = {
        "token": options.token,
        "client-certificate": _absolute(options.client_certificate),
        "client-key": _absolute(options.client_key),
        "as": options.as_user,
        "as-uid": options.as_uid,
        "as-groups": list(options.as_groups),
        "as-user-extra": _extra(options.as_user_extra),
    }
    given = {key: value for key, value in given.items() if value}
    replaced = {"tokenFile"} if options.token else set()
    replaced |= {f"{key}-data" for key in given}
    return {key: value for key, value in entry.items() if key not in replaced} | given


def _extra(words: tuple[str, ...]) -> dict[str, list[str]]:
    extra: dict[str, list[str]] = {}
    for word in words:
        key, sign, value = word.partition("=")
        if not sign:
            raise UsageError(f"--as-user-extra {word!r} is not key=value")
        extra.setdefault(key, []).append(value)
    return extra


def _absolute(path: str) -> str:
    return str(Path(path).absolute()) if path else ""


def _in_cluster(directory: Path, server: Entry, user: Entry) -> tuple[Entry, Entry]:
    """In a pod, add the API server and the token of its service account to both entries.

    https://kubernetes.io/docs/tasks/run-application/access-api-from-pod/
    """
    host, port = (os.environ.get(f"KUBERNETES_SERVICE_{name}", "") for name in ("HOST", "PORT"))
    if not (host and port and (directory / "token").is_file()):
        return server, user
    url = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
    ca = {} if server.get("insecure-skip-tls-verify") else {"certificate-authority": str(directory / "ca.crt")}
    token = {} if user.get("token") else {"tokenFile": str(directory / "token")}
    return {"server": url} | ca | server, token | user
