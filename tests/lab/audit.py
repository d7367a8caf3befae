"""An audit log of the writes to the API, on each control plane node."""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any

from tests.lab.place import Place

POLICY_FILE = "/etc/lab-audit/policy.yaml"
_LOGS = "/var/log/lab-audit"
_COMPONENTS = ["system:apiserver", "system:kube-controller-manager", "system:kube-scheduler"]
POLICY = json.dumps(
    {
        "apiVersion": "audit.k8s.io/v1",
        "kind": "Policy",
        "omitStages": ["RequestReceived"],
        "rules": [
            {"level": "None", "users": _COMPONENTS},
            # kubeadm v1.30 and v1.31 create their Job with generateName, so only the response has its name
            {"level": "RequestResponse", "verbs": ["create"], "resources": [{"group": "batch", "resources": ["jobs"]}]},
            {"level": "Metadata", "verbs": ["create", "update", "patch", "delete", "deletecollection"]},
        ],
    }
)
_FLAGS = {"audit-policy-file": POLICY_FILE, "audit-log-path": f"{_LOGS}/audit.log"}
_VOLUMES = [
    {"name": "audit-policy", "hostPath": POLICY_FILE, "mountPath": POLICY_FILE, "pathType": "File", "readOnly": True},
    {"name": "audit-log", "hostPath": _LOGS, "mountPath": _LOGS, "pathType": "DirectoryOrCreate"},
]


def configured(api_server: Mapping[str, Any], *, v1beta4: bool) -> dict[str, Any]:
    """Add the log to the field apiServer of kubeadm's ClusterConfiguration."""
    if v1beta4:
        flags = [*api_server.get("extraArgs", ()), *({"name": name, "value": value} for name, value in _FLAGS.items())]
    else:
        flags = {**api_server.get("extraArgs", {}), **_FLAGS}
    return {**api_server, "extraArgs": flags, "extraVolumes": [*api_server.get("extraVolumes", ()), *_VOLUMES]}


def lines(place: Place) -> Iterator[str]:
    """The events of all API servers, as JSON. A power cut or a full disk can leave half a line, which is skipped."""
    for file in sorted(place.nodes.glob(f"*/upper{_LOGS}/*.log")):
        for line in file.read_text(errors="replace").splitlines():
            if re.fullmatch(r'\{"kind":"Event".*\}', line) and line.count('{"kind":"Event"') == 1:
                yield line
