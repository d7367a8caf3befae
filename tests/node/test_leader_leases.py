"""The Leases of stopped components are released on a real API server, with the components' own RBAC permissions."""

import json
import socket
import subprocess
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from kubectl_upgrade.model.errors import NotFoundError
from tests.world.real_api import api_server, asked, settled

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
MANAGER, SCHEDULER = "kube-controller-manager", "kube-scheduler"
OWN = f"{socket.gethostname()}_0b7e7dcd-4e6f-4a0c-8f0e-1f8e6f1f2a11"
_CERTIFICATE = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
_PRELUDE = """UPGRADE_CP_KEEP=/tmp; lib=/srv/lib; . $lib/action.sh; include leader-leases
local_apiserver() {{ echo {url}; }}
pids_of() {{ echo {running}; }}
_leaders=$(cat /leaders 2>/dev/null)
"""


class ControlPlane:
    def __init__(self, machine, directory, admin):
        self.machine, self.admin = machine, admin
        self.url = json.loads(Path(admin.kubeconfig).read_text())["clusters"][0]["cluster"]["server"]
        machine.write("/pki/ca.crt", (directory / "certificates/apiserver.crt").read_text())
        for component in (MANAGER, SCHEDULER):
            for suffix in ("crt", "key"):
                machine.write(f"/pki/{component}.{suffix}", (directory / f"{component}.{suffix}").read_text())
            user = {"client-certificate": f"/pki/{component}.crt", "client-key": f"/pki/{component}.key"}
            kubeconfig = {
                "current-context": "c",
                "clusters": [{"name": "c", "cluster": {"server": self.url, "certificate-authority": "/pki/ca.crt"}}],
                "users": [{"name": "u", "user": user}],
                "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
            }
            machine.write(f"/etc/kubernetes/{component.removeprefix('kube-')}.conf", json.dumps(kubeconfig))

    def _ask(self, request):
        return asked(self.admin, request)

    def renew(self, component, holder, in_seconds=-2):
        renewed = f"{datetime.now(UTC) + timedelta(seconds=in_seconds):%Y-%m-%dT%H:%M:%S.%fZ}"
        spec = {"holderIdentity": holder, "leaseDurationSeconds": 15, "renewTime": renewed, "leaseTransitions": 3}
        try:
            self._ask(lambda cluster: cluster.patch(f"{LEASES}/{component}", {"spec": spec}))
        except NotFoundError:
            self._ask(lambda cluster: cluster.create(LEASES, {"metadata": {"name": component}, "spec": spec}))

    def spec(self, component=MANAGER):
        return self._ask(lambda cluster: cluster.get(f"{LEASES}/{component}"))["spec"]

    def _run(self, code, running=""):
        return self.machine.must(_PRELUDE.format(url=self.url, running=running) + code)

    def stop(self, *components):
        self._run(f'note_leaders etcd {" ".join(components)}; echo "$_leaders" >/leaders')

    def release(self, before="", **changes):
        return self._run(f"{before}\nnote_exit_of_leaders; release_leader_leases", **changes)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    directory = tmp_path_factory.mktemp("api")
    for component in (MANAGER, SCHEDULER):
        files = ("-out", directory / f"{component}.crt", "-keyout", directory / f"{component}.key")
        subprocess.run([*_CERTIFICATE.split(), "-subj", f"/CN=system:{component}", *files], check=True)
    (directory / "clients").write_text("".join(path.read_text() for path in directory.glob("*.crt")))
    with api_server(directory, f"--client-ca-file={directory / 'clients'}") as access:
        # the API server creates its default roles after it has started, and the namespaced ones last
        binding = f"{RBAC}/namespaces/kube-system/rolebindings/system:controller:token-cleaner"
        settled(lambda: asked(access("admin"), lambda cluster: cluster.get(binding)), 120)
        yield directory, access("admin")


@pytest.fixture
def node(bare, server):
    control_plane = ControlPlane(bare, *server)
    for component in (MANAGER, SCHEDULER):
        control_plane.renew(component, OWN)
    return control_plane


def test_only_the_holder_of_the_stopped_components_is_cleared(node):
    before = node.spec()
    node.stop(MANAGER)
    assert MANAGER in node.release()
    assert node.spec() == before | {"holderIdentity": ""}
    assert node.spec(SCHEDULER)["holderIdentity"] == OWN
    node.stop(SCHEDULER)
    node.release()
    assert node.spec(SCHEDULER)["holderIdentity"] == ""


def test_the_lease_of_another_node_stays(node):
    other = f"{socket.gethostname()}-2_5c1f"
    node.renew(MANAGER, other)
    node.stop(MANAGER)
    node.release()
    assert node.spec()["holderIdentity"] == other


def test_the_lease_of_a_successor_stays(node):
    node.stop(MANAGER)
    node.renew(MANAGER, successor := f"{socket.gethostname()}_5c1f")
    node.release()
    assert node.spec()["holderIdentity"] == successor


def test_the_lease_stays_if_its_holder_may_still_run(node):
    node.stop(MANAGER)
    node.release(running="4711")
    node.renew(MANAGER, OWN, in_seconds=600)
    node.release()
    assert node.spec()["holderIdentity"] == OWN


def test_a_lease_that_changes_between_the_read_and_the_update_stays(node):
    node.stop(MANAGER)
    take_over = """date() {
        case $1 in -d) (_call_lease $component --request PUT --header 'Content-Type: application/json' \\
            --data "$(printf '%s' "$answer" | sed "s/$holder/cp2_5c1f/")") ;; esac
        command date "$@"
    }"""
    assert "released" not in node.release(take_over)
    assert node.spec()["holderIdentity"] == "cp2_5c1f"


def test_a_failure_stops_nothing(node):
    node.stop(MANAGER)
    node.machine.must("rm /pki/kube-controller-manager.key")
    assert node.release() == ""
    node.stop(MANAGER, SCHEDULER)
