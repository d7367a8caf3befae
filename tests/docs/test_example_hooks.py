"""Runs every example in docs/guides/hooks.md as a hook, with commands that succeed and with commands that fail."""

import asyncio
import json
import os
import re
import shutil
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from itertools import cycle
from pathlib import Path
from threading import Thread

import pytest

from kubectl_upgrade.world import HookCall
from kubectl_upgrade.world.hooks.directory import HooksDirectory
from tests.cli.program import run_program

PAGE = (Path(__file__).parents[2] / "docs/guides/hooks.md").read_text()
BLOCKS = re.findall(r"^```\w+\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL)
EXAMPLES = {block.splitlines()[1].removeprefix("# "): block for block in BLOCKS}


def executable(path, text):
    path.write_text(text)
    path.chmod(0o700)


class Machine:
    """The operator's machine, with a hooks directory and stand-ins for commands."""

    def __init__(self, directory):
        self.directory = directory

    def command(self, name, text=""):
        executable(self.directory / name, f'#!/bin/sh\necho "$*" >>"$0.calls"\n{text}\n')

    def calls(self, name):
        file = self.directory / f"{name}.calls"
        return file.read_text().splitlines() if file.exists() else []

    def run(self, example, **values):
        name = example.partition(":")[0]
        executable(self.directory / name, EXAMPLES[example])
        hooks = HooksDirectory(self.directory)
        environment = {f"UPGRADE_CP_{key}": value for key, value in values.items()}
        call = HookCall(name=name, file=hooks.find(name).sha256, node="", environment=environment, limit_seconds=120)
        return asyncio.run(hooks.run(call, print))

    def refused_apply(self, example, file):
        """Run a real `apply` that exits 2, because there is no such plan. Returns whether its hook succeeded."""
        executable(self.directory / "after-apply", EXAMPLES[example])
        done = run_program("apply", file, "--yes", "--hooks", self.directory)
        assert done.returncode == 2
        return "warning: your hook after-apply" not in done.stderr


@pytest.fixture
def machine(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", os.pathsep.join((str(tmp_path), str(Path(sys.executable).parent), os.defpath)))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    return Machine(tmp_path)


@pytest.fixture
def webhook(monkeypatch):
    """A server that answers with its `status`, and records the `posts`."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            self.server.posts.append((self.headers["Content-Type"], body))
            self.send_response(self.server.status)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.posts, server.status = [], 200
        monkeypatch.setenv("WEBHOOK_URL", f"http://127.0.0.1:{server.server_port}/")
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def ingress(machine, monkeypatch):
    """A server whose path /shop answers with the next of its `statuses`. Any other path works."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.server.paths.append(self.path)
            self.send_response(next(self.server.statuses) if self.path == "/shop" else 200)
            self.end_headers()

    machine.command("sleep")
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.paths, url = [], f"http://127.0.0.1:{server.server_port}"
        monkeypatch.setenv("INGRESS_URLS", f"{url}/blog {url}/shop")
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_every_example_has_a_test_here():
    assert len(BLOCKS) == len(EXAMPLES)
    assert set(EXAMPLES) == {
        "before-drain",
        "after-uncordon",
        "after-uncordon: ingress",
        "after-uncordon: canary",
        "before-hop",
        "after-apply: chat",
        "after-apply: Prometheus",
    }


@pytest.mark.parametrize(("ssh", "exit_code"), [("echo", 0), ("exit 255", 255), ("echo No such server.", 1)])
def test_before_drain_succeeds_only_if_haproxy_drains_the_node(machine, ssh, exit_code):
    machine.command("ssh", ssh)
    assert machine.run("before-drain", NODE="w1") == exit_code
    assert "workers/w1 state drain" in machine.calls("ssh")[0]


def test_after_uncordon_waits_through_an_error_and_degraded_volumes(machine):
    machine.command("ssh", "echo")  # HAProxy accepts a command with an empty line
    machine.command("sleep")
    answers = "1) exit 1 ;; 2) echo healthy degraded ;; 3) echo faulted ;; *) echo healthy healthy ;;"
    machine.command("kubectl", f'case $(grep -c . "$0.calls") in {answers} esac')
    assert machine.run("after-uncordon", NODE="w1") == 0
    assert "workers/w1 state ready" in machine.calls("ssh")[0]
    assert len(machine.calls("kubectl")) == 4


@pytest.mark.parametrize(("ssh", "exit_code"), [("exit 255", 255), ("echo No such server.", 1)])
def test_after_uncordon_fails_if_the_node_is_not_back_in_haproxy(machine, ssh, exit_code):
    machine.command("ssh", ssh)
    machine.command("kubectl", "echo healthy")
    assert machine.run("after-uncordon", NODE="w1") == exit_code


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("curl", path=os.defpath), reason="needs curl")
@pytest.mark.parametrize(
    ("statuses", "exit_code", "requests"),
    [([200], 0, 3), ([503, 200, 502, 200, 200, 200], 0, 6), ([503], 1, 30), ([200, 200, 404], 1, 30)],
)
def test_the_ingress_has_to_answer_three_times_in_a_row(machine, ingress, statuses, exit_code, requests):
    ingress.statuses = cycle(statuses)
    assert machine.run("after-uncordon: ingress", NODE="w1") == exit_code
    assert ingress.paths == ["/blog"] * 3 + ["/shop"] * requests


@pytest.mark.parametrize(("node", "rollout", "exit_code"), [("w1", 0, 0), ("w1", 1, 1), ("w2", 1, 0)])
def test_only_the_canary_gets_the_application(machine, monkeypatch, node, rollout, exit_code):
    """tests/e2e/test_last_lines.py runs this hook on a real cluster."""
    monkeypatch.setenv("CANARY_NODE", "w1")
    machine.command("kubectl", f'[ "$3" != rollout ] || exit {rollout}')
    assert machine.run("after-uncordon: canary", NODE=node) == exit_code
    assert sum(line.startswith("-n shop") for line in machine.calls("kubectl")) == {"w1": 2, "w2": 0}[node]


def test_the_ingress_hook_fails_without_a_url(machine, monkeypatch):
    monkeypatch.delenv("INGRESS_URLS", raising=False)
    assert machine.run("after-uncordon: ingress", NODE="w1") != 0


@pytest.mark.parametrize(
    ("to", "helm", "exit_code", "calls"), [("v1.36.3", 0, 0, 1), ("v1.36.3", 1, 1, 1), ("v1.37.3", 1, 0, 0)]
)
def test_before_hop_runs_helm_for_one_minor_and_fails_with_it(machine, to, helm, exit_code, calls):
    machine.command("helm", f"exit {helm}")
    assert (machine.run("before-hop", HOP_TO=to), len(machine.calls("helm"))) == (exit_code, calls)


def test_the_chat_hears_of_a_failure_as_plain_text(machine, webhook):
    assert machine.refused_apply("after-apply: chat", '<!channel> "p".yaml')
    ((content_type, body),) = webhook.posts
    assert content_type == "application/json"
    assert '&lt;!channel&gt; "p".yaml: failed\nerror: ' in body["text"]
    webhook.status = 403
    assert not machine.refused_apply("after-apply: chat", "p.yaml")


def test_prometheus_gets_the_exit_code_and_keeps_its_file_if_a_command_fails(machine, tmp_path, monkeypatch):
    monkeypatch.setenv("TEXTFILE_DIRECTORY", str(tmp_path))
    assert machine.refused_apply("after-apply: Prometheus", 'prod/eu"1.yaml')
    (file,) = tmp_path.glob("*.prom*")
    text = file.read_text()
    assert file.suffix == ".prom"
    assert re.fullmatch(
        r'upgrade_cp_apply_exit_code\{plan="eu_1.yaml"\} 2\n\w+_timestamp_seconds\{plan="eu_1.yaml"\} \d+\n', text
    )
    machine.command("date", "exit 1")
    assert not machine.refused_apply("after-apply: Prometheus", 'prod/eu"1.yaml')
    assert file.read_text() == text
