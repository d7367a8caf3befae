"""Runs the credential plugins in the kubeconfig's `exec` sections, as client-go does."""

import json
import os
import shutil
import subprocess
import sys
from base64 import b64encode
from collections import deque
from collections.abc import Callable
from pathlib import Path
from threading import Thread
from typing import Any

from kubectl_upgrade.documents.guarded_yaml import all_documents
from kubectl_upgrade.documents.limits import read_limited
from kubectl_upgrade.text.parse_errors import ParseError, parse_failure
from kubectl_upgrade.world.api.kubeconfig_file import Entry
from kubectl_upgrade.world.pending import track_wait

_GROUP = "client.authentication.k8s.io"
_LAST_LINES = 5
# the keys of a kubeconfig's cluster that a plugin gets if it sets `provideClusterInfo`
_CLUSTER = ("server", "tls-server-name", "insecure-skip-tls-verify", "certificate-authority-data", "proxy-url")


class PluginError(Exception):
    """The plugin gave no credential. The text is the same as client-go's."""


class PluginMissingError(PluginError):
    """The plugin is not installed."""


class ExecPlugin:
    """The `exec` plugin of one user.

    It may use the terminal whenever standard input is one, so that a login works during `plan > p.yaml`.
    https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins
    """

    def __init__(self, plugin: Entry, server: Entry, limit_seconds: float = 300, kuberc: str = "") -> None:
        self._plugin = plugin
        self._command = str(plugin.get("command", ""))
        self._version = str(plugin.get("apiVersion", ""))
        self._server = server
        self._limit_seconds = limit_seconds
        self._kuberc = kuberc
        self._running: subprocess.Popen[bytes] | None = None

    def run(self, *, first: bool = True) -> dict[str, Any]:
        """Run the plugin and return the `status` of its ExecCredential.

        It has a `token`, or `clientCertificateData` and `clientKeyData`, and their expiry time. Only the `first` login
        at a terminal has no timeout, because later the user may have left.
        """
        interactive = self._interactive()
        answer = self._answer(interactive=interactive, limit=None if interactive and first else self._limit_seconds)
        try:
            credential = json.loads(answer)
            version, status = credential["apiVersion"], credential.get("status") or {}
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise PluginError(f"decoding stdout of {self._command}: {parse_failure(error)}") from error
        if version != self._version:
            raise PluginError(
                f"exec plugin is configured to use API version {self._version}, plugin returned version {version}"
            )
        certificate, key = status.get("clientCertificateData"), status.get("clientKeyData")
        if bool(certificate) != bool(key):
            raise PluginError("exec plugin returned only certificate or key, not both")
        if not (status.get("token") or certificate):
            raise PluginError("exec plugin didn't return a token or cert/key pair")
        return dict(status)

    def stop(self) -> None:
        """Kill the plugin if it is running."""
        if self._running is not None and self._running.poll() is None:
            self._running.kill()
            self._running.wait()

    def _interactive(self) -> bool:
        if self._version not in {f"{_GROUP}/v1", f"{_GROUP}/v1beta1"}:
            raise PluginError(f'exec plugin: invalid apiVersion "{self._version}"')
        mode = self._plugin.get("interactiveMode") or ("IfAvailable" if self._version.endswith("beta1") else "")
        if mode not in {"Never", "IfAvailable", "Always"}:
            raise PluginError(f'unknown interactiveMode: "{mode}"')
        terminal = sys.stdin is not None and sys.stdin.isatty()
        if mode == "Always" and not terminal:
            raise PluginError("exec plugin cannot support interactive mode: standard input is not a terminal")
        return mode != "Never" and terminal

    def _answer(self, *, interactive: bool, limit: float | None) -> bytes:
        program = shutil.which(self._command)
        if program is None:
            hint = str(self._plugin.get("installHint") or "").strip()
            shown = "".join(sign for sign in hint if sign.isprintable() or sign == "\n")
            raise PluginMissingError(f"exec: executable {self._command} not found" + (f"\n{shown}" if shown else ""))
        if not Path(program).is_absolute():  # like Go, never run an executable from the current directory
            raise PluginError(f"exec: cannot run executable {self._command} found relative to current directory")
        require_allowed(self._command, program, self._kuberc)
        process = subprocess.Popen(  # noqa: S603 - the command from the kubeconfig, as kubectl runs it
            [program, *map(str, self._plugin.get("args") or [])],
            stdin=None if interactive else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=None if interactive else subprocess.PIPE,
            env=self._environment(interactive=interactive),
            start_new_session=not interactive,  # the plugin must not get Ctrl-C, which only stops us after this step
        )
        self._running = process
        last_errors = _copy_errors(process)
        with process, track_wait(f"waiting for the credential plugin {self._command}", limit):
            try:
                answer, _ = process.communicate(timeout=limit)
            except subprocess.TimeoutExpired:
                raise PluginError(f"exec: executable {program} did not respond within {limit:g} seconds") from None
            finally:
                self.stop()
        if process.returncode:
            words = f"exec: executable {program} failed with exit code {process.returncode}"
            raise PluginError(": ".join([words, *last_errors()]))
        return bytes(answer)

    def _environment(self, *, interactive: bool) -> dict[str, str]:
        spec: dict[str, Any] = {"interactive": interactive}
        if self._plugin.get("provideClusterInfo"):
            spec["cluster"] = self._cluster()
        info = {"apiVersion": self._version, "kind": "ExecCredential", "spec": spec}
        given = {str(item["name"]): str(item.get("value", "")) for item in self._plugin.get("env") or []}
        return os.environ | given | {"KUBERNETES_EXEC_INFO": json.dumps(info)}

    def _cluster(self) -> dict[str, Any]:
        known = {key: self._server[key] for key in _CLUSTER if self._server.get(key)}
        ca_file = self._server.get("certificate-authority")
        if ca_file and "certificate-authority-data" not in known:
            known["certificate-authority-data"] = b64encode(read_limited(Path(ca_file))).decode()
        for extension in self._server.get("extensions") or []:
            if extension.get("name") == f"{_GROUP}/exec":
                known["config"] = extension.get("extension")
        return known


def _copy_errors(process: subprocess.Popen[bytes]) -> Callable[[], list[str]]:
    """Copy the plugin's errors to stderr at once, as the user may have to act. Return a function for the last lines."""
    stream, process.stderr = process.stderr, None
    if stream is None:
        return lambda: ["see its own message above"]
    last: deque[str] = deque(maxlen=_LAST_LINES)

    def read() -> None:
        with stream:
            for line in stream:
                text = line.decode(errors="replace").rstrip()
                last.append(text)
                sys.stderr.write(f"{text}\n")

    reading = Thread(target=read, daemon=True)
    reading.start()

    def last_errors() -> list[str]:
        reading.join(1)
        return [" ".join(last)] if last else []

    return last_errors


def require_allowed(command: str, program: str, kuberc: str = "") -> None:
    """ValueError unless kubectl's preferences allow the plugin `command`, found at `program`. `kuberc` is that flag.

    https://kubernetes.io/docs/reference/kubectl/kuberc/
    """
    preferences = _preferences(kuberc)
    policy, listed = preferences.get("credentialPluginPolicy"), preferences.get("credentialPluginAllowlist")
    match policy:
        case None | "" | "AllowAll" if listed is None:
            return
        case "DenyAll" if listed is None:
            raise ParseError(f'plugin "{command}" not allowed: kuberc sets credentialPluginPolicy to "DenyAll"')
        case "Allowlist" if listed:
            # kubectl v1.35 calls this key name, later releases call it command
            names = [
                str(plugin.get("command") or plugin.get("name") or "") for plugin in listed if isinstance(plugin, dict)
            ]
        case _:
            raise ParseError(f"kuberc: credentialPluginPolicy {policy!r} does not fit its credentialPluginAllowlist")
    if {command, program}.isdisjoint(names) and program not in map(shutil.which, filter(None, names)):
        raise ParseError(f'plugin path "{program}" is not permitted by the credentialPluginAllowlist of kuberc')


def _preferences(kuberc: str) -> dict[str, Any]:
    """Read the first Preference in the file that kubectl would read; empty without a file."""
    named = kuberc or os.environ.get("KUBERC", "")
    if named == "off":
        return {}
    path = Path(named) if named else Path.home() / ".kube" / "kuberc"
    if not named and not path.exists():
        return {}
    try:
        documents = list(all_documents(read_limited(path)))
    except (OSError, ParseError) as error:
        raise ParseError(f"kuberc {path}: {parse_failure(error)}") from error
    preferences = (
        document for document in documents if isinstance(document, dict) and document.get("kind") == "Preference"
    )
    return next(preferences, {})
