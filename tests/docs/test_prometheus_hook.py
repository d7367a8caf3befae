"""Runs docs/samples/prometheus-hook.py as a hook, with a real Prometheus on loopback."""

import asyncio
import json
import os
import shutil
import sys
from pathlib import Path
from urllib.request import urlopen

import pytest

from kubectl_upgrade.world import HookCall
from kubectl_upgrade.world.hooks.directory import HooksDirectory
from tests.lab.until import until
from tests.world.real_api import free_ports, running

# test-root is the target that runs after `make packages`
pytestmark = pytest.mark.root

HOOK = Path(__file__).parents[2] / "docs/samples/prometheus-hook.py"


def alert(name, duration="0s", **labels):
    return {"alert": name, "expr": "vector(1)", "for": duration, "labels": labels}


WATCHDOG = alert("Watchdog", severity="none")


class Prometheus:
    def __init__(self, directory):
        self.address = f"127.0.0.1:{free_ports()[0]}"
        self.url = f"http://{self.address}"
        self.rules = directory / "rules.json"

    def evaluate(self, *rules):
        """Replace the rules, and wait until each has produced its alert."""
        self.rules.write_text(json.dumps({"groups": [{"name": "test", "rules": rules}]}))
        until("Prometheus reloads", 60, lambda: self._request("/-/reload", b""))
        wanted = sorted(sorted({"alertname": rule["alert"], **rule["labels"]}.items()) for rule in rules)

        def missing():
            alerts = json.loads(self._request("/api/v1/alerts"))["data"]["alerts"]
            found = sorted(sorted(one["labels"].items()) for one in alerts)
            health = '"health":"unknown"' in self._request("/api/v1/rules")
            return "" if found == wanted and not health else str(found)

        until("the alerts", 60, missing, every=0.05)

    def _request(self, path, body=None):
        with urlopen(self.url + path, body, timeout=30) as response:  # noqa: S310 - always http
            return response.read().decode()


@pytest.fixture(scope="module")
def prometheus(tmp_path_factory):
    assert shutil.which("prometheus"), "run `make packages`"
    directory = tmp_path_factory.mktemp("prometheus")
    server, config = Prometheus(directory), directory / "prometheus.json"
    server.rules.write_text('{"groups": []}')
    config.write_text(json.dumps({"global": {"evaluation_interval": "100ms"}, "rule_files": [str(server.rules)]}))
    flags = [f"--config.file={config}", f"--storage.tsdb.path={directory / 'data'}", "--web.enable-lifecycle"]
    with running(directory / "log", ["prometheus", *flags, f"--web.listen-address={server.address}"]):
        yield server


@pytest.fixture
def hook(prometheus, tmp_path, monkeypatch):
    """Runs the hook under a name, and returns its exit code and last line."""
    monkeypatch.setenv("PATH", os.pathsep.join((str(Path(sys.executable).parent), os.defpath)))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("PROMETHEUS_URL", prometheus.url)
    monkeypatch.setenv("ALERT_WAIT_SECONDS", "0")
    monkeypatch.setenv("no_proxy", "127.0.0.1")

    def run(name, run_id="1", on_line=lambda _: None):
        shutil.copyfile(HOOK, tmp_path / name)
        (tmp_path / name).chmod(0o700)
        hooks, lines = HooksDirectory(tmp_path), [""]
        environment = {"UPGRADE_CP_MOMENT": name, "UPGRADE_CP_RUN": run_id}
        call = HookCall(name=name, file=hooks.find(name).sha256, node="", environment=environment, limit_seconds=120)

        def take(line):
            lines.append(line)
            on_line(line)

        return asyncio.run(hooks.run(call, take)), lines[-1]

    return run


def test_a_new_alert_stops_the_run_until_it_is_resolved_or_ignored(prometheus, hook, monkeypatch):
    old = alert("HighErrorRate", namespace="blog")
    prometheus.evaluate(old)
    assert hook("before-hop")[0] == 0
    prometheus.evaluate(old, alert("HighErrorRate", namespace="shop"))
    for name in ("after-uncordon", "before-drain", "after-hop"):
        exit_code, line = hook(name)
        assert exit_code == 1
        assert "HighErrorRate in shop" in line
        assert "blog" not in line
    assert hook("before-hop", run_id="2")[0] == 0, "another run has its own record"
    monkeypatch.setenv("IGNORED_ALERTS", "Other HighErrorRate")
    assert hook("after-uncordon")[0] == 0
    monkeypatch.delenv("IGNORED_ALERTS")
    prometheus.evaluate(old)
    assert hook("after-uncordon")[0] == 0


def test_earlier_pending_and_informational_alerts_do_not_stop_it(prometheus, hook):
    prometheus.evaluate(alert("DiskFills", "1h"), alert("CrashLoop", namespace="shop", pod="a"))
    assert hook("before-drain")[0] == 0
    moved = alert("CrashLoop", namespace="shop", pod="b")
    prometheus.evaluate(alert("DiskFills"), moved, alert("Slow", "1h"), alert("Throttled", severity="info"))
    assert hook("after-uncordon")[0] == 0


def test_it_waits_for_an_alert_to_resolve(prometheus, hook, monkeypatch):
    prometheus.evaluate(WATCHDOG)
    assert hook("before-hop")[0] == 0
    prometheus.evaluate(WATCHDOG, alert("TargetDown"))
    monkeypatch.setenv("ALERT_WAIT_SECONDS", "20")
    exit_code, line = hook("after-uncordon", on_line=lambda _: prometheus.evaluate(WATCHDOG))
    assert exit_code == 0
    assert "TargetDown" in line


def test_without_a_record_no_alert_is_accepted_after_a_change(prometheus, hook):
    prometheus.evaluate(alert("TargetDown"))
    exit_code, line = hook("after-uncordon")
    assert exit_code == 1
    assert "TargetDown" in line


@pytest.mark.parametrize("fault", ["no URL", "down", "wrong path", "no rules"])
def test_it_fails_if_prometheus_cannot_tell(prometheus, hook, monkeypatch, fault):
    prometheus.evaluate(WATCHDOG)
    assert hook("before-hop")[0] == 0
    urls = {"no URL": "", "down": f"http://127.0.0.1:{free_ports()[0]}", "wrong path": f"{prometheus.url}/graph"}
    if fault in urls:
        monkeypatch.setenv("PROMETHEUS_URL", urls[fault])
    else:
        prometheus.evaluate()
    for exit_code, line in (hook("after-uncordon"), hook("before-hop", run_id="2")):
        assert exit_code == 1
        assert "PROMETHEUS_URL" in line
