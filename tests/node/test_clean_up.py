"""The action clean-up, with real containerd, and a registry that is a real HTTP server."""

import io
import json
import os
import tarfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest

from tests.lab import containerd_releases as releases
from tests.support import golden
from tests.support.crio import real_output
from tests.support.node import containerd
from tests.support.node.machine import KEEP, run, sleeping
from tests.support.node.oci import oci_archive

VERSION, PREVIOUS = "v1.36.3", "v1.35.4"
HOST = "localhost"
NODE_ADDRESS, REGISTRY_ADDRESS, PORT = "192.0.2.1", "192.0.2.2", 5000
REGISTRY = f"http://{REGISTRY_ADDRESS}:{PORT}"
HOSTS_FILE = f"/etc/containerd/certs.d/{HOST}/hosts.toml"
CTR = "env CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=true ctr --namespace k8s.io"
LIBRARY = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh"
BACKUP = f"/var/backups/upgrade-cp/{KEEP.rpartition('keep-')[2][:8]}-{VERSION}"
TMP = "/etc/kubernetes/tmp"
RUNNING = (
    f"kube-apiserver:{VERSION}",
    f"kube-proxy:{VERSION}",
    "etcd:3.6.8-0",
    "coredns/coredns:v1.14.2",
    "pause:3.10.2",
)
BEFORE = (f"kube-apiserver:{PREVIOUS}", f"kube-proxy:{PREVIOUS}", "etcd:3.5.24-0", "coredns/coredns:v1.13.1")
OLD = ("kube-apiserver:v1.34.10", "kube-proxy:v1.35.3", "etcd:3.5.9-0", "coredns/coredns:v1.9.3")
PROXY = OLD[1]


class Registry(BaseHTTPRequestHandler):
    """Serves a different small image for each name and tag."""

    def do_GET(self):
        name, _, reference = self.path.partition("?")[0].partition("/v2/")[2].rsplit("/", 2)
        server, kind = self.server, "manifest"
        if not reference.startswith("sha256:"):
            content = {"name": f"{name}:{reference}", "build": server.build}
            with tarfile.open(fileobj=io.BytesIO(oci_archive({"linux/amd64": [content]}, name))) as image:
                server.blobs |= {entry.name: image.extractfile(entry).read() for entry in image}
            reference, kind = json.loads(server.blobs["index.json"])["manifests"][0]["digest"], "index"
        body = server.blobs[f"blobs/{reference.replace(':', '/')}"]
        self.send_response(server.status)
        self.send_header("Content-Type", f"application/vnd.oci.image.{kind}.v1+json")
        self.send_header("Docker-Content-Digest", reference)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    def do_HEAD(self):
        self.do_GET()

    def log_message(self, *_):
        """Print nothing."""


@contextmanager
def serving(pid):
    """Run a registry on all addresses in the network namespace of a process."""

    def listen():
        with Path(f"/proc/{pid}/ns/net").open() as namespace:
            os.setns(namespace)
        server = ThreadingHTTPServer(("", PORT), Registry, bind_and_activate=False)
        server.socket.bind(server.server_address)
        server.server_activate()
        return server

    # Only this thread enters the namespace, and the socket stays there.
    with ThreadPoolExecutor(1) as thread:
        server = thread.submit(listen).result()
    server.blobs, server.status, server.build = {}, 200, "first"
    Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05}, daemon=True).start()
    try:
        yield server
    finally:
        server.shutdown()
        server.server_close()


@pytest.fixture
def bare(overlays, request):
    with overlays.boot(f"clean-up-{id(request)}", offline=True) as machine:
        yield machine


@pytest.fixture
def registry(bare):
    """It runs on the node's only neighbor."""
    with sleeping("unshare", "--net", "/bin/sh", "-c", "echo up && exec sleep infinity") as neighbor:
        link = f"ip link add eth0 netns {bare.pid} type veth peer name eth0"
        for pid, script in (
            (neighbor, f"{link}; ip address add {REGISTRY_ADDRESS}/24 dev eth0"),
            (bare.pid, f"ip address add {NODE_ADDRESS}/24 dev eth0"),
        ):
            run("nsenter", f"--target={pid}", "--net", "/bin/sh", "-ec", f"{script}; ip link set eth0 up")
        with serving(neighbor) as server:
            yield server


@pytest.fixture
def node(bare, registry):
    """A node on which pull-images has recorded the images of both versions."""
    bare.must("rm -rf /var/lib/kubelet /run/containerd && mkdir /var/lib/kubelet")
    url = f"http://{REGISTRY_ADDRESS}:{registry.server_address[1]}"
    bare.write(HOSTS_FILE, f'server = "{url}"\n[host."{url}"]\n')
    containerd.start(bare, f'[{containerd.CRI}.registry]\nconfig_path = "/etc/containerd/certs.d"')
    bare.write(f"{KEEP}/images-{VERSION}", "".join(f"{HOST}/{name}\n" for name in RUNNING))
    bare.write(f"{KEEP}/images-before-{VERSION}", "".join(f"registry.k8s.io/{name}\n" for name in BEFORE))
    return bare


def pull(node, *names):
    """Pull as the kubelet does, which gives each image three names."""
    pulls = " && ".join(f"cri_pull {HOST}/{name}" for name in names)
    client = "include cri; cri_socket=/run/containerd/containerd.sock scratch=/tmp"
    node.must(f"{LIBRARY}; {client}; retry_for 30 0.1 cri_is_ready && {pulls} || ! echo $cri_error")


def tags(node):
    names = node.must(f"{CTR} images ls -q").split()
    return {name.removeprefix(f"{HOST}/") for name in names if "sha256:" not in name}


def clean_up(node):
    done = node.act("clean-up", VERSION, PREVIOUS)
    assert done.code == 0, done.text
    return done.text


@pytest.mark.parametrize("version", ["", releases.NEW])
def test_only_images_older_than_those_of_a_rollback_are_removed(node, version):
    if version:
        containerd.restart(node, version)
    later_hop, etcd_of_rollback = "kube-apiserver:v1.37.0", "etcd:3.5.32-0"
    others = ("pause:3.6", "team/etcd:3.4.0", "app:v1.0.0", "kube-proxy:v1.30.0-patched", "etcd:latest")
    kept = {*RUNNING, *BEFORE, later_hop, etcd_of_rollback, *others}
    pull(node, *kept)
    stored = f"{CTR} images ls -q; {CTR} content ls -q; {CTR} snapshots ls"
    before = sorted(node.must(stored).split())
    pull(node, *OLD)
    golden.check(clean_up(node), "etcd:3.5.9-0")
    assert tags(node) == kept
    assert sorted(node.must(stored).split()) == before
    assert "Cleaned" not in clean_up(node)


def test_images_that_the_backup_names_are_kept(node):
    pull(node, *OLD)
    node.write("/saved/etc/kubernetes/manifests/etcd.yaml", f"    image: {HOST}/{OLD[2]}\n")
    node.write("/saved/var/lib/kubelet/upgrade-cp-objects", f'/apis/apps {{"image":"{HOST}/{OLD[3]}"}}\n')
    node.must(f"mkdir -p {BACKUP} && cd /saved && tar -cf {BACKUP}/kubernetes.tar etc/kubernetes ./var")
    clean_up(node)
    assert tags(node) == set(OLD[2:])


def test_an_image_is_kept_if_it_is_used_or_pinned_or_has_another_name(node):
    pull(node, *OLD, "etcd:3.4.0-0")
    image_id = node.must(
        f"{CTR} images ls | grep -F $({CTR} images ls name=={HOST}/{PROXY} | awk 'NR == 2 {{ print $3 }}')"
    )
    (image_id,) = (line.split()[0] for line in image_id.splitlines() if line.startswith("sha256:"))
    node.must(f"{CTR} containers create {image_id} by-id sleep")
    node.must(f"{CTR} images label {HOST}/{OLD[0]} io.cri-containerd.pinned=pinned")
    node.must(f"{CTR} images tag {HOST}/{OLD[2]} corp.example/etcd-tools:1")
    node.must(f"{CTR} images tag {HOST}/{OLD[3]} {HOST}/{RUNNING[3]}")
    golden.check(clean_up(node), PROXY, "etcd:3.4.0-0")
    assert tags(node) == {*OLD, "corp.example/etcd-tools:1", RUNNING[3]}


@pytest.mark.parametrize("state", ["stopped", "rebuilt", 401, 404, 503])
def test_an_image_is_kept_unless_the_registry_has_the_same_one(node, registry, state):
    pull(node, PROXY)
    if state == "stopped":
        registry.shutdown()
        registry.server_close()
    elif state == "rebuilt":
        registry.build = "second"
    else:
        registry.status = state
    golden.check(clean_up(node), PROXY)
    assert tags(node) == {PROXY}


def use_mirror(node, mirror, settings="", server=f"http://{REGISTRY_ADDRESS}:1"):
    """By default, nothing listens on the port of the registry itself."""
    node.write(HOSTS_FILE, f"server = '{server}'\n[host.'{mirror}']\n{settings}\n")


def test_a_mirror_on_the_node_is_not_taken_for_a_registry(node):
    """It may serve the node's own images, as Spegel does."""
    node.must(f"echo '{NODE_ADDRESS} mirror.example' >>/etc/hosts")
    pull(node, PROXY)
    with serving(node.pid):
        for host in ("127.0.0.1", "localhost", NODE_ADDRESS, "mirror.example", "user:word@mirror.example"):
            use_mirror(node, f"http://{host}:{PORT}")
            node.must(f"curl --silent --fail --head http://{host}:{PORT}/v2/kube-proxy/manifests/v1.35.3")
            clean_up(node)
            assert tags(node) == {PROXY}, host
        use_mirror(node, f"http://{NODE_ADDRESS}:{PORT}", server=REGISTRY)
        clean_up(node)
        assert tags(node) == set()


@pytest.mark.parametrize(
    "capabilities",
    ["['pull']", '["pull"] # no "resolve"', '[\n  "pull",\n  # "resolve",\n]', '[\n  "pull",\n  "Resolve",\n]', "[]"],
    ids=["pull", "comment", "several lines", "resolve", "default"],
)
def test_a_mirror_counts_only_if_containerd_resolves_tags_there(node, capabilities):
    pull(node, PROXY)
    use_mirror(node, REGISTRY, f"capabilities = {capabilities}")
    clean_up(node)
    removed = tags(node) == set()
    can_pull = node.run(f"{CTR} images pull --hosts-dir /etc/containerd/certs.d {HOST}/{PROXY}").code == 0
    assert removed == can_pull


def test_a_registry_that_only_the_proxy_can_resolve_counts(node):
    """The registry's server also answers as a proxy."""
    pull(node, PROXY)
    use_mirror(node, "http://mirror.example")
    node.must(f"export http_proxy={REGISTRY}; systemctl restart containerd")
    clean_up(node)
    assert tags(node) == set()


def test_no_registry_counts_if_the_node_cannot_tell_its_own_addresses(node):
    pull(node, PROXY)
    node.must("rm -f $(which -a ip)")
    clean_up(node)
    assert tags(node) == {PROXY}


def test_many_images_are_removed_in_batches(node):
    pull(node, *(f"kube-proxy:v1.33.{patch}" for patch in range(10)))
    clean_up(node)
    assert tags(node) == set()


@pytest.mark.parametrize(
    "change",
    [
        f"rm {KEEP}/images-before-{VERSION}",
        "echo 'containerRuntimeEndpoint: unix:///run/cri-dockerd.sock' >/var/lib/kubelet/instance-config.yaml",
    ],
    ids=["no record", "no tool"],
)
def test_all_images_are_kept_if_the_node_cannot_tell_or_remove_them(node, change):
    pull(node, PROXY)
    node.must(change)
    golden.check(clean_up(node), "kept")
    assert tags(node) == {PROXY}


def test_a_runtime_that_fails_is_only_a_warning(node):
    pull(node, PROXY)
    node.program(
        "ctr", '#!/bin/sh\ncase "$*" in *" rm "*) echo "ctr: read-only" && exit 1 ;; esac\nexec /usr/bin/ctr "$@"\n'
    )
    golden.check(clean_up(node), "Attention", PROXY)
    node.program("ctr", "#!/bin/sh\nexit 1\n")
    golden.check(clean_up(node), "Attention", "ctr")


# The formats are those of cri-tools 1.34. CRI-O's IDs have no prefix. The runtime needs 5 s for each request.
CRICTL = """\
#!/bin/sh
timeout=2s
while :; do
    case $1 in
        --timeout) timeout=$2 ;;
        --runtime-endpoint | --image-endpoint) ;;
        *) break ;;
    esac
    shift 2
done
echo "$timeout" >/timeout
if [ "${timeout%s}" -lt 5 ]; then
    echo 'rpc error: code = DeadlineExceeded desc = context deadline exceeded' >&2
    exit 1
fi
case "$*" in
    "images --verbose") cat /images ;;
    "ps --all --output json") printf '{\\n  "containers":  [\\n    {\\n      "imageRef":  "%s",\\n' "$(cat /used)" ;;
    "rmi "*) echo "$2" >>/removed ;;
    *) exit 1 ;;
esac
"""


def test_crictl_removes_images_by_their_id(node):
    pull(node, *OLD)
    rows = (row.split() for row in node.must(f"{CTR} images ls").splitlines())
    digests = {row[0]: row[2] for row in rows}
    ids, listed = [str(number) * 64 for number in range(4)], ""
    for image_id, name in zip(ids, (f"{HOST}/{name}" for name in OLD), strict=True):
        listed += f"ID: {image_id}\nRepoTags: {name}\nRepoDigests: {name.partition(':')[0]}@{digests[name]}\nSize: 9\n"
        listed += "Pinned: true\n\n" if image_id == ids[1] else "\n"
    node.write("/images", listed)
    node.write("/used", ids[0])
    node.program("crictl", CRICTL)
    clean_up(node)
    assert sorted(node.must("cat /removed").split()) == ids[2:]


def test_the_output_of_a_real_crio_and_crictl_is_understood(bare):
    for name in ("crictl-images", "crictl-ps", "status-config"):
        bare.write(f"/{name}", real_output(name))
    bare.program("crictl", '#!/bin/sh\ncase "$*" in *" ps "*) cat /crictl-ps ;; *) cat /crictl-images ;; esac\n')
    bare.program("crio", "#!/bin/sh\ncat /status-config\n")
    library = f"{LIBRARY}; include crio image-removal; client=crictl endpoint=a image_endpoint=a"
    used = 'list_images | while read -r one; do if is_used "$(used_images)" $one; then echo $one; fi; done'
    assert [line.split()[1] for line in bare.must(f"{library}; {used}").splitlines()] == ["quay.io/calico/node:v3.31.7"]
    settings = 'crio_stores "$(crio_settings a)"; crio_settings a | crio_setting pause_image'
    assert bare.must(f"{library}; {settings}").split() == ["/var/lib/containers/storage", "registry.k8s.io/pause:3.10"]


def test_the_timeout_of_crictl_grows_on_a_slow_node(bare):
    bare.program("crictl", CRICTL)
    remove = f"{LIBRARY}; include container-runtime; client=crictl endpoint=a image_endpoint=a"
    usual, slow = (bare.must(f"{remove}; SLOWNESS={n}; run_image_client rmi 0 && cat /timeout") for n in (1, 10))
    assert int(slow.rstrip("s\n")) == 10 * int(usual.rstrip("s\n"))


EARLIER = {"kubeadm-backup-etcd-2026-01-05-10-00-00", "kubeadm-backup-manifests-2026-01-05-10-00-00"}
OWN = {"kubeadm-backup-etcd-2026-03-01-09-30-00", "kubeadm-backup-manifests-2026-03-01-09-30-00"}
OTHER = {"kubeadm-kubelet-config-2026-03-01-09-30-00", "my-copy"}
LATER = {"kubeadm-backup-etcd-2026-03-02-08-00-00"}


def make(machine, names):
    for name in names:
        machine.write(f"{TMP}/{name}/db", "x" * (1 << 20))


def run_kubeadm(machine, code=0):
    """Run the real library with a kubeadm that only leaves its copies."""
    script = "".join(f"mkdir -p {TMP}/{name}; head -c 1048576 /dev/zero >{TMP}/{name}/db\n" for name in OWN | OTHER)
    machine.program("kubeadm", f'#!/bin/sh\n[ "$1" = upgrade ] || exit 0\n{script}exit {code}\n')
    assert machine.run(f"{LIBRARY}; include kubeadm; kubeadm_upgrade none none none node").code == code


@pytest.mark.parametrize(("earlier", "code"), [(EARLIER, 0), (EARLIER, 1), (set(), 0)])
def test_only_the_copies_of_this_runs_kubeadm_are_deleted(bare, earlier, code):
    make(bare, earlier)
    run_kubeadm(bare, code)
    make(bare, LATER)
    bare.write(f"{BACKUP}/SHA256SUMS", "")
    golden.check_lines(clean_up(bare), TMP)
    assert set(bare.must(f"ls {TMP}").split()) == earlier | OTHER | LATER


def test_kubeadms_copies_are_kept_if_the_hop_has_no_backup(bare):
    run_kubeadm(bare)
    golden.check_lines(clean_up(bare), TMP)
    assert set(bare.must(f"ls {TMP}").split()) == OWN | OTHER
