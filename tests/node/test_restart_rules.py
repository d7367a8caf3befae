"""The decisions of the actions that restart a control plane.

The actions, the exchange of files and the kubelet's hook are real. Functions that need kubeadm or running components
are replaced, and record their calls.
"""

from dataclasses import dataclass

import pytest

from tests.node.manifests import manifest
from tests.support.node.machine import KEEP, KUBERNETES, Machine, action_line

OLD, NEW = "v1.36.3", "v1.36.4"
OLD_ETCD, NEW_ETCD = "3.6.8-0", "3.7.0-0"
MANIFESTS = "/etc/kubernetes/manifests"
CERTIFICATE = "/etc/kubernetes/pki/apiserver.crt"
KUBELET_CONFIG = "/var/lib/kubelet/config.yaml"
DROP_IN = "/etc/systemd/system/kubelet.service.d/99-upgrade-cp.conf"
BACKUP = f"0123abcd-{NEW}"
TAGS = {"etcd": OLD_ETCD, "kube-apiserver": OLD, "kube-scheduler": OLD}

# kubeadm generates the node's files, with the changes in /generated
HEALTHY = """
find_kubeadm() { :; }
add_kubelet() { :; }
write_control_plane_files() {
    mkdir -p "$node_copy/etc" && cp -a /etc/kubernetes "$node_copy/etc/" && cp -a /generated/. "$node_copy" || exit
}
stop_component() { echo "stop $1" >>/calls; }
stop_all_except_etcd() { for name; do [ "$name" = etcd ] || stop_component "$name"; done; }
unidentified_component() { :; }
await_components() { :; }
quorum_holds() { :; }
move_virtual_ip() { :; }
resume_virtual_ip() { :; }
transfer_leadership() { :; }
"""
KILLED_AFTER_EXCHANGE = "await_components() { kill -KILL $$; }"
KILLED_AFTER_FIRST_FILE = """exchange_files() {
    first=$(exchanged_paths | head -n 1)
    mv "$(staged_path "$first")" "$first" && kill -KILL $$
}"""
ONLY_OLD_IS_READY = f'await_components() {{ why="it crash-loops"; [ "$(node_version)" = {OLD} ]; }}'


@dataclass
class ControlPlane:
    machine: Machine

    def generate(self, component, tag, root="/generated"):
        self.machine.write(f"{root}{MANIFESTS}/{component}.yaml", manifest(component, image=f"k8s/{component}:{tag}"))

    def act(self, action, *arguments, functions=""):
        """Run an action. The functions are appended to a library that it loads after those that define them."""
        library = self.machine.file("/srv/lib/new-kubelet.sh").read_text()
        loaded = "include find-kubeadm kubelet-sources one-restart"
        self.machine.write("/bundle/lib/new-kubelet.sh", f"{library}\n{loaded}\n{HEALTHY}\n{functions}\n")
        return self.machine.run(action_line(action, *arguments).replace("/srv/", "/bundle/"))

    def replace(self, *functions):
        return self.act("replace-control-plane", NEW, "none", "apt", functions="\n".join(functions))

    def start_kubelet(self):
        """Run what systemd runs before the kubelet."""
        (command,) = (line for line in self.read(DROP_IN).splitlines() if line.startswith("ExecStartPre="))
        self.machine.must(command.removeprefix("ExecStartPre=+"))

    def read(self, path):
        return self.machine.file(path).read_text()

    @property
    def tags(self):
        return {name: self.read(f"{MANIFESTS}/{name}.yaml").partition(f"k8s/{name}:")[2].split()[0] for name in TAGS}

    @property
    def calls(self):
        return self.read("/calls").splitlines()

    @property
    def stopped(self):
        return {call.removeprefix("stop ") for call in self.calls if call.startswith("stop ")}

    @property
    def leftovers(self):
        return self.machine.must("find /etc/kubernetes /etc/systemd -name '*upgrade-cp*'").split()


@pytest.fixture
def node(overlays, request):
    with overlays.boot(f"restart-{id(request)}", offline=True) as machine:
        machine.must(f"cp -r /srv /bundle && mkdir -p /generated /etc/systemd {KEEP} && touch /calls")
        machine.program(
            "systemctl", '#!/bin/sh\ncase $* in "stop kubelet" | "start kubelet") echo "$*" >>/calls ;; esac'
        )
        machine.program("kubelet", KUBERNETES.format(version=OLD[1:], removed="--nothing"))
        machine.write("/bundle/actions/apt-install-kubelet.sh", 'echo "install $*" >>/calls')
        machine.write("/bundle/actions/try-control-plane.sh", 'echo "try $*" >>/calls; [ ! -e /trial-fails ]')
        machine.write(CERTIFICATE, "old")
        node = ControlPlane(machine)
        for component, tag in TAGS.items():
            node.generate(component, tag, root="")
        yield node


@pytest.fixture
def upgrading(node):
    """The API server gets a new patch version, and etcd a new minor version."""
    node.generate("kube-apiserver", NEW)
    node.generate("etcd", NEW_ETCD)
    return node


def test_only_the_changed_component_restarts_and_the_package_follows(node):
    node.generate("kube-scheduler", NEW)
    done = node.replace()
    assert done.code == 0, done.text
    assert node.calls == ["stop kubelet", "stop kube-scheduler", "start kubelet", f"install {NEW[1:]}"]
    assert node.tags == TAGS | {"kube-scheduler": NEW}
    assert node.leftovers == []


def test_a_new_certificate_restarts_every_component(node):
    node.machine.write(f"/generated{CERTIFICATE}", "new")
    assert node.replace().code == 0
    assert node.stopped == {"kubelet", *TAGS}


def test_the_api_server_stops_before_its_etcd(node):
    node.generate("etcd", "3.6.11-0")
    assert node.replace().code == 0
    assert node.calls[:4] == ["stop kubelet", "stop kube-apiserver", "stop etcd", "start kubelet"]


@pytest.mark.parametrize(("etcd", "afterwards"), [(NEW_ETCD, NEW_ETCD), ("3.6.11-0", OLD_ETCD)], ids=["minor", "patch"])
def test_after_a_power_cut_the_kubelet_restores_all_but_a_new_minor_of_etcd(upgrading, etcd, afterwards):
    upgrading.generate("etcd", etcd)
    upgrading.replace(KILLED_AFTER_EXCHANGE)
    assert upgrading.tags["kube-apiserver"] == NEW
    upgrading.start_kubelet()
    assert upgrading.tags == TAGS | {"etcd": afterwards}


@pytest.mark.parametrize(
    "failing",
    [
        pytest.param('sed() { [ "$1" != -i ] && command sed "$@"; }', id="write"),
        pytest.param('flush() { ! grep -qs ^stays "$1"; }', id="flush"),
    ],
)
def test_nothing_stops_until_the_note_to_keep_the_new_etcd_is_on_disk(upgrading, failing):
    assert upgrading.replace(failing).code == 1
    assert upgrading.calls == []
    assert upgrading.leftovers == []


@pytest.mark.parametrize(
    ("status", "afterwards"),
    [
        pytest.param("""echo '{"storageVersion":"3.6.0"}'""", OLD_ETCD, id="not converted"),
        pytest.param("""echo '{"storageVersion":"3.7.0"}'""", NEW_ETCD, id="converted"),
        pytest.param("false", NEW_ETCD, id="unknown"),
    ],
)
def test_a_revert_starts_the_older_etcd_only_on_data_that_it_can_read(upgrading, status, afterwards):
    done = upgrading.replace(ONLY_OLD_IS_READY, "find_member() { :; }", f"etcdctl() {{ {status}; }}")
    assert done.code == 1
    assert "crash-loops" in done.text
    assert upgrading.tags == TAGS | {"etcd": afterwards}
    assert upgrading.calls[-1] == "start kubelet"
    assert upgrading.leftovers == []


@pytest.mark.parametrize(
    ("killed", "tag"), [(KILLED_AFTER_FIRST_FILE, OLD), (KILLED_AFTER_EXCHANGE, NEW)], ids=["half", "complete"]
)
def test_the_next_attempt_keeps_only_a_complete_exchange(node, killed, tag):
    node.generate("kube-apiserver", NEW)
    node.generate("kube-scheduler", NEW)
    node.replace(killed)
    assert NEW in node.tags.values()
    assert node.replace("find_kubeadm() { exit 42; }").code == 42  # directly after the recovery
    assert node.tags == TAGS | {"kube-apiserver": tag, "kube-scheduler": tag}
    assert node.leftovers == []


@pytest.mark.parametrize(
    ("holds", "calls"),
    [
        pytest.param("false", [], id="from the start"),
        pytest.param("! grep -q move /calls", ["move"], id="while the virtual IP moves"),
        pytest.param(
            "! grep -q stop /calls",
            ["move", "stop kubelet", "stop kube-apiserver", "start kubelet"],
            id="while the API server stops",
        ),
    ],
)
def test_etcd_keeps_running_if_another_member_is_down(upgrading, holds, calls):
    done = upgrading.replace(
        'move_virtual_ip() { echo move >>/calls; mkdir -p "$suspension"; touch "$suspended"; }',
        f"quorum_holds() {{ risk=cp2-is-down; {holds}; }}",
    )
    assert done.code == 1
    assert "cp2-is-down" in done.text
    assert upgrading.calls == calls
    assert upgrading.tags == TAGS
    assert upgrading.leftovers == []


def test_manifests_that_have_changed_since_the_trial_must_pass_another(upgrading):
    upgrading.machine.write(f"{KEEP}/tried-{NEW}", "the hash of other manifests\n")
    upgrading.machine.write("/trial-fails", "")
    assert upgrading.replace().code == 1
    assert upgrading.calls == [f"try {NEW}"]
    assert upgrading.tags == TAGS


def test_manifests_that_have_passed_the_trial_are_not_tried_again(upgrading):
    upgrading.machine.write(f"{KEEP}/tried-{NEW}", "same\n")
    assert upgrading.replace("hash_of_manifests() { echo same; }").code == 0
    assert f"try {NEW}" not in upgrading.calls


@pytest.fixture
def upgraded(node):
    """The API server and the kubelet's configuration have changed since the backup."""
    node.machine.write(KUBELET_CONFIG, "maxPods: 1")
    node.machine.write("/var/lib/kubelet/kubeadm-flags.env", "")
    node.machine.must(f"""mkdir -p /var/backups/upgrade-cp/{BACKUP} && cd /var/backups/upgrade-cp/{BACKUP} &&
        tar -cf kubernetes.tar -C / etc/kubernetes var/lib/kubelet && sha256sum kubernetes.tar >SHA256SUMS""")
    node.generate("kube-apiserver", NEW, root="")
    node.machine.write(KUBELET_CONFIG, "maxPods: 2")
    node.machine.write(f"{KEEP}/kubelet-baseline", "shared maxPods: 2\n")  # so it is no manual edit
    node.machine.write(CERTIFICATE, "renewed")
    return node


def test_a_rollback_restores_manifests_and_settings_but_no_certificates(upgraded):
    done = upgraded.act("restore-control-plane", BACKUP, OLD, "apt")
    assert done.code == 0, done.text
    assert upgraded.tags == TAGS
    assert upgraded.read(KUBELET_CONFIG) == "maxPods: 1"
    assert upgraded.read(CERTIFICATE) == "renewed"
    assert upgraded.calls == ["stop kubelet", "stop kube-apiserver", "start kubelet", f"install {OLD[1:]} back"]


def test_a_rollback_keeps_a_later_edit_and_a_copy_of_the_file(upgraded):
    upgraded.machine.write(KUBELET_CONFIG, "maxPods: 3")
    done = upgraded.act("restore-control-plane", BACKUP, OLD, "apt")
    assert done.code == 0, done.text
    assert upgraded.read(KUBELET_CONFIG) == "maxPods: 3\n"
    assert upgraded.read(f"{KUBELET_CONFIG}.upgrade-cp-backup") == "maxPods: 3"


def test_a_rollback_refuses_a_damaged_backup(upgraded):
    upgraded.machine.must(f"echo >>/var/backups/upgrade-cp/{BACKUP}/kubernetes.tar")
    done = upgraded.act("restore-control-plane", BACKUP, OLD, "apt")
    assert done.code == 1
    assert "kubernetes.tar" in done.text
    assert upgraded.calls == []


def test_restoring_the_kubelets_settings_restarts_nothing(upgraded):
    assert upgraded.act("restore-kubelet-settings", BACKUP).code == 0
    assert upgraded.read(KUBELET_CONFIG) == "maxPods: 1"
    assert upgraded.tags["kube-apiserver"] == NEW
    assert upgraded.calls == []


# kubeadm-config is the file /kubeadm-config, and each generation of files is recorded
STAGING = """
local_apiserver() { echo https://cp1; }
call_api() { answer=$(cat /kubeadm-config); }
kubelet_sources() { :; }
kubelet_binary() { echo /usr/local/bin/kubelet; }
add_kubelet() { echo generate >>/calls; }
"""


def prepare(node):
    node.machine.write("/kubeadm-config", "as planned")
    done = node.act("prepare-control-plane", NEW, "none", "apt", functions=STAGING)
    assert done.code == 0, done.text
    assert (node.tags, node.calls) == (TAGS, ["generate"])


def test_files_that_were_staged_before_the_drain_are_not_generated_again(upgrading):
    prepare(upgrading)
    assert upgrading.replace(STAGING).code == 0
    assert upgrading.tags == TAGS | {"kube-apiserver": NEW, "etcd": NEW_ETCD}
    assert upgrading.calls.count("generate") == 1
    assert not upgrading.leftovers


@pytest.mark.parametrize(
    "change",
    [
        "echo edited >/kubeadm-config",
        "rm /kubeadm-config",
        f"echo '# edited' >>{MANIFESTS}/kube-scheduler.yaml",
        f"echo renewed >{CERTIFICATE}",
        f"rm {MANIFESTS}/.upgrade-cp-new-etcd.yaml",
        f"sed -i s/{NEW}/v1.36.9/ {MANIFESTS}/.upgrade-cp-new-kube-apiserver.yaml",
    ],
)
def test_staged_files_are_generated_again_after_a_change(upgrading, change):
    prepare(upgrading)
    upgrading.machine.must(change)
    assert upgrading.replace(STAGING).code == 0
    assert upgrading.tags == TAGS | {"kube-apiserver": NEW, "etcd": NEW_ETCD}
    assert upgrading.calls.count("generate") == 2


def test_staging_leaves_an_interrupted_exchange_alone(upgrading):
    upgrading.replace(KILLED_AFTER_EXCHANGE)
    upgrading.machine.write("/kubeadm-config", "as planned")
    before = upgrading.calls, upgrading.leftovers
    assert upgrading.act("prepare-control-plane", NEW, "none", "apt", functions=STAGING).code == 0
    assert (upgrading.calls, upgrading.leftovers) == before
