"""Observes the restart of a cluster's only control plane."""

from __future__ import annotations

from tests.lab.lab import Lab

EXCHANGE = "/var/lib/upgrade-cp/keep-*/exchange"
LEFT = "find / -xdev -name '.upgrade-cp-*'; ls -d /etc/systemd/system/kubelet.service.d 2>/dev/null || true"


def not_serving(lab: Lab, version: str) -> str:
    """Empty if the only API server is ready at this version."""
    try:
        found = lab.api.get("/version")["gitVersion"]
        code, _ = lab.api.ask("GET", "/readyz")
    except OSError as error:
        return str(error)
    return "" if (found, code) == (version, 200) else f"{found}, {code}"
