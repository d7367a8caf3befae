"""The version of a static pod is that of its own container, whatever sidecars it has."""

from typing import Any

import pytest

from kubectl_upgrade.facts.pods.read import static_pod

IMAGE = "registry:5000/kube-apiserver:v1.34.4"


def _pod(spec: list[dict[str, Any]], status: list[dict[str, Any]]) -> dict[str, Any]:
    return {
        "metadata": {"labels": {"component": "kube-apiserver"}},
        "spec": {"nodeName": "cp1", "containers": spec},
        "status": {"containerStatuses": [{"state": {"running": {}}, **container} for container in status]},
    }


@pytest.mark.parametrize("running", [IMAGE, "sha256:" + "0" * 64])
def test_sidecars_are_ignored_and_digests_may_lack_a_tag(running: str) -> None:
    sidecar = {"name": "aws-encryption-provider", "image": "kms:v9.9.9"}
    pod = _pod(
        [sidecar, {"name": "kube-apiserver", "image": IMAGE}], [sidecar, {"name": "kube-apiserver", "image": running}]
    )
    assert static_pod(pod).image == IMAGE


def test_the_running_container_wins_over_the_specification() -> None:
    new = {"name": "kube-apiserver", "image": "registry:5000/kube-apiserver:v1.35.4"}
    assert static_pod(_pod([new], [{"name": "kube-apiserver", "image": IMAGE}])).image == IMAGE
