#!/usr/bin/env python3
"""A hook for `kubectl upgrade-cp` that stops the run when a new Prometheus alert fires.

Install it as before-hop, before-drain, after-uncordon and after-hop. Its first call in a run records which alerts are
already pending or firing. Every later call fails if another one is firing, or if Prometheus cannot be queried.
It needs Python 3.9 or later, and reads these variables from the environment of `apply`:

    PROMETHEUS_URL      Required. Do not use `kubectl port-forward`, because a drain can interrupt it.
    PROMETHEUS_TOKEN    A bearer token, if Prometheus needs one.
    IGNORED_ALERTS      Names of alerts, separated by spaces. The severities `info` and `none` are always ignored.
    ALERT_WAIT_SECONDS  How long to wait for new alerts to resolve, or for Prometheus to return. The default is 300.

The record is in ~/.local/state/upgrade-cp-alerts. A machine that takes the run over makes a new one at its first
before-drain or before-hop. Until then, every firing alert stops the run.
"""

import json
import os
import sys
import time
from http.client import HTTPException
from pathlib import Path
from urllib.request import Request, urlopen

URL = os.environ.get("PROMETHEUS_URL", "").rstrip("/")
TOKEN = os.environ.get("PROMETHEUS_TOKEN", "")
IGNORED_ALERTS = os.environ.get("IGNORED_ALERTS", "").split()
IGNORED_SEVERITIES = ("info", "none")
# A drain may move Prometheus itself, or cause alerts that resolve without help.
WAIT_SECONDS = float(os.environ.get("ALERT_WAIT_SECONDS", "300"))
STATE = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state") / "upgrade-cp-alerts"


def active_alerts(*states: str) -> set[str]:
    """The alerts in these states, by name and namespace. Other labels, such as the pod, change with every drain."""
    request = Request(f"{URL}/api/v1/rules?type=alert")
    if TOKEN:
        request.add_unredirected_header("Authorization", f"Bearer {TOKEN}")
    with urlopen(request, timeout=20) as response:
        rules = [rule for group in json.load(response)["data"]["groups"] for rule in group["rules"]]
    if not any(rule["health"] == "ok" for rule in rules):
        raise ValueError("it has not evaluated any alerting rule")
    found = set()
    for alert in (alert for rule in rules for alert in rule["alerts"] if alert["state"] in states):
        labels = alert["labels"]
        if labels["alertname"] in IGNORED_ALERTS or labels.get("severity") in IGNORED_SEVERITIES:
            continue
        namespace = f" in {labels['namespace']}" if "namespace" in labels else ""
        found.add(labels["alertname"] + namespace)
    return found


def find_problem(record: Path) -> str:
    """Why the run must not continue; empty if it may."""
    is_first_call = not record.exists() and os.environ["UPGRADE_CP_MOMENT"].startswith("before-")
    try:
        alerts = active_alerts("pending", "firing") if is_first_call else active_alerts("firing")
    except (OSError, HTTPException, ValueError, KeyError, TypeError) as error:
        return f"Cannot read alerts from {URL}: {error}. Repair Prometheus, or correct PROMETHEUS_URL."
    if is_first_call:
        STATE.mkdir(parents=True, exist_ok=True)
        record.write_text("\n".join(sorted(alerts)))
        return ""
    if record.exists():
        alerts -= set(record.read_text().splitlines())
        what = "New alerts are firing"
    else:
        what = "Alerts are firing, and this machine has no record of those before the run"
    if alerts:
        return f"{what}: {', '.join(sorted(alerts))}. Resolve them, or add their names to IGNORED_ALERTS."
    return ""


def main() -> None:
    """Exit with code 1 unless there is no problem within WAIT_SECONDS."""
    if not URL:
        sys.exit("Set PROMETHEUS_URL, for example to http://prometheus.example.org:9090.")
    deadline = time.monotonic() + WAIT_SECONDS
    while problem := find_problem(STATE / os.environ["UPGRADE_CP_RUN"]):
        if time.monotonic() >= deadline:
            sys.exit(problem)
        sys.stderr.write(f"Waiting. {problem}\n")
        time.sleep(min(10, WAIT_SECONDS / 30))


if __name__ == "__main__":
    main()
