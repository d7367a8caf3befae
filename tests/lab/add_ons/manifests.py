"""The manifests of the add-ons, from their own Go modules, with the few changes that the lab needs."""

import json
import shutil
import tempfile
from collections.abc import Mapping
from pathlib import Path

from tests.lab.add_ons.images import FLANNEL, KUSTOMIZE_CONTROLLER, METRICS_SERVER, TAG, source, version
from tests.lab.host import run
from tests.lab.spec import POD_SUBNET

FLUX_NAMESPACE = "flux-system"
# only for its CustomResourceDefinitions; it does not run
SOURCE_CONTROLLER = "github.com/fluxcd/source-controller"


def flannel(kubectl: Path) -> str:
    """flannel with VXLAN, for the lab's pod network."""
    upstream = source(FLANNEL, version(FLANNEL)) / "Documentation/kube-flannel.yml"
    plugin = {"name": "ghcr.io/flannel-io/flannel-cni-plugin", "newTag": TAG}
    text = _kustomize(kubectl, {"flannel.yaml": upstream}, {"resources": ["flannel.yaml"], "images": [plugin]})
    # the lab's build of the CNI plugin is older than version 1.0.0 of the specification
    return text.replace("10.244.0.0/16", POD_SUBNET).replace('"cniVersion": "1.0.0"', '"cniVersion": "0.3.1"')


def metrics_server(kubectl: Path) -> str:
    """metrics-server. It cannot verify the self-signed certificates that kubelets have in a kubeadm cluster."""
    upstream = source(METRICS_SERVER, version(METRICS_SERVER)) / "manifests"
    flag = {"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--kubelet-insecure-tls"}
    patch = {"target": {"kind": "Deployment"}, "patch": json.dumps([flag])}
    kustomization = {"resources": ["manifests/overlays/release"], "patches": [patch]}
    return _kustomize(kubectl, {"manifests": upstream}, kustomization)


def flux(kubectl: Path) -> str:
    """kustomize-controller, and the kinds of sources that it reads."""
    tag = version(KUSTOMIZE_CONTROLLER)
    config = source(KUSTOMIZE_CONTROLLER, tag) / "config"
    sources = {
        "namespace.yaml": config / "default/namespace.yaml",
        "source-crd": source(SOURCE_CONTROLLER, tag) / "config/crd",
        **{name: config / name for name in ("crd", "rbac", "manager")},
    }
    return _kustomize(kubectl, sources, {"namespace": FLUX_NAMESPACE, "resources": list(sources)})


def _kustomize(kubectl: Path, sources: Mapping[str, Path], kustomization: Mapping[str, object]) -> str:
    with tempfile.TemporaryDirectory() as directory:
        for name, path in sources.items():
            (shutil.copytree if path.is_dir() else shutil.copy)(path, Path(directory, name))
        Path(directory, "kustomization.yaml").write_text(json.dumps(kustomization))
        return run([kubectl, "kustomize", directory]).out
