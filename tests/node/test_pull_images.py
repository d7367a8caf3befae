"""The action pull-images: which images it pulls, and with which client. kubeadm and the clients are stand-ins."""

import pytest

from kubectl_upgrade.model.run.tagged_lines import Tag
from tests.support import golden
from tests.support.node.disks import THRESHOLD_MIB, set_free_mib
from tests.support.node.machine import KEEP, Machine, Result

KUBEADM = f"""\
#!/bin/sh
case "$*" in
    "version -o short") echo v1.35.4 ;;
    "config print init-defaults") printf 'apiVersion: kubeadm.k8s.io/%s\\nbootstrapTokens:\\n- groups:\\n' v1beta4 ;;
    "config images list --config {KEEP}/images.yaml")
        if grep '^apiVersion: ' {KEEP}/images.yaml | grep -qvx 'apiVersion: kubeadm.k8s.io/v1beta4'; then
            echo 'could not convert cfg to an internal cfg: experimental API spec: "…" is not allowed. You can use' >&2
            exit 1
        fi
        for name in kube-apiserver:v1.35.4 kube-proxy:v1.35.4 coredns/coredns:v1.13.1 pause:3.10.1 etcd:3.6.6-0; do
            echo "registry.k8s.io/$name"
        done ;;
    "config images pull --config {KEEP}/images.yaml") echo all >>/pulled; [ ! -e /closed ] || exit 1 ;;
    *) exit 2 ;;
esac
"""
CTR = """\
#!/bin/sh
echo "$*" >>/asked
for last; do true; done
case "$*" in
    *" images ls -q name=="*) grep -x "${last#name==}" /images; true ;;
    *" images pull "*) [ ! -e /no-credentials ] || exit 1; echo "$last" >>/pulled ;;
esac
"""
CRICTL = """\
#!/bin/sh
for last; do true; done
case "$*" in
    *" inspecti -q "*) grep -qx "$last" /images ;;
    *" pull "*)
        echo "$last" >>/pulled
        [ ! -s /errors ] || { head -n 1 /errors; sed -i 1d /errors; exit 1; } ;;
esac
"""
PROXY, DNS = "registry.k8s.io/kube-proxy:v1.35.4", "registry.k8s.io/coredns/coredns:v1.13.1"
PAUSE = "registry.k8s.io/pause:3.10.1"


@pytest.fixture
def bare(overlays, request):
    """Without a network, because the action queries the registry after a failed pull."""
    with overlays.boot(f"offline-{id(request)}", offline=True) as machine:
        yield machine


@pytest.fixture
def node(bare: Machine) -> Machine:
    """A node with containerd, ctr and no crictl. kubeadm is in the run's folder."""
    bare.must(f"mkdir -p {KEEP} /var/lib/kubelet /etc/containerd/certs.d && touch /images /pulled")
    bare.write(f"{KEEP}/kubeadm", KUBEADM)
    bare.program("ctr", CTR)
    bare.program("sleep", '#!/bin/sh\necho "$1" >>/pauses\n')
    flags = 'KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///run/containerd/containerd.sock --v=2"\n'
    bare.file("/var/lib/kubelet/kubeadm-flags.env").write_text(flags)
    return bare


def pull(machine: Machine, role: str, etcd: str = "none", *pins: str) -> Result:
    return machine.act("pull-images", "v1.35.4", "registry.k8s.io", etcd, role, *pins)


def pulled(machine: Machine) -> list[str]:
    return machine.must("cat /pulled").splitlines()


@pytest.mark.parametrize(("installed", "is_recorded"), [("v1.34.4", True), ("v1.35.4", False)])
def test_the_images_of_an_older_installed_kubeadm_are_recorded_for_the_cleanup(node, installed, is_recorded):
    node.program("kubeadm", f'#!/bin/sh\n[ "$1" = version ] && echo {installed} || echo "k8s.example/kube-proxy:$5"\n')
    assert pull(node, "worker").code == 0
    assert "registry.k8s.io/etcd:3.6.6-0" in node.must(f"cat {KEEP}/images-v1.35.4").split()
    before = node.run(f"cat {KEEP}/images-before-v1.35.4 2>/dev/null").text.split()
    assert before == ([f"k8s.example/kube-proxy:{installed}"] if is_recorded else [])


def test_a_control_plane_pulls_all_images_that_kubeadm_lists(node: Machine) -> None:
    done = pull(node, "control-plane")
    assert done.code == 0, done.text
    assert pulled(node) == ["all"]
    config = node.file(f"{KEEP}/images.yaml").read_text()
    assert 'kubernetesVersion: "v1.35.4"\nimageRepository: "registry.k8s.io"\n' in config
    assert 'criSocket: "unix:///run/containerd/containerd.sock"' in config
    assert "etcd:" not in config


def test_an_old_kubeadm_gets_an_older_configuration_version(node: Machine) -> None:
    """These are the words with which kubeadm 1.30 refuses v1beta4."""
    node.write(f"{KEEP}/kubeadm", KUBEADM.replace("v1beta4", "v1beta3"))
    done = pull(node, "control-plane")
    assert done.code == 0, done.text
    assert pulled(node) == ["all"]


def test_a_kubeadm_that_accepts_no_configuration_is_an_error(node: Machine) -> None:
    node.write(f"{KEEP}/kubeadm", KUBEADM.replace("config print", "config show"))
    done = pull(node, "control-plane")
    assert done.code == 1
    golden.check_lines(done.text, "Failed: kubeadm v1.35.4", "API version")


@pytest.mark.parametrize(
    ("etcd", "message"),
    [("3.6.5-0", 'etcd: {local: {imageTag: "3.6.5-0"}}'), ("external", "etcd: {external: {endpoints: [")],
)
def test_the_image_of_etcd_follows_the_clusters_configuration(node: Machine, etcd: str, message: str) -> None:
    assert pull(node, "control-plane", etcd).code == 0
    assert message in node.file(f"{KEEP}/images.yaml").read_text()


def test_other_repositories_follow_the_clusters_configuration(node: Machine) -> None:
    pins = ("etcd-repository=o.io/e", "dns-repository=o.io/d", "dns-tag=v1.12.1")
    assert pull(node, "control-plane", "3.6.5-0", *pins).code == 0
    config = node.file(f"{KEEP}/images.yaml").read_text()
    assert 'etcd: {local: {imageTag: "3.6.5-0", imageRepository: "o.io/e"}}\n' in config
    assert 'dns: {imageRepository: "o.io/d", imageTag: "v1.12.1"}\n' in config


def test_a_disabled_add_on_needs_no_image(node: Machine) -> None:
    assert pull(node, "control-plane", "none", "dns-tag=v1.12.1", "dns=disabled", "proxy=disabled").code == 0
    config = node.file(f"{KEEP}/images.yaml").read_text()
    assert 'dns: {imageTag: "v1.12.1", disabled: true}\nproxy: {disabled: true}\n' in config


def test_existing_images_need_no_registry(node: Machine) -> None:
    node.must(f"touch /closed; {KEEP}/kubeadm config images list --config {KEEP}/images.yaml >/images")
    done = pull(node, "control-plane")
    assert (done.code, done.text.splitlines()[-1]) == (0, "all images of v1.35.4 are already on this node")
    assert pulled(node) == []


def test_a_worker_pulls_its_images_through_mirrors(node: Machine) -> None:
    node.file("/images").write_text(f"{PAUSE}\n")
    assert pull(node, "worker").code == 0
    assert pulled(node) == [PROXY, DNS]
    asked = node.must("tail -n 1 /asked").strip()
    assert asked == (
        "--address /run/containerd/containerd.sock --namespace k8s.io images pull --hosts-dir /etc/containerd/certs.d "
        f"{DNS}"
    )


def test_crictl_is_preferred(node: Machine) -> None:
    node.program("crictl", CRICTL)
    assert pull(node, "worker").code == 0
    assert pulled(node) == [PROXY, DNS, PAUSE]
    assert not node.file("/asked").exists()


def test_a_worker_needs_no_image_of_a_disabled_add_on(node: Machine) -> None:
    """kubeadm does not list it then."""
    node.write(f"{KEEP}/kubeadm", KUBEADM.replace("coredns/coredns:v1.13.1 ", ""))
    assert pull(node, "worker", "none", "dns=disabled").code == 0
    assert pulled(node) == [PROXY, PAUSE]


def test_a_refusal_for_lack_of_credentials_is_no_failure(node: Machine) -> None:
    node.must("touch /no-credentials")
    done = pull(node, "worker")
    assert done.code == 0, done.text
    assert pulled(node) == ["all"]


@pytest.mark.parametrize("role", ["control-plane", "worker"])
def test_a_registry_that_does_not_answer_is_an_error(node: Machine, role: str) -> None:
    node.must("touch /closed /no-credentials")
    done = pull(node, role)
    assert done.code == 1
    golden.check(done.text.splitlines()[-1], "What to do: ", "registry")


def test_a_worker_that_cannot_be_asked_says_so(node: Machine) -> None:
    node.file("/var/lib/kubelet/kubeadm-flags.env").write_text("")
    node.file("/var/lib/kubelet/instance-config.yaml").write_text("containerRuntimeEndpoint: tcp://localhost:1\n")
    done = pull(node, "worker")
    assert done.code == 0
    golden.check_lines(done.text, f"{PROXY} {DNS} {PAUSE}", "kubelet")


def test_it_needs_the_new_kubeadm(node: Machine) -> None:
    node.must(f"rm {KEEP}/kubeadm")
    assert "Failed: there is no kubeadm v1.35.4 on this node" in pull(node, "worker").text


@pytest.mark.parametrize(
    "words",
    [
        ("v1.35.4", "a;b", "none", "worker"),
        ("v1.35.4", "a", "none", "both"),
        ("v1.35.4", "a", "none", "worker", "dns-tag=a/b"),
        ("v1.35.4", "a", "none", "worker", "proxy=enabled"),
        ("v1.35.4", "a", "none", "worker", "dns-repository="),
        ("v1.35.4", "a", "none", "worker", "pause=3.10"),
    ],
)
def test_invalid_arguments_are_refused(node: Machine, words: tuple[str, ...]) -> None:
    assert node.act("pull-images", *(f"'{word}'" for word in words)).code == 2


def test_images_are_pulled_through_the_kubelets_image_service(node: Machine) -> None:
    node.write("/var/lib/kubelet/config.yaml", "imageServiceEndpoint: /run/shim.sock\n")
    assert "the kubelet pulls" in pull(node, "worker").text
    assert pulled(node) == []
    node.program("crictl", CRICTL.replace('*" pull "*', '*"--image-endpoint unix:///run/shim.sock pull "*'))
    assert pull(node, "control-plane").code == 0
    assert len(pulled(node)) == 5


@pytest.mark.parametrize(
    ("errors", "code", "attempts", "pauses"),
    [
        ("429 Too Many Requests\n", 0, 2, ["5"]),
        ("429 Too Many Requests\n" * 9, 1, 4, ["5", "15", "40"]),
        ("401 Unauthorized\n", 1, 1, []),
    ],
    ids=["once", "always", "login"],
)
def test_a_worker_retries_only_the_image_that_has_failed(node, errors, code, attempts, pauses):
    node.program("crictl", CRICTL)
    node.write("/errors", errors)
    done = pull(node, "worker")
    assert (done.code, pulled(node)) == (code, [PROXY] * attempts + [DNS, PAUSE]), done.text
    assert node.run("cat /pauses 2>/dev/null").text.split() == pauses
    assert sum(PROXY in warning for warning in Tag.WARNING.texts(done.text.splitlines())) == len(pauses)


def test_a_control_plane_retries_the_images_that_kubeadm_has_not_pulled(node: Machine) -> None:
    node.must(f"touch /closed; {KEEP}/kubeadm config images list --config {KEEP}/images.yaml | grep -v dns >/images")
    assert (pull(node, "control-plane").code, pulled(node)) == (0, ["all", DNS])


def test_no_image_is_pulled_across_the_eviction_threshold(node: Machine) -> None:
    set_free_mib(node, THRESHOLD_MIB + 150)
    done = pull(node, "worker")
    assert (done.code, pulled(node), "eviction threshold" in done.text) == (1, [], True), done.text
    node.write("/images", f"{PROXY}\n")
    assert pull(node, "worker").code == 0


def test_the_images_must_leave_space_for_the_installation(node: Machine) -> None:
    node.must("truncate -s 150M /usr/bin/kubelet && chmod +x /usr/bin/kubelet")
    set_free_mib(node, THRESHOLD_MIB + 299)
    assert pull(node, "worker").code == 1
    set_free_mib(node, THRESHOLD_MIB + 300)
    assert pull(node, "worker").code == 0


def test_a_prepared_image_that_was_deleted_is_reported(node: Machine) -> None:
    node.write("/var/lib/upgrade-cp/fence", "0123 1\n")
    assert node.fact("prepared-images", "v1.35.4", "none") == ()
    assert pull(node, "worker").code == 0
    node.write("/images", f"{PROXY}\n{PAUSE}\n")
    assert node.fact("prepared-images", "v1.35.4", "none") == (DNS,)
