"""Secrets in any field of a kubeconfig or in the environment are neither printed nor saved."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.cli.program import PROGRAM

CANARY = "canary0canary0"
NOWHERE = "https://127.0.0.1:9"
PLUGIN = {"apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never", "command": "/bin/echo"}
ANSWER = json.dumps({"apiVersion": PLUGIN["apiVersion"], "status": {"token": CANARY}})


def kubeconfig(server: str = NOWHERE, proxy: str = "", **user: Any) -> str:
    cluster = {"server": server} | ({"proxy-url": proxy} if proxy else {})
    return json.dumps(
        {
            "current-context": "c",
            "clusters": [{"name": "c", "cluster": cluster}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
            "users": [{"name": "u", "user": user}],
        }
    )


@pytest.mark.repeated
@pytest.mark.parametrize(
    "text",
    [
        kubeconfig(token=CANARY),
        kubeconfig(username="a", password=CANARY),
        kubeconfig(server=f"https://user:{CANARY}@127.0.0.1:9", username="x"),
        kubeconfig(proxy=f"http://user:{CANARY}@127.0.0.1:9", username="x"),
        kubeconfig(**{"client-certificate-data": CANARY, "client-key-data": CANARY}),
        kubeconfig(exec=PLUGIN | {"args": [ANSWER]}),
        kubeconfig(exec=PLUGIN | {"args": [ANSWER[:-3]]}),
        f'users: [{{name: u, user: {{token: "{CANARY}}}}}]',
    ],
    ids=["token", "password", "server", "proxy", "certificate", "plugin", "broken answer", "broken file"],
)
def test_no_secret_is_printed_or_saved(text: str, tmp_path: Path) -> None:
    (tmp_path / "config").write_text(text)
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "XDG_STATE_HOME": str(tmp_path / "state")}
    done = subprocess.run(
        [PROGRAM, "check", "--kubeconfig", tmp_path / "config", "--request-timeout", "2s", "-v", "9"],
        env=environment | {"SECRET": CANARY},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 6, done.stderr
    assert CANARY not in done.stdout + done.stderr
    written = [path for path in (tmp_path / "state").rglob("*") if path.is_file()]
    assert not [path for path in written if CANARY in path.read_text()]
