"""Observes the restart of a cluster's only control plane."""

import re

from tests.lab.lab import Lab

EXCHANGE = "/var/lib/upgrade-cp/keep-*/exchange"
LEFT = "find / -xdev -name '.upgrade-cp-*'; ls -d /etc/systemd/system/kubelet.service.d 2>/dev/null || true"
NFT_HOLD = "nft list table inet upgrade-cp-hold"


def firewalls_that_held(output: str) -> set[str]:
    """The commands that held connections, according to the output of `apply --verbose`."""
    return set(re.findall(r"holding new connections to port \d+ with (\w+)", output))


def not_serving(lab: Lab, version: str) -> str:
    """Empty if the only API server is ready at this version."""
    try:
        found = lab.api.get("/version")["gitVersion"]
        code, _ = lab.api.ask("GET", "/readyz")
    except OSError as error:
        return str(error)
    return "" if (found, code) == (version, 200) else f"{found}, {code}"
