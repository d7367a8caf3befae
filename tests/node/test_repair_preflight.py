"""What prepare-etcd-repair, the test of the ports and the trial find before anything stops, with real binaries."""

import json

import pytest

from kubectl_upgrade import node as scripts
from kubectl_upgrade.repair.discovery.node_limits import node_limits
from kubectl_upgrade.world import FactOutput
from tests.lab.conda_forge import LOADER
from tests.node.manifests import manifest
from tests.node.real_etcd import PKI, built
from tests.repair.real_members import DATABASE, real_members
from tests.support.lab_cache import cached_files
from tests.support.node.machine import KEEP, action_line

ETCD = "/etc/kubernetes/manifests/etcd.yaml"
APISERVER = "/etc/kubernetes/manifests/kube-apiserver.yaml"
STORAGE = "/var/lib/containers/storage"
READ_ONLY = "mount --bind -o ro /var/lib/etcd /var/lib/etcd"
VOLUMES = """\
    volumeMounts: [{name: config, mountPath: /config}]
  volumes: [{name: config, hostPath: {path: /etc/encryption, type: Directory}}]
"""


@pytest.fixture(scope="module")
def stopped(overlays):
    """A control plane whose etcd is down. Both components have the same image, in CRI-O's store."""
    apiservers = cached_files("conda-forge-v*/kube-apiserver")
    with real_members(overlays, "preflight", 1, built("3.6")) as site:
        site.stop("cp1")
        node, binaries = site.machines["cp1"], f"{STORAGE}/overlay/e7cd/diff/usr/local/bin"
        node.must(f"ln -sf {built('3.6')}/etcd* {binaries} && cp {apiservers[-1]} {binaries}")
        node.must(f"cp -L --parents {LOADER} {STORAGE}/overlay/e7cd/diff")
        image = json.loads(node.must(f"cat {STORAGE}/overlay-images/images.json"))[0]["names"][0]
        flag = "--encryption-provider-config=/config/keys.yaml"
        node.write(APISERVER, manifest("kube-apiserver", flag, image=image) + VOLUMES)
        node.write("/etc/encryption/keys.yaml", "# endpoint: unix:///@old\nendpoint: 'unix:///@kms'\n")
        # the container has the certificates at another path than the node
        text = node.must(f"cat {ETCD}").replace(PKI, "/certs")
        text = text.replace("volumeMounts: [", "volumeMounts: [{name: certs, mountPath: /certs}, ")
        node.write(ETCD, text.replace("volumes: [", f"volumes: [{{name: certs, hostPath: {{path: {PKI}}}}}, "))
        yield node


def after(node, change, command):
    """Run a command after a change that nothing else sees."""
    private = "copy=$(mktemp -d) && cp -a /etc/kubernetes/. $copy && mount --bind $copy /etc/kubernetes"
    node.write("/case", f"{private}\n{change}\n{command}\n")
    return node.run("unshare --mount --pid --fork --mount-proc sh /case")


def variable(name, value):
    return f"""sed -i '/volumeMounts/i\\    env: [{{name: {name}, value: "{value}"}}]' {ETCD}"""


def flag(text, file=ETCD):
    return f"sed -i '/volumeMounts/i\\    - {text}' {file}"


def test_a_sound_node_passes_and_stays_unchanged(stopped):
    files = "find /var/lib/etcd -type f -exec cksum {} +"
    before = stopped.must(files)
    done = after(stopped, variable("ETCD_ELECTION_TIMEOUT", 2500), action_line("prepare-etcd-repair", "restore"))
    assert done.code == 0, done.text
    assert stopped.must(files) == before


FAULTS = {
    "read-only disk": (READ_ONLY, "Read-only file system"),
    "mounted member": ("mount -t tmpfs tmpfs /var/lib/etcd/member", "mount point"),
    "old address": (flag("--listen-peer-urls=https://192.0.2.77:2380"), "cannot assign requested address"),
    "address not in certificate": (flag("--initial-advertise-peer-urls=https://192.0.2.77:2380"), "curl: (60)"),
    "port in use": ("systemd-socket-activate -a -l 2380 true 2>/dev/null &", "ss -ltnp"),
    "wrong flag": (flag("--quota-backend-bytes=8Gi"), "8Gi"),
    "wrong variable": (variable("ETCD_QUOTA_BACKEND_BYTES", "8Gi"), "8Gi"),
    "separate log": (variable("ETCD_WAL_DIR", "/var/lib/etcd/member/wal"), "ETCD_WAL_DIR"),
    "missing key": (f"rm {PKI}/server.key", "/certs/server.key"),
    "wrong key": (f"cp {PKI}/ca.key {PKI}/server.key", "private key does not match"),
    "file not mounted": (flag(f"--peer-key-file={PKI}/server.key"), "--peer-key-file"),
    "apiserver volume": (f"sed -i s,/etc/encryption,/etc/moved, {APISERVER}", "/etc/moved"),
    "apiserver file": (flag("--audit-policy-file=/config/audit.yaml", APISERVER), "audit.yaml"),
    "apiserver flag": (flag("--insecure-port=0", APISERVER), "--insecure-port"),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_what_would_fail_after_the_stop_fails_before(stopped, fault):
    change, cause = FAULTS[fault]
    done = after(stopped, change, action_line("prepare-etcd-repair", "join"))
    assert (done.code, cause in done.text) == (1, True), done.text


def test_the_plan_knows_the_limits(stopped):
    def limits(change):
        stopped.write("/fact", scripts.fact("repair-limits"))
        done = after(stopped, change, "sh /fact")
        return node_limits(FactOutput(done.code, done.text))

    usual = limits("mount -t tmpfs -o size=101m tmpfs /var/lib/upgrade-cp")
    assert (usual.read_only, usual.quota, usual.free_mib, usual.threshold_mib) == ((), 2 << 30, 101, 0)
    assert usual.abstract_sockets == ("unix:///@kms",)
    assert limits(READ_ONLY).read_only == ("/var/lib/etcd",)
    assert limits(variable("ETCD_QUOTA_BACKEND_BYTES", 8 << 30)).quota == 8 << 30


@pytest.mark.parametrize(("disk", "lacking"), [("250m", f"{KEEP} has"), ("2g", "MiB of memory")])
def test_the_trial_needs_capacity(stopped, disk, lacking):
    small = f"mount -t tmpfs -o size={disk} tmpfs {KEEP} && cp {DATABASE} {KEEP}/snapshot.db\n"
    small += "echo 'MemAvailable: 300000 kB' >/meminfo && mount --bind /meminfo /proc/meminfo"
    done = after(stopped, small, action_line("try-restore", "current"))
    assert (done.code, lacking in done.text, "--no-trial" in done.text) == (1, True, True), done.text


def test_the_ports_of_a_stopped_member_are_open_only_during_the_test(stopped):
    def closed():
        lines = stopped.must("sh /fact 192.0.2.11:2380 192.0.2.11:2379").splitlines()
        return sorted(line.split()[1] for line in lines if line.startswith("closed "))

    def send(message):
        pipes = f"{KEEP}/pipes"
        stopped.must(f"until [ -p {pipes}/in ]; do sleep 0.1; done; echo {message} >{pipes}/in; cat {pipes}/out")

    stopped.write("/fact", scripts.fact("repair-ports"))
    with stopped.start(action_line("listen-on-etcd-ports")) as listener:
        send("start")
        during = closed()
        send("stop")
    assert (listener.returncode, during, closed()) == (0, [], ["192.0.2.11:2379", "192.0.2.11:2380"])
