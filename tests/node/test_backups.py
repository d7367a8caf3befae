"""Backups on a node: what the fact says of them, whatever lies there, and how they are deleted."""

import shutil

import pytest

from tests.compatibility.samples import SAMPLES
from tests.support.node.etcd_backup import restore_as_documented
from tests.support.node.machine import Machine

BACKUPS = "/var/backups/upgrade-cp"
NAME = "01234567-v1.35.4"
RELEASED = SAMPLES / "5705a85/backups"
# that release's backup-etcd.sh has written it, with stand-ins for etcdctl, etcdutl and the API server
WITH_OBJECTS = SAMPLES / "56b25c7/backups/89abcdef-v1.35.4"


@pytest.fixture
def node(bare: Machine) -> Machine:
    """A control plane with a backup that a released version has made."""
    bare.must(f"rm -rf {BACKUPS} && mkdir -p -m 700 {BACKUPS}")
    for file in (RELEASED / NAME).iterdir():
        bare.file(f"{BACKUPS}/{NAME}").mkdir(exist_ok=True)
        bare.file(f"{BACKUPS}/{NAME}/{file.name}").write_bytes(file.read_bytes())
    # The sample has only a few lines of each manifest. Complete them to pods, at the paths that the release chose.
    bare.must(f"""cd {BACKUPS}/{NAME} && mkdir new && tar -xf kubernetes.tar -C new
        for name in etcd kube-apiserver; do
            file=new/etc/kubernetes/manifests/$name.yaml
            printf 'spec:\\n  containers:\\n  - name: %s\\n    %s\\n' $name "$(grep -o "image: .*" $file)" >$file
        done
        tar -cf kubernetes.tar -C new etc && rm -r new""")
    return bare


def names(machine: Machine) -> list[str]:
    found = machine.fact("backups")
    assert isinstance(found, tuple), found
    return [backup.name for backup in found]


def test_a_backup_of_a_released_version_is_listed_and_deleted(node: Machine) -> None:
    found = node.fact("backups")
    assert isinstance(found, tuple), found
    (backup,) = found
    assert (backup.name, backup.complete, backup.objects) == (NAME, True, False)
    assert backup.images == {
        "kube-apiserver": "registry.k8s.io/kube-apiserver:v1.34.4",
        "etcd": "registry.k8s.io/etcd:3.6.5-0",
    }
    assert node.fact("saved-config-maps", NAME).settings == {}
    assert f"deleted: {BACKUPS}/{NAME}" in node.act("remove-backups", NAME).text
    assert not node.file(BACKUPS).exists()
    assert names(node) == []
    again = node.act("remove-backups", NAME)
    assert (again.code, again.text) == (0, f"already deleted: {BACKUPS}/{NAME}\n")


@pytest.fixture
def with_objects(bare: Machine) -> Machine:
    """A control plane that has lost /etc/kubernetes, with a released backup that includes kubeadm's objects."""
    bare.must(f"rm -rf {BACKUPS} /etc/kubernetes /var/lib/kubelet && mkdir -p -m 700 {BACKUPS}")
    shutil.copytree(WITH_OBJECTS, bare.file(f"{BACKUPS}/{WITH_OBJECTS.name}"))
    return bare


def test_the_objects_in_a_backup_of_a_released_version_are_read(with_objects):
    (backup,) = with_objects.fact("backups")
    assert (backup.name, backup.complete, backup.objects) == (WITH_OBJECTS.name, True, True)
    assert backup.images["kube-apiserver"] == "registry.k8s.io/kube-apiserver:v1.34.4"
    saved = with_objects.fact("saved-config-maps", backup.name)
    assert (str(saved.configuration.kubernetes_version), saved.configuration.etcd) == ("v1.34.4", "stacked")
    assert saved.settings["kubeadm-config"]["networking.serviceSubnet"] == '"10.96.0.0/12"'
    assert saved.settings["kubelet-config"]["maxPods"] == "200"
    assert saved.settings["kube-proxy"] == {"mode": '"nftables"'}
    assert saved.settings["coredns"][".:53 cache"] == "30"
    assert saved.settings["deployments/coredns"]["spec.selector.matchLabels.k8s-app"] == '"kube-dns"'
    assert saved.settings["daemonsets/kube-proxy"]["spec.selector.matchLabels.k8s-app"] == '"kube-proxy"'
    assert "kube-scheduler/--leader-elect" in saved.manifest_digests


def test_a_released_backup_is_restored_without_locking_users_out(with_objects):
    """Its archive has `./`, `./var` and `./var/lib` with the mode 0700."""
    with_objects.must("chmod 755 / /var /var/lib")
    restore_as_documented(with_objects, WITH_OBJECTS.name)
    assert with_objects.must("cat /etc/kubernetes/pki/ca.crt") == "certificate\n"
    assert len(with_objects.must("ls /etc/kubernetes/manifests").split()) == 4
    assert with_objects.must("stat -c %a / /var /var/lib").split() == ["755"] * 3


def test_a_backup_from_between_two_steps_says_so(node: Machine) -> None:
    node.must(f"""cd {BACKUPS}/{NAME} && mkdir new && tar -xf kubernetes.tar -C new
        echo '    command: [x, --emulated-version=kube=1.33]' >>new/etc/kubernetes/manifests/kube-apiserver.yaml
        tar -cf kubernetes.tar -C new etc && rm -r new""")
    found = node.fact("backups")
    assert isinstance(found, tuple), found
    assert [backup.emulating for backup in found] == [True]


def test_incomplete_backups_are_told_apart_and_deleted(node: Machine) -> None:
    cut_off, damaged = "89abcdef-v1.38.0-rc.0.partial", "89abcdef-v1.36.0"
    node.must(f"cd {BACKUPS} && cp -r {NAME} {cut_off} && cp -r {NAME} {damaged} && rm {damaged}/SHA256SUMS")
    found = node.fact("backups")
    assert isinstance(found, tuple), found
    assert {backup.name: backup.complete for backup in found} == {NAME: True, cut_off: False, damaged: False}
    assert node.act("remove-backups", cut_off, damaged).code == 0
    assert names(node) == [NAME]


def test_what_is_no_backup_is_neither_listed_nor_deleted(node: Machine) -> None:
    node.must(f"""cd {BACKUPS}
        mkdir 'a b' copy '89abcdef-v1.36.0 x' '89abcdef-v$(touch ${{IFS}}canary)' '89abcdef-v1
backup 89abcdef-v1.36.0 1 1 yes x y'
        mkdir /elsewhere && touch /elsewhere/SHA256SUMS && ln -s /elsewhere 89abcdef-v1.37.0""")
    assert names(node) == [NAME]
    for name in ("..", f"{NAME}/..", f"../{BACKUPS}/{NAME}", "copy", "'89abcdef-v1.36.0 x'", "''", "-rf"):
        done = node.act("remove-backups", NAME, name)
        assert (done.code, done.text.startswith("Refused: BACKUP may not be")) == (2, True), done
    assert "already deleted" in node.act("remove-backups", "89abcdef-v1.37.0").text
    assert node.file("/elsewhere/SHA256SUMS").exists()
    assert names(node) == [NAME]
    assert "invalid backup name" in str(node.fact("saved-config-maps", f"x/../{NAME}"))


def test_the_age_of_a_cluster_does_not_lengthen_its_facts(node: Machine) -> None:
    """The output of a fact is limited, so it must not contain the ConfigMaps of every backup."""
    node.must(f"""cd {BACKUPS} && touch -d 2020-01-01 {NAME}
        for number in $(seq 1000 1105); do cp -r {NAME} 0000$number-v1.36.0; done""")
    found = node.fact("backups")
    assert isinstance(found, tuple), found
    read = [backup.name for backup in found if backup.images["etcd"] != "-"]
    assert (len(found), len(read)) == (107, 100)
    assert NAME not in read


def test_on_demand_backups_do_not_hide_that_of_an_upgrade(node: Machine) -> None:
    node.must(f"""cd {BACKUPS} && touch -d 2020-01-01 {NAME} && seq -f 0000%g-v1.36.0 1000 2001 >/names
        xargs mkdir </names && sed 's,$,/.on-demand,' /names | xargs touch""")
    found = node.fact("backups")
    assert isinstance(found, tuple), found
    assert (len(found), [backup.name for backup in found if not backup.on_demand]) == (1001, [NAME])


RECORDS, DATA = "/var/backups/upgrade-cp-repair", "/opt/etcd data"
COPIES = {
    f"{DATA}/member.before-repair-20260301T093000": "repair-etcd-20260301T093000",
    f"{RECORDS}/1a2b3c4d-certificates.tar": "repair-certificates-1a2b3c4d",
    "/etc/kubernetes/kubelet.conf.before-repair-2026-03-01-09-31-00": "repair-kubelet-2026-03-01-09-31-00",
    "/var/lib/kubelet/pki/kubelet-client-current.pem.before-repair-2026-03-01-09-31-00": (
        "repair-kubelet-2026-03-01-09-31-00"
    ),
}
ETCD = f"""\
spec:
  containers:
  - name: etcd
    command: [etcd, --name=cp1, --data-dir=/var/lib/etcd, "--initial-advertise-peer-urls=https://192.0.2.11:2380"]
    volumeMounts: [{{name: data, mountPath: /var/lib/etcd}}]
  volumes: [{{name: data, hostPath: {{path: {DATA}}}}}]
"""
NO_COPIES = (f"{RECORDS}/revision", f"{DATA}/member/snap/db", f"{DATA}/member.mine/db", "/etc/kubernetes/kubelet.conf")


@pytest.fixture
def repaired(bare):
    bare.write("/etc/kubernetes/manifests/etcd.yaml", ETCD)
    for path in (*COPIES, *NO_COPIES):
        file = bare.file(f"{path}/db" if "member.before" in path else path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("content")
    return bare


def copies(machine):
    return {copy.path: copy.name for copy in machine.fact("repair-copies")}


def test_the_copies_of_repairs_are_listed_and_deleted_without_the_revision(repaired):
    assert copies(repaired) == COPIES
    first, *others = dict.fromkeys(COPIES.values())
    assert repaired.act("remove-backups", first).code == 0
    assert {*copies(repaired).values()} == {*others}
    assert repaired.act("remove-backups", first, *others).code == 0
    assert [path for path in (*COPIES, *NO_COPIES) if repaired.file(path).exists()] == [*NO_COPIES]


@pytest.mark.parametrize(
    "state",
    [f"rm -r '{DATA}/member'", "install -D /dev/null /etc/systemd/system/kubelet.service.d/99-upgrade-cp-repair.conf"],
)
def test_the_old_data_of_an_unfinished_repair_is_not_deleted(repaired, state):
    repaired.must(state)
    done = repaired.act("remove-backups", "repair-etcd-20260301T093000")
    assert (done.code, "--repair" in done.text) == (1, True)
    assert copies(repaired) == COPIES
