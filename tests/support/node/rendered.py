"""A node on which the real kubeadm renders manifests."""

import json
from collections.abc import Iterator

import pytest

from tests.lab.spec import DEFAULT_VERSION
from tests.support.lab_cache import cached_files
from tests.support.node.machine import Machine, Overlays

VERSION = str(DEFAULT_VERSION)
MANIFESTS = "/etc/kubernetes/manifests"
CONFIGURATION = f"""\
apiServer:
  extraArgs:
  - name: profiling
    value: "false"
  - name: event-ttl
    value: "1h<2h\\t"
apiVersion: kubeadm.k8s.io/v1beta4
clusterName: lab
controlPlaneEndpoint: 10.99.0.1:6443
controllerManager: {{}}
dns: {{}}
etcd:
  local:
    dataDir: /var/lib/etcd
imageRepository: registry.k8s.io
kind: ClusterConfiguration
kubernetesVersion: {VERSION}
networking:
  dnsDomain: cluster.local
  serviceSubnet: 10.96.0.0/12
proxy: {{}}
scheduler: {{}}
"""
INIT = f"""\
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
nodeRegistration: {{name: cp1}}
localAPIEndpoint: {{advertiseAddress: 10.99.0.11, bindPort: 6443}}
---
{CONFIGURATION}"""
# the API server's answers to curl
CURL = "#!/bin/sh\ncase $* in */readyz) printf 'ok\\n200' ;; *) cat /answer ;; esac\n"


def configure(machine: Machine, configuration: str) -> None:
    managed: dict[str, object] = {"f:ClusterConfiguration": {}}
    config_map = {"data": {"ClusterConfiguration": configuration}, "metadata": {"managedFields": [managed]}}
    escaped = json.dumps(config_map, indent=2).replace("<", "\\u003c")
    machine.write("/answer", f"{escaped}\n200")


@pytest.fixture(scope="module")
def layers(overlays: Overlays) -> str:
    """A control plane that kubeadm has just initialised."""
    built = cached_files(f"debs-{VERSION}-*/kubeadm_*.deb")
    with overlays.boot("rendered", keep=True) as machine:
        machine.must(f"rm -rf /etc/kubernetes; dpkg -x {built[0]} /opt/kubeadm")
        machine.must("ln -sf /opt/kubeadm/usr/bin/kubeadm /usr/local/bin/kubeadm")
        machine.write("/init", INIT)
        machine.program("curl", CURL)
        machine.program("systemctl", "#!/bin/sh\n[ ! -e /environment ] || cat /environment\n")
        configure(machine, CONFIGURATION)
        for phase in ("control-plane all", "etcd local"):
            machine.must(f"kubeadm init phase {phase} --config /init")
    return "/mnt/rendered/up:/"


@pytest.fixture
def control_plane(overlays: Overlays, layers: str, request: pytest.FixtureRequest) -> Iterator[Machine]:
    with overlays.boot(f"rendered-{id(request)}", layers) as machine:
        yield machine
