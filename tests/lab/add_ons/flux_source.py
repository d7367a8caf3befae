"""The source from which Flux applies the workloads. The lab serves the archive, in place of source-controller."""

import hashlib
import tarfile
from datetime import UTC, datetime
from pathlib import Path

from tests.lab.add_ons.manifests import FLUX_NAMESPACE
from tests.lab.api import MERGE, Api
from tests.lab.place import Place
from tests.lab.spec import GATEWAY, REPOSITORY_PORT

NAME = "workloads"
WORKLOADS = Path(__file__).parent / "workloads.yaml"
REPOSITORIES = f"/apis/source.toolkit.fluxcd.io/v1/namespaces/{FLUX_NAMESPACE}/gitrepositories"
KUSTOMIZATIONS = f"/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/{FLUX_NAMESPACE}/kustomizations"
# much shorter than the usual 10 minutes, so that Flux reverts changes while an upgrade still depends on them
INTERVAL = "20s"


def publish(place: Place, api: Api) -> None:
    """Serve the workloads, and create the objects that make kustomize-controller apply them."""
    archive = place.www / f"{NAME}.tar.gz"
    with tarfile.open(archive, "w:gz") as tar:
        tar.add(WORKLOADS, WORKLOADS.name)
    digest = hashlib.sha256(archive.read_bytes()).hexdigest()
    url = f"http://{GATEWAY}:{REPOSITORY_PORT}/{archive.name}"
    _create(api, REPOSITORIES, "GitRepository", {"url": url, "interval": INTERVAL})
    artifact = {
        "url": url,
        "path": archive.name,
        "digest": f"sha256:{digest}",
        "revision": f"main@sha256:{digest}",
        "lastUpdateTime": f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}",
    }
    api.must("PATCH", f"{REPOSITORIES}/{NAME}/status", {"status": {"artifact": artifact}}, MERGE)
    source = {"kind": "GitRepository", "name": NAME}
    _create(api, KUSTOMIZATIONS, "Kustomization", {"sourceRef": source, "interval": INTERVAL, "prune": True})


def not_applied(api: Api) -> str:
    """Why Flux has not applied the workloads, or an empty string."""
    conditions = api.get(f"{KUSTOMIZATIONS}/{NAME}").get("status", {}).get("conditions", [])
    ready = next((one for one in conditions if one["type"] == "Ready"), {"status": "Unknown", "message": "no status"})
    return "" if ready["status"] == "True" else ready["message"]


def _create(api: Api, collection: str, kind: str, spec: dict[str, object]) -> None:
    version = "/".join(collection.split("/")[2:4])
    api.must("POST", collection, {"apiVersion": version, "kind": kind, "metadata": {"name": NAME}, "spec": spec})
