"""Registries that require a login, with the real kubeadm and containerd. The tests follow the advice that they get."""

import json
import re

import pytest

from kubectl_upgrade.model.run.tagged_lines import Tag
from tests.support import golden
from tests.support.lab_cache import cached_files
from tests.support.node.containerd import CONFIG, CRI, import_pause, restart, start
from tests.support.node.machine import KEEP
from tests.support.node.registries import AUTH, MISSING, PASSWORD, USER, registries

PRIVATE, PUBLIC = "127.0.0.1:5000", "127.0.0.1:5001"
HOSTS = "/etc/containerd/certs.d"
LOGIN_FILE = "/var/lib/kubelet/config.json"
FLAGS = "/var/lib/kubelet/kubeadm-flags.env"


@pytest.fixture
def offline(overlays, request):
    with overlays.boot(f"offline-{id(request)}", offline=True) as machine:
        machine.must(f"rm -rf /var/lib/kubelet /run/containerd /etc/containerd; mkdir -p {KEEP}")
        yield machine


@pytest.fixture
def node(offline):
    built = cached_files("kubernetes-v*/kubeadm")
    offline.must(f"ln -sf {built[-1]} /usr/local/bin/kubeadm")
    for host in (PRIVATE, PUBLIC):
        offline.write(f"{HOSTS}/{host}/hosts.toml", f'server = "http://{host}"\n')
    with registries(offline):
        start(offline, f'[{CRI}.registry]\nconfig_path = "{HOSTS}"')
        import_pause(offline)
        yield offline


def pull(node, role, registry=PRIVATE):
    version = node.must("kubeadm version -o short").strip()
    return node.act("pull-images", version, f"{registry}/k8s", "none", role)


def log_in_kubelet(node, registry=PRIVATE):
    node.write(LOGIN_FILE, json.dumps({"auths": {registry: {"auth": AUTH}}}, indent=2))


def log_in_containerd(node):
    """As in docs/guides/packages.md."""
    login = f'[{CRI}.registry.configs."{PRIVATE}".auth]\nusername = "{USER}"\npassword = "{PASSWORD}"\n'
    node.write(CONFIG, node.file(CONFIG).read_text() + login)
    restart(node)


def state(node):
    (seen,) = node.fact("images", f"{PRIVATE}/k8s/other:1").values()
    return seen.state


def advice(done):
    assert done.code == 1, done.text
    assert PASSWORD not in done.text
    assert AUTH not in done.text
    return done.text.splitlines()[-1]


def test_a_control_plane_needs_the_login_in_its_runtime(node):
    log_in_kubelet(node)
    assert state(node) == "unauthorized"
    golden.check(advice(pull(node, "control-plane")), "login", "kubeadm")
    log_in_containerd(node)
    assert state(node) == "guarded"
    done = pull(node, "control-plane")
    assert done.code == 0, done.text


def test_the_suggested_command_pulls_the_images(node):
    """Without hosts.toml, only containerd can reach this registry, so its error is the only evidence."""
    node.must(f"rm -r {HOSTS}")
    failed = pull(node, "control-plane")
    command = re.search(r"'(ctr .*)'", advice(failed))[1].replace("USER", f"{USER}:{PASSWORD}")
    for image in re.findall(rf"{PRIVATE}/\S+", failed.text.splitlines()[-2]):
        node.must(command.replace("IMAGE", image))
    done = pull(node, "control-plane")
    assert done.code == 0, done.text


def test_a_worker_continues_once_its_kubelet_has_the_login(node):
    log_in_kubelet(node, "another.example")
    golden.check(advice(pull(node, "worker")), LOGIN_FILE)
    log_in_kubelet(node)
    done = pull(node, "worker")
    assert done.code == 0, done.text
    (warning,) = Tag.WARNING.texts(done.text.splitlines())
    assert "kube-proxy" in warning


@pytest.mark.parametrize("registry", [PUBLIC, PRIVATE], ids=["public", "private"])
def test_a_missing_image_stops_a_worker_despite_the_kubelets_login(node, registry):
    log_in_kubelet(node, registry)
    log_in_containerd(node)
    node.write(MISSING, "kube-proxy")
    golden.check(advice(pull(node, "worker", registry)), "registry")
    node.write(MISSING, "")
    done = pull(node, "worker", registry)
    assert done.code == 0, done.text


def has_login(machine, image):
    script = f"lib=/srv/lib; . $lib/include.sh; include registry-logins; kubelet_has_login {image}"
    done = machine.run(script)
    assert done.text == ""
    return done.code == 0


def test_a_login_matches_images_as_in_the_kubelet(offline):
    logins = {name: {"auth": AUTH} for name in ("https://index.docker.io/v1/", "*.corp.example", "a.example/team")}
    offline.write(LOGIN_FILE, json.dumps({"auths": {**logins, "helper.example": {}}, "credsStore": "pass"}))
    expected = {
        "docker.io/library/pause:1": True,
        "eu.corp.example/pause:1": True,
        "a.example/team/pause:1": True,
        "a.eu.corp.example/pause:1": False,
        "eu.corp.example:5000/pause:1": False,
        "a.example/other/pause:1": False,
        "helper.example/pause:1": False,
    }
    assert {image: has_login(offline, image) for image in expected} == expected


def test_a_credential_provider_is_a_login_for_the_images_that_it_matches(offline):
    offline.write(FLAGS, 'KUBELET_KUBEADM_ARGS="--image-credential-provider-config=/providers.yaml"\n')
    offline.write("/providers.yaml", 'providers:\n- name: ecr\n  matchImages: ["*.ecr.*.example"] # b.example\n')
    assert has_login(offline, "1.ecr.eu.example/pause:1")
    assert not has_login(offline, "b.example/pause:1")
