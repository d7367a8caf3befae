"""The credentials of the kubeconfig's user. They are read again or renewed during a long run."""

import os
import time
from base64 import b64decode, b64encode
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from threading import Lock
from typing import Any
from urllib.parse import quote

from kubectl_upgrade.documents.limits import read_limited
from kubectl_upgrade.model.errors import AccessError, RenewalError
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.text.parse_errors import ParseError, parse_failure
from kubectl_upgrade.world.api.exec_plugin import ExecPlugin, PluginError, PluginMissingError
from kubectl_upgrade.world.api.kubeconfig import Kubeconfig

# a server that rejects every request must not make the plugin open one login prompt after another
_LOGIN_INTERVAL = timedelta(minutes=1)
# the pause after each failed login doubles up to this
_LONGEST_PAUSE_SECONDS = 15
_NO_FILE = "pass a file with --kubeconfig FILE, or use --token or --client-certificate"
_LOGIN = (
    "log in again, as for kubectl: `kubectl auth whoami`. If the identity provider is down, for example because its "
    "node is drained, pass --kubeconfig with a client certificate, such as a control plane's /etc/kubernetes/admin.conf"
)
_INSTALL = "install the credential plugin that the kubeconfig names, or add its directory to PATH"
_HTTPS = "like kubectl, this plugin only sends credentials over https: correct the server's address"
_TOKEN = "the token may have expired: replace it with a new one"  # noqa: S105 - a message
_PASSWORD = "correct the username and password in the kubeconfig"  # noqa: S105 - a message
_CERTIFICATE = (
    "the client certificate may have expired, or belong to another cluster: get a new kubeconfig; "
    f"if admin.conf on the nodes has expired too: {PLAN_REPAIR}"
)
_KUBECONFIG = "correct this user in the kubeconfig, or choose another one: --kubeconfig FILE, --context NAME"


@dataclass(frozen=True, slots=True)
class Credential:
    """The credential that a request sends. An empty one sends nothing."""

    authorization: str = field(default="", repr=False)
    """the Authorization header"""
    certificate: bytes = field(default=b"", repr=False)
    """PEM: the certificate and its key"""
    renewal: str = field(default="", compare=False)
    """what to do when the API server does not accept it"""


class Credentials:
    """One login for all connections of this process: the first request runs the plugin, the others wait for it."""

    def __init__(self, kubeconfig: Kubeconfig) -> None:
        self.kubeconfig = kubeconfig
        self._user = kubeconfig.user
        self._last_token = str(self._user.get("token") or "")
        plugin = self._user.get("exec")
        self._plugin = ExecPlugin(plugin, kubeconfig.server, kuberc=kubeconfig.kuberc) if plugin else None
        self._lock = Lock()
        self._plugin_credential: Credential | None = None
        self._expires: datetime | None = None
        self._refused_at = datetime.min.replace(tzinfo=UTC)
        self._logged_in = False
        self._failure = Exception()
        self._retry_at = self._pause_seconds = 0.0

    def current(self) -> Credential:
        """Return the valid credential; log in if necessary. AccessError when the first login fails.

        RenewalError when a later login fails: it may succeed soon, so callers retry it like any ApiError.
        """
        if not self.kubeconfig.url.startswith("https:"):
            # like kubectl: send a secret only to a server that proves its identity
            return Credential(renewal=_HTTPS)
        try:
            credential = self._static()
        except (OSError, ValueError) as error:
            raise self._error(parse_failure(error), _KUBECONFIG) from error
        if credential != Credential():
            return credential
        if self._plugin is None:
            if any(Path(path).exists() for path in self.kubeconfig.sources.split(os.pathsep)):
                raise self._error("the user has neither a token nor a certificate", _KUBECONFIG)
            raise self._error("the file does not exist, and no token or certificate was passed as a flag", _NO_FILE)
        with self._lock:
            if self._plugin_credential is None or (self._expires is not None and self._expires <= datetime.now(UTC)):
                self._plugin_credential = None
                self._plugin_credential = self._log_in(self._plugin)
            return self._plugin_credential

    def refused(self, credential: Credential | None) -> bool:
        """Note that the server rejected this credential (401). Return whether a new login may help."""
        with self._lock:
            if self._plugin is None or datetime.now(UTC) - self._refused_at < _LOGIN_INTERVAL:
                return False
            if self._plugin_credential is credential:
                self._plugin_credential = None
                self._refused_at = datetime.now(UTC)
            return True

    def impersonation(self) -> list[tuple[str, str]]:
        """The headers for `--as` and the like.

        https://kubernetes.io/docs/reference/access-authn-authz/authentication/#user-impersonation
        """
        user = self._user
        if not user.get("as"):
            return []
        headers = [("Impersonate-User", str(user["as"])), ("Impersonate-Uid", str(user.get("as-uid") or ""))]
        headers += [("Impersonate-Group", str(group)) for group in user.get("as-groups") or []]
        headers += [
            (f"Impersonate-Extra-{quote(key.lower(), safe='')}", str(value))
            for key, values in (user.get("as-user-extra") or {}).items()
            for value in values
        ]
        return [(name, value) for name, value in headers if value]

    def close(self) -> None:
        if self._plugin is not None:
            self._plugin.stop()

    def _static(self) -> Credential:
        """The credential in the kubeconfig itself; empty if only a plugin can log in."""
        user, certificate = self._user, self._certificate()
        if token := self._token():
            return Credential(f"Bearer {token}", certificate, _TOKEN)
        if user.get("username") or user.get("password"):
            pair = f"{user.get('username') or ''}:{user.get('password') or ''}"
            return Credential(f"Basic {b64encode(pair.encode()).decode()}", certificate, _PASSWORD)
        return Credential(certificate=certificate, renewal=_CERTIFICATE)

    def _token(self) -> str:
        """Read the token file, which the kubelet of a pod replaces every hour; if it is gone, use the last token."""
        if path := self._user.get("tokenFile"):
            try:
                self._last_token = read_limited(Path(path)).decode("utf-8-sig").strip() or self._last_token
            except UnicodeError:
                raise ParseError(f"the token file {path} is not UTF-8; save it as UTF-8") from None
            except OSError:
                if not self._last_token:
                    raise
            if not self._last_token:
                raise ParseError(f"the token file {path} is empty")
        return self._last_token or self._id_token()

    def _id_token(self) -> str:
        provider = self._user.get("auth-provider") or {}
        if provider and provider.get("name") != "oidc":
            raise ParseError(f'no Auth Provider found for name "{provider.get("name")}"')
        return str((provider.get("config") or {}).get("id-token") or "")

    def _certificate(self) -> bytes:
        certificate, key = self._pem("client-certificate"), self._pem("client-key")
        if certificate and not key:
            raise ParseError("client-certificate is set, but client-key is not")
        return certificate + b"\n" + key if certificate else b""  # like client-go, ignore a key without a certificate

    def _pem(self, name: str) -> bytes:
        if data := self._user.get(f"{name}-data"):
            return b64decode(data)
        path = self._user.get(name)
        return read_limited(Path(path)) if path else b""

    def _log_in(self, plugin: ExecPlugin) -> Credential:
        """During the pause after a failure, repeat its error without running the plugin."""
        if time.monotonic() >= self._retry_at:
            try:
                status = plugin.run(first=not self._logged_in)
                expiry = status.get("expirationTimestamp")
                self._expires = datetime.fromisoformat(expiry) if expiry else None
            except (PluginError, OSError, ValueError) as error:
                self._failure, self._retry_at = error, time.monotonic() + self._pause_seconds
                self._pause_seconds = min(2 * self._pause_seconds or 1, _LONGEST_PAUSE_SECONDS)
            else:
                self._logged_in, self._pause_seconds = True, 0
                return _credential(status)
        fix = _INSTALL if isinstance(self._failure, PluginMissingError) else _LOGIN
        reason = str(self._failure) if isinstance(self._failure, PluginError) else parse_failure(self._failure)
        raise self._error(reason, fix) from self._failure

    def _error(self, what: str, fix: str) -> AccessError:
        message = f"the login with {self.kubeconfig.sources} fails: {what}"
        return RenewalError(message, fix) if self._logged_in else AccessError(message, fix)


def _credential(status: dict[str, Any]) -> Credential:
    token = status.get("token")
    pair = (status.get("clientCertificateData") or "", status.get("clientKeyData") or "")
    return Credential(f"Bearer {token}" if token else "", "\n".join(pair).strip().encode(), _LOGIN)
