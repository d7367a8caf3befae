"""Credential plugins, token renewal and client certificates, with real programs and a server that asks for them."""

import asyncio
import json
import os
import pty
import subprocess
import sys
import time
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from tempfile import gettempdir
from typing import Any

import pytest

from kubectl_upgrade.model.errors import AccessError, ApiError, RenewalError
from kubectl_upgrade.world.api.exec_plugin import ExecPlugin, PluginError
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from tests.support import golden
from tests.support.credential_plugins import TOKEN, V1, credential, plugin
from tests.world.api_server import Api, asking, certificate, kubeconfig, serving

NODE = "/api/v1/nodes/cp1"


def tokens(api: Api) -> list[str]:
    return [value.removeprefix("Bearer ") for request in api.requests for value in request.header("Authorization")]


def test_a_plugin_gets_the_cluster_and_runs_once(api: Api, tmp_path: Path) -> None:
    api.answers = [(200, {})]
    script = (
        f"""for word in "$KUBERNETES_EXEC_INFO" "$HELLO"; do echo "$word"; done >>{tmp_path}/asked; echo '{TOKEN}'"""
    )
    user = plugin(script, provideClusterInfo=True, env=[{"name": "HELLO", "value": "you"}])
    with asking(KubernetesOptions(kubeconfig=kubeconfig(tmp_path, api.url, user))) as ask:
        ask(lambda cluster: cluster.get(NODE))
        ask(lambda cluster: cluster.get(NODE))
    assert tokens(api) == ["t", "t"]
    info, hello = (tmp_path / "asked").read_text().splitlines()
    assert hello == "you"
    assert json.loads(info)["spec"]["interactive"] is False
    cluster_info = json.loads(info)["spec"]["cluster"]
    assert cluster_info["server"] == api.url
    assert cluster_info["certificate-authority-data"]


@pytest.mark.slow
def test_a_token_is_renewed_when_it_expires_or_is_refused(api: Api, tmp_path: Path) -> None:
    """The plugin counts its calls. Its second token expires at once, and the server refuses the third."""
    api.answers = [(200, {}), (200, {}), (401, {}), (200, {}), (401, {})]
    (tmp_path / "count").write_text("")
    later, past = (f"{datetime.now(UTC) + timedelta(hours=hours):%Y-%m-%dT%H:%M:%SZ}" for hours in (1, -1))
    script = f"""echo >>{tmp_path}/count; n=$(wc -l <{tmp_path}/count)
        ends={later}; [ "$n" -gt 1 ] || ends={past}
        echo '{TOKEN}' | sed "s/\\"t\\"/\\"t$n\\", \\"expirationTimestamp\\": \\"$ends\\"/" """
    with asking(KubernetesOptions(kubeconfig=kubeconfig(tmp_path, api.url, plugin(script)))) as ask:
        for _ in range(3):
            ask(lambda cluster: cluster.get(NODE))
        with pytest.raises(ApiError, match="401"):  # which is not about the token
            ask(lambda cluster: cluster.get(NODE))
    assert tokens(api) == ["t1", "t2", "t2", "t3", "t3"]


def test_a_failing_plugin_stops_before_any_request_and_says_why(
    api: Api, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = kubeconfig(tmp_path, api.url, plugin("echo please log in >&2; exit 3"))
    with asking(KubernetesOptions(kubeconfig=path)) as ask, pytest.raises(AccessError) as caught:
        ask(lambda cluster: cluster.get(NODE))
    assert not isinstance(caught.value, ApiError)  # the caller does not wait for this to pass
    assert caught.value.message.endswith("sh failed with exit code 3: please log in")
    assert "kubectl" in caught.value.fix
    assert api.requests == []
    assert capsys.readouterr().err == "please log in\n"  # printed at once, as the plugin may ask the user to act


def test_a_plugin_that_never_answers_is_killed() -> None:
    with pytest.raises(PluginError, match=r"did not respond within 0\.1 seconds"):
        ExecPlugin(plugin("exec sleep 60")["exec"], {}, limit_seconds=0.1).run()


def test_a_failed_renewal_is_retried(api: Api, tmp_path: Path) -> None:
    api.answers = [(200, {})]
    answer = credential(token="t", expirationTimestamp="2020-01-01T00:00:00Z")  # noqa: S106 - no secret
    script = f"[ ! -e {tmp_path}/away ] || exit 1; echo '{answer}'"
    with asking(KubernetesOptions(kubeconfig=kubeconfig(tmp_path, api.url, plugin(script)))) as ask:
        ask(lambda cluster: cluster.get(NODE))
        (tmp_path / "away").touch()
        with pytest.raises(ApiError, match="failed with exit code 1"):
            ask(lambda cluster: cluster.get(NODE))
        (tmp_path / "away").unlink()
        ask(lambda cluster: cluster.get(NODE))
    assert tokens(api) == ["t", "t"]


@pytest.mark.slow
def test_a_login_that_keeps_failing_backs_off_and_recovers(api: Api, tmp_path: Path) -> None:
    api.answers = [(200, {})]
    expired = credential(token="t", expirationTimestamp="2020-01-01T00:00:00Z")  # noqa: S106 - no secret
    down = tmp_path / "down"
    script = f"if [ -e {down} ]; then echo >>{down}; exit 1; fi; echo '{expired}'"
    with asking(KubernetesOptions(kubeconfig=kubeconfig(tmp_path, api.url, plugin(script)))) as ask:
        ask(lambda cluster: cluster.get(NODE))
        down.touch()
        began = time.monotonic()
        for _ in range(30):
            with pytest.raises(RenewalError, match="exit code 1"):
                ask(lambda cluster: cluster.get(NODE))
        assert len(down.read_text()) <= 2 + time.monotonic() - began
        down.unlink()
        while len(api.requests) < 2:
            assert time.monotonic() < began + 30
            with suppress(RenewalError):
                ask(lambda cluster: cluster.get(NODE))
            ask(lambda _: asyncio.sleep(0.1))


@pytest.mark.parametrize(
    ("user", "word"),
    [(plugin("exit 1"), "--kubeconfig"), (plugin("", command="no-such-plugin"), "PATH")],
    ids=["fails", "missing"],
)
def test_the_advice_fits_the_plugins_failure(user: dict[str, Any], word: str, api: Api, tmp_path: Path) -> None:
    path = kubeconfig(tmp_path, api.url, user)
    with asking(KubernetesOptions(kubeconfig=path)) as ask, pytest.raises(AccessError) as caught:
        ask(lambda cluster: cluster.get(NODE))
    golden.check(caught.value.fix, word)


@pytest.mark.parametrize(
    ("user", "message"),
    [
        (plugin("echo '{'"), "decoding stdout"),
        (plugin("echo 1"), "decoding stdout"),
        (plugin(f"echo '{credential()}'"), "didn't return a token or cert/key pair"),
        (plugin(f"echo '{credential(clientKeyData='k')}'"), "only certificate or key, not both"),
        (plugin(f"echo '{TOKEN}'", apiVersion=f"{V1}beta1"), "plugin returned version"),
        (plugin("", apiVersion="v0"), 'invalid apiVersion "v0"'),
        (plugin("", interactiveMode="Always"), "standard input is not a terminal"),
        (plugin("", interactiveMode=""), "unknown interactiveMode"),
        (
            plugin("", command="no-such-plugin", installHint="get it\x1b[1m there"),
            "no-such-plugin not found\nget it[1m there",
        ),
        ({"auth-provider": {"name": "gcp"}}, 'no Auth Provider found for name "gcp"'),
        ({"client-certificate": "nowhere", "client-key": "nowhere"}, "No such file"),
        ({"client-certificate-data": "AAAA", "client-key-data": "AAAA"}, "cannot use a certificate"),
        ({}, "neither a token nor a certificate"),
    ],
)
def test_without_a_credential_nothing_is_sent(user: dict[str, Any], message: str, api: Api, tmp_path: Path) -> None:
    path = kubeconfig(tmp_path, api.url, user)
    with asking(KubernetesOptions(kubeconfig=path)) as ask, pytest.raises(AccessError) as caught:
        ask(lambda cluster: cluster.get(NODE))
    assert message in caught.value.message
    assert api.requests == []


def test_a_plugin_in_the_working_directory_is_not_run(
    api: Api, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "login").write_text("#!/bin/sh\ntouch ran\n")
    (tmp_path / "login").chmod(0o755)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", f".:{os.environ['PATH']}")
    path = kubeconfig(tmp_path, api.url, plugin("", command="login"))
    with asking(KubernetesOptions(kubeconfig=path)) as ask, pytest.raises(AccessError, match="relative to current"):
        ask(lambda cluster: cluster.get(NODE))
    assert not (tmp_path / "ran").exists()


@pytest.mark.slow
def test_a_plugin_prompts_on_the_terminal_while_stdout_is_a_file(api: Api, tmp_path: Path) -> None:
    """As with `plan > p.yaml`: the prompt is shown, the answer is read, and neither gets into the file."""
    api.answers = [(200, {"kind": "Node"})]
    script = """[ -t 0 ] && [ -t 2 ] || exit 9; printf 'password: ' >&2; read -r word; echo "${ANSWER%T*}$word\\"}}" """
    answer = credential(token="T")[: -len('T"}}')] + "T"  # noqa: S106 - the same
    user = plugin(script, interactiveMode="IfAvailable", env=[{"name": "ANSWER", "value": answer}])
    path = kubeconfig(tmp_path, api.url, user)
    program = f"""if True:
        from tests.world.api_server import asking
        from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
        with asking(KubernetesOptions(kubeconfig={path!r})) as ask:
            print(ask(lambda cluster: cluster.get({NODE!r})))
    """
    master, terminal = pty.openpty()
    with (tmp_path / "out").open("w") as out:
        process = subprocess.Popen([sys.executable, "-c", program], stdin=terminal, stdout=out, stderr=terminal)
    os.close(terminal)
    shown = b""
    while b"password: " not in shown:
        shown += os.read(master, 1000)
    os.write(master, b"open-sesame\n")
    assert process.wait(30) == 0
    os.close(master)
    assert tokens(api) == ["open-sesame"]
    assert (tmp_path / "out").read_text() == "{'kind': 'Node'}\n"


def _temporary_files_with(text):
    """Other tests create and delete such files at the same time, so only the content counts."""
    found = []
    for path in Path(gettempdir()).glob("upgrade-cp-*"):
        with suppress(OSError):
            if path.is_file() and text.strip().encode() in path.read_bytes():
                found.append(path)
    return found


def test_a_plugins_certificate_is_used_and_left_in_no_file(tmp_path: Path) -> None:
    certificate_file = certificate("jane")
    pair = {
        "clientCertificateData": certificate_file.read_text(),
        "clientKeyData": certificate_file.with_suffix(".key").read_text(),
    }
    (tmp_path / "answer").write_text(credential(**pair))
    with serving(asks_for_certificates=certificate_file) as api:
        api.answers = [(200, {})]
        path = kubeconfig(tmp_path, api.url, plugin(f"cat {tmp_path}/answer"))
        with asking(KubernetesOptions(kubeconfig=path)) as ask:
            ask(lambda cluster: cluster.get(NODE))
            assert not _temporary_files_with(pair["clientKeyData"])
    assert len(api.requests) == 1


def test_a_token_file_is_read_again(api: Api, tmp_path: Path) -> None:
    api.answers = [(200, {})]
    with asking(KubernetesOptions(kubeconfig=kubeconfig(tmp_path, api.url, {"tokenFile": "token"}))) as ask:
        for token in ("first", "second"):
            (tmp_path / "token").write_text(f"{token}\n")
            ask(lambda cluster: cluster.get(NODE))
    assert tokens(api) == ["first", "second"]


def test_no_secret_is_sent_to_an_untrusted_server(tmp_path: Path) -> None:
    path = kubeconfig(tmp_path, "http://127.0.0.1:1", plugin("touch ran"))
    with asking(KubernetesOptions(kubeconfig=path)) as ask, pytest.raises(ApiError, match="refused"):
        ask(lambda cluster: cluster.get(NODE))
    assert not (tmp_path / "ran").exists()
