"""Nothing is stopped unless the container runtime, here a real containerd, can start a pod afterwards."""

import pytest

from kubectl_upgrade.model.names import REPAIR_RUN_SUFFIX
from kubectl_upgrade.model.run.tagged_lines import Tag
from tests.support import golden
from tests.support.lab_cache import cached_files
from tests.support.node import containerd
from tests.support.node.containerd import CONFIG, PAUSE
from tests.support.node.machine import KEEP
from tests.support.node.registries import registries

READY = "cri_socket=/run/containerd/containerd.sock scratch=/tmp; retry_for 30 0.1 cri_is_ready"
OFFERED = "127.0.0.1:5001/pause:1"


@pytest.fixture
def offline(overlays, request):
    with overlays.boot(f"sandbox-{id(request)}", offline=True) as machine:
        yield machine


@pytest.fixture
def node(offline):
    containerd.start(offline)
    assert run(offline, READY).code == 0
    return offline


def run(machine, code="require_sandbox_image", keep=KEEP):
    return machine.run(f"UPGRADE_CP_KEEP={keep} lib=/srv/lib; . $lib/action.sh; include sandbox-image; {code}")


@pytest.mark.parametrize("version", ["1.6.20", "2.2.1"])
def test_a_missing_image_is_named_and_importing_it_helps(node, version):
    node.must("kill -KILL $(cat /containerd.pid); rm /containerd.pid")
    containerd.restart(node, version)
    refused = run(node, f"{READY}; require_sandbox_image")
    assert (refused.code, PAUSE in Tag.FAILED.texts(refused.text.splitlines())[0]) == (1, True)
    containerd.import_pause(node)
    confirmed = run(node)
    assert (confirmed.code, confirmed.text) == (0, "")


@pytest.mark.before_release
@pytest.mark.parametrize("client", ["ctr", "crictl"])
def test_a_stopped_runtime_is_named_and_starting_it_helps(node, client):
    if client == "crictl":
        node.must(f"ln -s {cached_files('crictl-*/crictl')[-1]} /usr/local/bin")
    missing = run(node)
    assert (missing.code, PAUSE in Tag.FAILED.texts(missing.text.splitlines())[0]) == (1, True)
    containerd.import_pause(node)
    node.must("kill -KILL $(cat /containerd.pid); rm /containerd.pid")
    refused = run(node)
    assert refused.code == 1
    # The client's own error follows the first colon.
    golden.check([Tag.FAILED.texts(refused.text.splitlines())[0].partition(": ")[0], refused.text.splitlines()[-1]])
    containerd.restart(node)
    assert run(node, f"{READY}; require_sandbox_image").code == 0


def test_an_image_that_the_registry_has_is_pulled(node):
    node.must(f"sed -i s,{PAUSE},{OFFERED}, {CONFIG}")
    containerd.restart(node)
    with registries(node):
        assert run(node, f"{READY}; require_sandbox_image").code == 0
    assert OFFERED in node.must("ctr --namespace k8s.io images ls -q").split()


def test_an_edit_that_containerd_has_not_read_stops_only_a_reboot(node):
    containerd.import_pause(node)
    node.must(f"sed -i s,{PAUSE},{OFFERED}, {CONFIG}")
    assert run(node).code == 0
    reboot = node.act("reboot-node", "always")
    assert (reboot.code, OFFERED in reboot.text) == (1, True), reboot.text
    assert not node.file(f"{KEEP}/boot-before").exists()


def test_a_repair_is_not_held_up(node):
    assert run(node, keep=KEEP + REPAIR_RUN_SUFFIX).code == 0


def test_an_unknown_image_is_only_a_warning(offline):
    offline.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///run/other.sock\n")
    done = run(offline)
    assert done.code == 0
    golden.check(Tag.WARNING.texts(done.text.splitlines()), "sandbox image")


def test_the_image_is_read_from_the_file_that_the_daemon_was_started_with(node):
    containerd.import_pause(node)
    node.must(f"mv {CONFIG} /etc/other.toml")
    node.program("systemctl", containerd.SYSTEMCTL.replace("/containerd >", "/containerd --config /etc/other.toml >"))
    containerd.restart(node, "2.2.1")
    done = run(node, f"{READY}; require_sandbox_image; require_sandbox_image configured_sandbox_image")
    assert (done.code, done.text) == (0, "")
