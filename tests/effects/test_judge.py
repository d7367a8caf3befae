"""The comparison of a recording with a plan's lists of changes."""

import json
import shlex
import shutil
from datetime import UTC, datetime
from pathlib import Path

import pytest

from kubectl_upgrade.steps.components.kubelet import ReplaceKubelet
from tests.effects.__main__ import never_seen
from tests.effects.judge import judge

PLAN = Path(__file__).parents[2] / "plans/three-control-planes.yaml"
HELPER = "/bin/sh /var/lib/upgrade-cp/bundle-0123/helper.sh run upgrade-cp-01234567-0123456789ab-1"
SESSION = "/bin/sh -c 'while read…' upgrade-cp"
KUBEADM, KUBELET = f"{HELPER} apt-install-kubeadm 1.37.3 v1.37", f"{HELPER} {ReplaceKubelet.NAME} v1.37.3"
PREPARE = f"{HELPER} prepare-kubelet v1.37.3 none apt none"
INSTALL = "/usr/bin/apt-get -o APT::Solver=internal -q --assume-yes install kubeadm=1.37.3-1.1"
CLIENT = "kubectl-upgrade_cp/0.1"


class Recording:
    """Each event is one second after the previous one. The plan is applied from second 100."""

    def __init__(self, directory):
        self.directory, self.now = directory, 100
        shutil.copy(PLAN, directory)
        self.add("plans", at=self.now, plan=PLAN.name)

    def add(self, file, **event):
        with (self.directory / f"{file}.jsonl").open("a") as out:
            out.write(f"{json.dumps(event)}\n")

    def run(self, *lines, private=()):
        """Each command starts the next one. Returns the ID of the last."""
        parent = 0
        for line in lines:
            self.now += 1
            self.add(
                "nodes", id=self.now, parent=parent, node="w1", at=self.now, run=shlex.split(line), private=private
            )
            parent = self.now
        return parent

    def request(self, agent, verb, resource, name, query="", **fields):
        self.now += 1
        namespace, _, name = name.rpartition("/")
        self.add(
            "api",
            verb=verb,
            userAgent=agent,
            requestURI=f"/api/v1/{resource}{query}",
            objectRef={"resource": resource, "namespace": namespace, "name": name},
            responseStatus={"code": 200},
            requestReceivedTimestamp=datetime.fromtimestamp(self.now, UTC).isoformat(),
            **fields,
        )

    @property
    def missing(self):
        return sorted(judge(self.directory).missing)


@pytest.fixture
def recording(tmp_path):
    return Recording(tmp_path)


@pytest.mark.parametrize(
    "commands",
    [
        (KUBEADM, INSTALL, "/usr/bin/dpkg --unpack kubeadm.deb", "/bin/sh postinst", "/bin/systemctl enable kubelet"),
        (KUBELET, "/usr/bin/systemctl stop kubelet"),
        (KUBELET, "/usr/bin/systemctl show kubelet --property=MainPID"),
        (SESSION, "/usr/bin/sudo -n -- /bin/sh", "/usr/bin/kubeadm version -o short"),
        ("/bin/sh /var/lib/upgrade-cp/keep-0123/exchange/put-back.sh", "/usr/bin/systemctl daemon-reload"),
    ],
)
def test_listed_and_read_only_commands_pass(recording, commands):
    recording.run(*commands)
    assert recording.missing == []


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("script", "command"),
    [
        (KUBELET, "unknown --version"),
        (KUBELET, "systemctl stop containerd"),
        (KUBELET, "systemctl stop kubelet containerd"),
        (KUBELET, "systemctl disable kubelet"),
        (KUBELET, "mount --bind /a /b"),
        (KUBELET, "etcdctl del /registry"),
        (KUBELET, "curl --data {} https://127.0.0.1:2379/v3/kv/put"),
        (KUBELET, "apt-get install kubeadm=1.37.3-1.1"),  # another step lists it
        (KUBEADM, "apt-get install kubeadm=1.37.4-1.1"),
        (KUBEADM, "apt-get install kubeadm=1.37.3-1.1 netcat"),
        (SESSION, "systemctl stop kubelet"),
    ],
)
def test_any_other_command_is_reported(recording, script, command):
    recording.run(script, "/bin/sh -c …", f"/usr/bin/{command}")
    (missing,) = recording.missing
    assert missing.endswith(f": run {command}")


def test_a_private_network_alone_confines_nothing(recording):
    recording.run(KUBELET, "ip link set lo up", private=["mnt", "net"])
    recording.run(KUBELET, "ip link set eth0 down", private=["net"])
    assert recording.missing == ["replace-kubelet: run ip link set eth0 down"]


def test_files_need_an_entry_of_their_own_step_unless_a_listed_package_manager_writes_them(recording):
    writes = {
        (KUBELET,): ["/usr/bin/kubelet", "/var/lib/upgrade-cp/fence", "/etc/apt/sources.list.d/kubernetes.list"],
        (KUBEADM, INSTALL, "/usr/bin/dpkg --unpack kubeadm.deb"): ["/usr/bin/kubeadm"],
        (KUBEADM, "apt-get --simulate install kubeadm=1.37.3-1.1"): ["/var/cache/apt/pkgcache.bin", "/usr/bin/crictl"],
        (PREPARE, "kubeadm upgrade node"): ["/var/lib/kubelet/config.yaml"],
    }
    for commands, paths in writes.items():
        writer = recording.run(*commands)
        for path in paths:
            recording.add("nodes", write=path, by=writer)
    assert recording.missing == [
        "apt-install-kubeadm: file /usr/bin/crictl, by apt-get",
        "prepare-kubelet: file /var/lib/kubelet/config.yaml, by kubeadm",
        "replace-kubelet: file /etc/apt/sources.list.d/kubernetes.list, by sh",
    ]


def test_only_the_plugins_requests_are_judged(recording):
    recording.request(CLIENT, "patch", "nodes", "w1")
    recording.request(CLIENT, "delete", "nodes", "w1")
    recording.request(CLIENT, "create", "secrets", "default/dry", "?dryRun=All")
    recording.request(CLIENT, "update", "configmaps", "kube-system/kubeadm-config")  # listed only for kubeadm
    kubeadm = recording.run(PREPARE, "kubeadm upgrade node")
    recording.request("kubeadm/v1.37.3", "create", "secrets", "kube-system/token")
    recording.request("kubelet/v1.37.3", "create", "events", "default/started")
    recording.add("nodes", exit=kubeadm, at=recording.now)
    recording.request("kubeadm/v1.37.3", "create", "secrets", "kube-system/of-a-test")
    assert recording.missing == [
        "prepare-kubelet: api create secrets kube-system/token",
        "the client: api delete nodes w1",
        "the client: api update configmaps kube-system/kubeadm-config",
    ]


def test_a_generated_name_is_taken_from_the_response(recording):
    recording.request(CLIENT, "create", "jobs", "default/", responseObject={"metadata": {"name": "check-x7k2p"}})
    assert recording.missing == ["the client: api create jobs default/check-x7k2p"]


def test_an_action_is_judged_by_the_plan_under_which_it_began(recording):
    action = recording.run(KUBELET)
    recording.add("plans", at=recording.now + 0.5, plan="")
    recording.run(KUBELET, "reboot --of-a-repair")
    recording.add("nodes", id=1, parent=action, node="w1", at=recording.now, run=["reboot"], private=[])
    assert recording.missing == ["replace-kubelet: run reboot"]


def test_nothing_may_change_before_the_first_plan(recording):
    recording.now = 0
    recording.add("nodes", write="/var/lib/upgrade-cp/left", by=recording.run(SESSION))
    assert recording.missing == ["a session: file /var/lib/upgrade-cp/left, by sh"]


def test_entries_that_no_recording_confirms_are_reported(recording):
    recording.run(KUBEADM, INSTALL)
    verdict = judge(recording.directory)
    unseen = never_seen(verdict.listed, verdict.seen)
    assert "run apt-get install kubeadm=VERSION-* (install-kubeadm)" in never_seen(verdict.listed, ())
    assert [line for line in unseen if "install kubeadm=" in line] == []
    assert "run apt-get install {kubelet,kubectl}=VERSION-* (install-kubelet, replace-control-plane)" in unseen
