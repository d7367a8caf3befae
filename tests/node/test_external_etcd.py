"""A real etcd that runs as a service: its facts, its backup, its copy for a trial, and its quorum before a reboot."""

from contextlib import ExitStack

import pytest
import yaml

from kubectl_upgrade.model.cluster.etcd import EtcdService
from tests.node import real_etcd
from tests.node.manifests import manifest
from tests.node.real_etcd import PKI, await_health, client_url, etcdctl, flags, member, options, peer_url
from tests.support.node.machine import KEEP
from tests.support.output import lines_with

APISERVER = "/etc/kubernetes/manifests/kube-apiserver.yaml"
BACKUP = "/var/backups/upgrade-cp/0123-v1.35.4"
PREAMBLE = f"set -u; UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh"
# What try-control-plane does with etcd in its stages 2 and 3.
TRIAL = f"""{PREAMBLE}; include trial-components trial-errors
trial_dir=/trial backup= version=v1.35.4 emulated=
not_tried() {{ echo "Not tried: $1"; exit 0; }}
if [ $# = 0 ]; then mkdir -p $trial_dir/data && copy_external_data && exec unshare --net sh $0 start; fi
ip link set lo up; start_component etcd; await_component etcd etcd_serves; trial_etcdctl get key --print-value-only
"""


@pytest.fixture
def node(bare, request):
    bare.must("rm -rf /var/backups /etc/kubernetes /var/lib/kubelet")
    real_etcd.install(bare, getattr(request, "param", "3.6"))
    bare.must(real_etcd.CERTIFICATES)
    return bare


@pytest.fixture
def control_plane(node, request):
    """Its API server's first endpoint is dead."""
    files = {"cafile": "ca.crt", "certfile": "healthcheck-client.crt", "keyfile": "healthcheck-client.key"}
    given = [f"--etcd-servers={client_url(2)},{client_url()}", *(f"--etcd-{k}={PKI}/{v}" for k, v in files.items())]
    node.write(APISERVER, manifest("kube-apiserver", *given, image="registry.k8s.io/kube-apiserver:v1.34.4"))
    with member(node, f"etcd {' '.join(flags())} {getattr(request, 'param', '')}"):
        await_health(node)
        node.must(f"{etcdctl()} put key value")
        yield node


def trial(machine):
    machine.write("/trial.sh", TRIAL)
    return machine.must("unshare --mount --pid --fork --kill-child sh /trial.sh")


def test_it_is_saved_and_copied_with_the_installed_binaries(control_plane):
    dead, alive = control_plane.fact("external-etcd")
    assert (dead.healthy, alive.healthy, alive.has_tools, alive.authenticates) == (False, True, True, False)
    done = control_plane.act("backup-etcd", "v1.35.4")
    assert (done.code, ", revision 2, 1 keys, " in done.text) == (0, True), done.text
    assert control_plane.must(f"cd {BACKUP} && sha256sum --check SHA256SUMS").count(": OK") == 3
    assert trial(control_plane).splitlines()[-1] == "value"


@pytest.mark.parametrize("node", ["3.5"], indirect=True)
def test_etcd_3_5_needs_no_etcdutl(control_plane):
    control_plane.must("rm /usr/local/bin/etcdutl")
    assert control_plane.fact("external-etcd")[1].has_tools
    done = control_plane.act("backup-etcd", "v1.35.4")
    assert (done.code, control_plane.file(f"{BACKUP}/etcd.db").exists()) == (0, True), done.text
    assert trial(control_plane).splitlines()[-1] == "value"


@pytest.mark.parametrize("node", ["3.5.32"], indirect=True)
@pytest.mark.parametrize("control_plane", ["--enable-v2", "--enable-v2 --enable-grpc-gateway=false"], indirect=True)
def test_asking_for_health_writes_no_v2_record(control_plane):
    check = "etcdutl check v2store --data-dir /var/lib/etcd1"
    assert control_plane.fact("external-etcd")[1].healthy
    assert control_plane.must(f"{PREAMBLE}; include etcd-quorum; missing_for_quorum health 1 {client_url()}") == ""
    assert control_plane.run(check).code == 0
    control_plane.must(f"{PREAMBLE}; include etcd-member; query_member {client_url()}/health")
    assert control_plane.run(check).code != 0


@pytest.mark.parametrize("node", ["3.5.32"], indirect=True)
@pytest.mark.parametrize("control_plane", ["--enable-v2"], indirect=True)
def test_a_member_with_the_v2_api_is_unhealthy_with_an_alarm(control_plane):
    alarm = """--data '{"action":"ACTIVATE","memberID":1,"alarm":"NOSPACE"}'"""
    control_plane.must(f"{PREAMBLE}; include etcd-member; query_member {client_url()}/v3/maintenance/alarm {alarm}")
    found = control_plane.fact("external-etcd")[1]
    assert (found.healthy, "NOSPACE" in found.said) == (False, True)


@pytest.mark.parametrize("node", ["3.5.32"], indirect=True)
@pytest.mark.parametrize("control_plane", ["--enable-v2", "--enable-v2 --enable-grpc-gateway=false"], indirect=True)
def test_a_member_with_the_v2_api_is_unhealthy_without_a_quorum(control_plane):
    control_plane.must(f"{etcdctl()} member add m2 --peer-urls {peer_url(2)}")
    has_no_leader = f"query_member {client_url()}/metrics | grep -qx 'etcd_server_has_leader 0'"
    control_plane.must(f"{PREAMBLE}; include etcd-member; until {has_no_leader}; do sleep 0.2; done")
    found = control_plane.fact("external-etcd")[1]
    assert (found.healthy, "no leader" in found.said.lower()) == (False, True)


def test_without_permission_the_rest_is_saved(control_plane):
    for words in ("user add root:secret", "user grant-role root root", "user add healthcheck-client --no-password"):
        control_plane.must(f"{etcdctl()} {words}")
    control_plane.must(f"{etcdctl()} auth enable")
    assert control_plane.fact("external-etcd")[1].authenticates
    done = control_plane.act("backup-etcd", "v1.35.4")
    assert (done.code, "Not saved: a snapshot of the external etcd: etcdctl" in done.text) == (0, True), done.text
    assert control_plane.must(f"ls {BACKUP}").split() == ["SHA256SUMS", "kubernetes.tar"]
    assert trial(control_plane).startswith("Not tried: ")


def test_without_binaries_the_rest_is_saved(control_plane):
    control_plane.must("rm /usr/local/bin/etcdutl")
    control_plane.program("ctr", "#!/bin/sh\necho 'not found' >&2; exit 1\n")
    assert not control_plane.fact("external-etcd")[1].has_tools
    done = control_plane.act("backup-etcd", "v1.35.4")
    assert (done.code, "Not saved: a snapshot of the external etcd: etcd 3.6" in done.text) == (0, True), done.text
    assert control_plane.must(f"ls {BACKUP}").split() == ["SHA256SUMS", "kubernetes.tar"]


def three_members(machine):
    """Their commands: one is configured by flags, one by its environment, one by a file."""
    variables = (f"ETCD_{name.upper().replace('-', '_')}={value}" for name, value in options(2, 3).items())
    given = options(3, 3)
    tls = {name: given.pop(name) for name in ("trusted-ca-file", "cert-file", "key-file")} | {"client-cert-auth": True}
    settings = {name: value for name, value in given.items() if not name.startswith(("peer-", "client-"))}
    sections = {"client-transport-security": tls, "peer-transport-security": dict(tls)}
    machine.write("/etc/etcd.yaml", yaml.safe_dump(settings | sections))
    return f"etcd {' '.join(flags(1, 3))}", f"env {' '.join(variables)} etcd", "etcd --config-file /etc/etcd.yaml"


def test_a_worker_reboots_only_while_the_other_members_are_healthy(node):
    node.program("systemctl", '#!/bin/sh\n[ "$1" != reboot ] || { touch /rebooted; echo a stand-in; exit 1; }\n')
    first, second, third = three_members(node)
    with member(node, first), member(node, second), ExitStack() as last:
        last.enter_context(member(node, third))
        for number in (1, 2, 3):
            await_health(node, number)
        found = set(node.fact("etcd-services"))
        assert found == {EtcdService(peer_url=peer_url(number), voting=3) for number in (1, 2, 3)}
        assert "systemctl reboot: a stand-in" in node.act("reboot-node", "always").text
        assert node.must(f"rm /rebooted; {PREAMBLE}; include etcd-quorum; await_etcd_services 3") == ""
        assert node.must(f"cut -d ' ' -f 4 {KEEP}/boot-before") == "3\n"
        last.close()
        done = node.act("reboot-node", "always")
    assert lines_with(done.text, "not reboot", "quorum", "3 members"), done.text
    assert f"not healthy: {peer_url(3)}\n" in done.text
    assert not node.file("/rebooted").exists()


STATIC_UID, OTHER_UID = "0123456789abcdef" * 2, "1c0f6f5e-0b5d-4d5e-8a51-6f2f1b9c7d10"


IN_CGROUP = f"""{PREAMBLE}
include etcd-services
etcd --advertise-client-urls={client_url()} &
until [ -n "$(etcd_processes)" ]; do sleep 0.01; done
mount --bind /cgroup "/proc/$!/cgroup" && etcd_services
"""


def services_in_cgroup(machine, cgroup):
    """The number of members that the quorum guard protects, if a process called etcd seems to be in that cgroup."""
    machine.program("etcd", "#!/bin/sh\nread -r line </never\n")
    machine.write("/cgroup", f"0::{cgroup}\n")
    machine.write("/services.sh", IN_CGROUP)
    return len(machine.must("rm -f /never; mkfifo /never; unshare --mount-proc --pid --fork sh /services.sh").split())


def test_a_static_pod_from_another_manifest_is_guarded_like_a_service(bare):
    bare.must("rm -rf /etc/kubernetes")
    for cgroup, guarded in (
        (
            f"/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod{STATIC_UID}.slice/cri-containerd-1.scope",
            1,
        ),
        (f"/kubepods/burstable/pod{STATIC_UID}/1", 1),
        (f"/kubepods.slice/kubepods-pod{OTHER_UID.replace('-', '_')}.slice/cri-containerd-{STATIC_UID * 2}.scope", 0),
        (f"/kubepods/pod{OTHER_UID}/{STATIC_UID * 2}", 0),
    ):
        assert services_in_cgroup(bare, cgroup) == guarded, cgroup
    # kubeadm's own member has another guard, even while its manifest has a new address
    for url in (client_url(), client_url(2)):
        bare.write("/etc/kubernetes/manifests/etcd.yaml", manifest("etcd", f"--advertise-client-urls={url}"))
        assert services_in_cgroup(bare, f"/kubepods/burstable/pod{STATIC_UID}/1") == 0
