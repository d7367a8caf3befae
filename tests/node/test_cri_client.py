"""A node with CRI-O and without crictl. A real containerd stands in as the CRI server on its socket."""

import pytest

from tests.support.node import containerd
from tests.support.node.machine import KEEP
from tests.support.node.oci import oci_archive
from tests.support.node.registries import CERTIFICATE, registries

SOCKET = "/run/crio/crio.sock"
NAMES = ("kube-apiserver:1", "kube-proxy:1", "pause:1")
KUBEADM = f"""\
#!/bin/sh
case "$*" in
    "version -o short") echo v1.35.4 ;;
    "config print init-defaults") echo 'apiVersion: kubeadm.k8s.io/v1beta4' ;;
    "config images list "*) printf 'corp.example/%s\\n' {" ".join(NAMES)} ;;
    "config images pull "*) touch /kubeadm-pulled; exit 1 ;;
esac
"""


@pytest.fixture
def node(overlays, request):
    with overlays.boot(f"cri-{id(request)}", offline=True) as machine:
        machine.write(f"{KEEP}/kubeadm", KUBEADM)
        machine.write("/var/lib/kubelet/config.yaml", f"containerRuntimeEndpoint: unix://{SOCKET}\n")
        trusted = f'[{containerd.CRI}.registry.configs."corp.example".tls]\nca_file = "{CERTIFICATE}"'
        containerd.start(machine, f'{trusted}\n[grpc]\naddress = "{SOCKET}"')
        ready = f"lib=/srv/lib; . $lib/include.sh; include cri; cri_socket={SOCKET} scratch=/tmp"
        containerd.import_pause(machine, SOCKET)
        machine.must(f"rm -f $(which -a ctr crictl); {ready}; retry_for 30 0.1 cri_is_ready")
        yield machine


def pull(node, role):
    return node.act("pull-images", "v1.35.4", "corp.example", "none", role)


def present(node):
    seen = node.fact("images", *(f"corp.example/{name}" for name in NAMES))
    return {image.partition("/")[2] for image, one in seen.items() if one.state == "here"}


def test_images_are_pulled_in_advance_and_then_need_no_registry(node):
    with registries(node):
        assert present(node) == set()
        assert pull(node, "worker").code == 0
        assert present(node) == {"kube-proxy:1", "pause:1"}
        assert pull(node, "control-plane").code == 0
    done = pull(node, "control-plane")
    assert (done.code, present(node)) == (0, set(NAMES)), done.text
    assert not node.file("/kubeadm-pulled").exists()
    assert node.run(f"ls -d {KEEP}/cri.* /run/cri.*").text.count("No such file") == 2


def test_ctr_does_not_pull_what_the_runtime_can(node):
    node.must(f"ln -s {SOCKET} /run/containerd.sock")
    node.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///run/containerd.sock\n")
    node.program("ctr", '#!/bin/sh\necho "$*" >>/asked\n')
    with registries(node):
        done = pull(node, "worker")
        assert done.code == 0, done.text
        asked = node.must("cat /asked").split()
        assert ("ls" in asked, "pull" in asked) == (True, False)
        node.must("rm $(command -v ctr)")
        assert present(node) == {"kube-proxy:1", "pause:1"}


def test_the_runtimes_error_is_shown(node):
    node.program("sleep", "#!/bin/sh\n")
    done = pull(node, "worker")
    assert (done.code, "corp.example/kube-proxy:1" in done.text, "failed to" in done.text) == (1, True, True), done.text
    assert not node.file("/kubeadm-pulled").exists()


def test_the_size_of_unused_images_is_the_runtimes(node):
    image = "corp.example/large:1"
    node.file("/image.tar").write_bytes(oci_archive({"linux/amd64": [{"data": bytes(3 << 20)}]}, image))
    node.must(f"{containerd.debian_binaries()}/ctr --address {SOCKET} --namespace k8s.io images import /image.tar")
    printed = node.must(
        f"lib=/srv/lib; . $lib/include.sh; include unused-images; find_runtime; retry_for 10 0.1 has_image {image}; "
        f"unused_images_kib 20; mkdir -p {KEEP}; echo {image} >{KEEP}/prepared-images-v1-none; unused_images_kib 20"
    )
    assert [int(kib) >> 10 for kib in printed.split()] == [3, 0]
