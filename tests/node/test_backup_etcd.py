"""The action backup-etcd, with a real etcd if the lab has built one, and otherwise with a stand-in."""

import re
from pathlib import Path

import pytest

from tests.node.manifests import manifest
from tests.support import golden
from tests.support.lab_cache import cached_files
from tests.support.node.etcd_backup import URL, etcd, node, restore_as_documented, running, says
from tests.support.node.machine import KEEP, Machine

__all__ = ["etcd", "node"]  # fixtures

BACKUPS = "/var/backups/upgrade-cp"
PLACE = f"{BACKUPS}/0123-v1.35.4"
CERTIFICATES = """
mkdir -p /etc/kubernetes/pki/etcd && cd /etc/kubernetes/pki/etcd
new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
$new -subj /CN=etcd-ca -keyout ca.key -out ca.crt
for name in server healthcheck-client; do
    $new -subj /CN=$name -addext subjectAltName=IP:127.0.0.1 -CA ca.crt -CAkey ca.key -keyout $name.key -out $name.crt
done
"""
ETCD = f"""
echo up
exec etcd --data-dir /var/lib/etcd --advertise-client-urls={URL} --listen-client-urls={URL} \
    --listen-peer-urls=http://127.0.0.1:23800 --initial-advertise-peer-urls=http://127.0.0.1:23800 \
    --initial-cluster=default=http://127.0.0.1:23800 --client-cert-auth --log-outputs=/etcd.log \
    --trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt --cert-file=/etc/kubernetes/pki/etcd/server.crt \
    --key-file=/etc/kubernetes/pki/etcd/server.key
"""
ETCDCTL = f"""etcdctl --endpoints {URL} --cacert /etc/kubernetes/pki/etcd/ca.crt \
    --cert /etc/kubernetes/pki/etcd/healthcheck-client.crt --key /etc/kubernetes/pki/etcd/healthcheck-client.key"""


def certificates_in(machine: Machine, folder: str) -> None:
    """Write the API server's manifest as kubeadm does with this certificatesDir."""
    mount = f"    volumeMounts:\n    - mountPath: {folder}\n      name: k8s-certs\n      readOnly: true\n"
    machine.write("/etc/kubernetes/manifests/kube-apiserver.yaml", manifest("kube-apiserver") + mount)


def test_a_backup_that_lacks_linked_files_is_refused(etcd: Machine) -> None:
    etcd.must("mv /etc/kubernetes/manifests /elsewhere && ln -s /elsewhere /etc/kubernetes/manifests")
    done = etcd.act("backup-etcd", "v1.35.4")
    assert done.code == 1
    assert "etc/kubernetes/manifests/etcd.yaml is not in the backup" in done.text


def test_extracting_a_whole_backup_keeps_the_permissions_of_the_root_directory(etcd: Machine) -> None:
    etcd.write("/etc/kubernetes/manifests/kube-apiserver.yaml", manifest("kube-apiserver", "--advertise-address=::1"))
    etcd.write("/etc/kubernetes/admin.conf", "")
    etcd.program("curl", "#!/bin/sh\nprintf '{}\\n200'\n")
    assert etcd.act("backup-etcd", "v1.35.4").code == 0
    etcd.must(f"chmod 755 / /var /var/lib && tar --extract --file {PLACE}/kubernetes.tar --directory /")
    assert etcd.must("stat -c %a / /var /var/lib").split() == ["755"] * 3
    assert len(etcd.must("cat /var/lib/kubelet/upgrade-cp-objects").splitlines()) == 6


def test_a_backup_claims_no_objects_if_the_api_server_was_not_asked(etcd: Machine) -> None:
    done = etcd.act("backup-etcd", "v1.35.4")
    assert (done.code, "kubeadm's ConfigMaps and add-ons" in done.text) == (0, True)
    etcd.must(f"mv {PLACE} {BACKUPS}/01234567-v1.35.4")
    found = etcd.fact("backups")
    assert isinstance(found, tuple), found
    assert [backup.objects for backup in found] == [False]


def test_certificates_behind_a_link_are_saved(etcd: Machine) -> None:
    etcd.must("mv /etc/kubernetes/pki /elsewhere && ln -s /elsewhere /etc/kubernetes/pki")
    _saves_and_restores(etcd, "/elsewhere/ca.crt")


@pytest.mark.parametrize("folder", ["/etc/kubernetes/ssl", "/opt/pki"])
def test_certificates_in_another_folder_are_saved(etcd: Machine, folder: str) -> None:
    certificates_in(etcd, folder)
    etcd.must(f"mkdir -p {folder} && mv /etc/kubernetes/pki/* {folder} && rmdir /etc/kubernetes/pki")
    _saves_and_restores(etcd, f"{folder}/ca.crt")


def _saves_and_restores(machine: Machine, file: str) -> None:
    done = machine.act("backup-etcd", "v1.35.4")
    assert done.code == 0, done.text
    machine.must(f"rm {file} /var/lib/kubelet/config.yaml")
    restore_as_documented(machine, "0123-v1.35.4")
    assert machine.must(f"cat {file}") == "certificate\n"
    assert not machine.file("/var/lib/kubelet/config.yaml").exists()


@pytest.mark.parametrize("cut_off", [False, True])
def test_a_real_etcd_can_be_downgraded_until_that_is_cancelled(node: Machine, cut_off: bool) -> None:  # noqa: FBT001 - a parameter
    built = cached_files("etcd-v3.7*/etcd")
    node.must("rm -rf /var/lib/etcd && mkdir /var/lib/etcd")
    _install_etcd(node, built[0].parent)
    node.must(CERTIFICATES)
    status = f"{ETCDCTL} endpoint status -w json"
    with running(node, ETCD):
        node.must(f"for try in 1 2 3 4 5; do {ETCDCTL} endpoint health && exit; done; cat /etcd.log; exit 1")
        node.must(f'until {status} | grep -q \'"storageVersion":"3.7\'; do sleep 1; done')
        if cut_off:  # what an attempt has done that a reboot ended
            node.must(f"{ETCDCTL} downgrade enable 3.6")
        allowed = node.act("allow-etcd-downgrade", "3.6")
        during = node.must(status)
        cancelled = [node.act("cancel-etcd-downgrade") for _ in range(2)]
        afterwards = node.must(status)
        node.must("pkill -KILL -x etcd")
    assert allowed.code == 0, allowed.text
    assert '"downgradeInfo":{"enabled":true' in during
    assert [done.code for done in cancelled] == [0, 0], cancelled
    assert '"enabled":true' not in afterwards


def test_a_real_etcd_is_saved_and_can_be_restored(node: Machine) -> None:
    built = cached_files("etcd-v*/etcd")
    node.must("rm -rf /var/lib/etcd && mkdir /var/lib/etcd")
    _install_etcd(node, built[-1].parent)  # etcdutl 3.5 counts its own keys, too
    after = "/registry/configmaps/kube-system/kubeadm-config"  # without it, `backups save` takes etcd for empty
    node.must(CERTIFICATES)
    with running(node, ETCD):
        node.must(f"for try in 1 2 3 4 5; do {ETCDCTL} endpoint health && exit; done; cat /etcd.log; exit 1")
        node.must(f"{ETCDCTL} put before yes")
        done = node.act("backup-etcd", "v1.35.4")
        node.must(f"{ETCDCTL} put {after} yes")
        on_demand = node.act("backup-etcd", "v1.35.4", "0000000a", "1")
        node.must("pkill -KILL -x etcd")
    assert (on_demand.code, ", revision 3, 2 keys, " in on_demand.text) == (0, True), on_demand.text
    assert done.code == 0, done.text
    assert "snapshot of etcd: hash " in done.text
    assert ", revision 2, 1 keys, " in done.text
    node.must("rm -rf /var/lib/etcd/member")
    node.must(f"{PLACE}/etcdutl snapshot restore {PLACE}/etcd.db --data-dir /var/lib/etcd")
    with running(node, ETCD):
        node.must(f"for try in 1 2 3 4 5; do {ETCDCTL} endpoint health && exit; done; cat /etcd.log; exit 1")
        assert (
            node.must(f"{ETCDCTL} get before --print-value-only; {ETCDCTL} get {after} --print-value-only") == "yes\n"
        )


def _install_etcd(machine: Machine, built: Path) -> None:
    for name in ("etcd", "etcdctl", "etcdutl"):
        machine.must(f"ln -sf {built}/{name} /usr/local/bin/{name}")


def test_a_backup_is_private_and_has_checksums(etcd: Machine) -> None:
    done = etcd.act("backup-etcd", "v1.35.4")
    assert done.code == 0, done.text
    modes = etcd.must(f"stat -c '%a %U %n' {BACKUPS} {PLACE} {PLACE}/*")
    assert modes.splitlines() == [
        f"700 root {BACKUPS}",
        f"700 root {PLACE}",
        f"600 root {PLACE}/SHA256SUMS",
        f"600 root {PLACE}/etcd.db",
        f"700 root {PLACE}/etcdutl",
        f"600 root {PLACE}/kubernetes.tar",
    ]
    assert etcd.must("stat -c %a /var/backups").strip() == "755"
    sums = etcd.must(f"cat {PLACE}/SHA256SUMS").splitlines()
    assert [line for line in done.text.splitlines() if line.startswith("sha256 ")] == [
        f"sha256 {line}" for line in sums
    ]
    assert "holds every Secret of the cluster" in done.text
    files = etcd.must(f"tar -tf {PLACE}/kubernetes.tar").split()
    assert "etc/kubernetes/manifests/etcd.yaml" in files
    assert "var/lib/kubelet/config.yaml" in files
    assert not any("tmp" in file for file in files)
    assert etcd.must(f"ls {BACKUPS}").split() == ["0123-v1.35.4"]


def test_a_second_run_keeps_the_backup(etcd: Machine) -> None:
    first = etcd.act("backup-etcd", "v1.35.4")
    at = etcd.must(f"stat -c %Y.%i {PLACE}/etcd.db")
    etcd.write("/says", "nothing is asked any more")
    second = etcd.act("backup-etcd", "v1.35.4")
    assert second.code == 0, second.text
    assert f"already saved and verified: {PLACE}" in second.text
    assert second.text.splitlines()[-4:] == first.text.splitlines()[-4:]
    assert etcd.must(f"stat -c %Y.%i {PLACE}/etcd.db") == at


def test_a_damaged_backup_is_made_again(etcd: Machine) -> None:
    etcd.must(f"mkdir -p -m 700 {BACKUPS} && mkdir {PLACE} {PLACE}.partial && touch {PLACE}.partial/etcd.db")
    assert etcd.act("backup-etcd", "v1.35.4").code == 0
    etcd.must(f"echo more >>{PLACE}/etcd.db")
    done = etcd.act("backup-etcd", "v1.35.4")
    assert done.code == 0, done.text
    assert "etcd.db: FAILED" in done.text
    assert etcd.must(f"cat {PLACE}/etcd.db; ls {BACKUPS}") == "snapshot\n0123-v1.35.4\n"


@pytest.mark.parametrize("uploads", [False, True])
def test_a_backup_records_that_its_run_had_uploads(etcd: Machine, uploads: bool) -> None:  # noqa: FBT001 - a parameter
    if uploads:
        assert etcd.act("upload-files", "v1.35.4", "offer", "amd64").code == 0
    assert etcd.act("backup-etcd", "v1.35.4").code == 0
    etcd.must(f"mv {PLACE} {BACKUPS}/01234567-v1.35.4")
    assert [backup.uploads for backup in etcd.fact("backups")] == [uploads]


def test_other_backups_are_kept_and_listed(etcd: Machine) -> None:
    other = f"{BACKUPS}/ffff-v1.34.9"
    etcd.must(f"mkdir -p -m 700 {BACKUPS} && mkdir {other} && head -c 3000000 /dev/zero >{other}/etcd.db")
    done = etcd.act("backup-etcd", "v1.35.4")
    assert f"older backups in {BACKUPS} occupy 3 MiB" in done.text
    assert etcd.must(f"ls {BACKUPS}").split() == ["0123-v1.35.4", "ffff-v1.34.9"]


@pytest.mark.parametrize(
    ("preparation", "message"),
    [
        ("printf '#!/bin/sh\necho refused; exit 1\n' >/usr/local/bin/etcdctl", "etcdctl endpoint status: refused"),
        ("rm /etc/kubernetes/manifests/etcd.yaml", "this node has neither /etc/kubernetes/manifests/etcd.yaml nor"),
        ("sed -i s/23790/23791/ /etc/kubernetes/manifests/etcd.yaml", "etcd is not running: no process advertises"),
        (f"mkdir -p {BACKUPS} && chmod 755 {BACKUPS}", f"{BACKUPS} must be owned by root and have mode 0700"),
        (
            f"mkdir -p /var/backups && ln -s /tmp {BACKUPS}",
            f"{BACKUPS} must be owned by root and have mode 0700",
        ),
        ("rm /usr/local/bin/etcdutl", "the snapshot does not match its checksum"),
        ("echo nonsense >/says", "etcd did not report its size: nonsense"),
        ("printf '#!/bin/sh\necho broken; exit 1\n' >/usr/local/bin/etcdutl", "etcdutl snapshot status: broken"),
        (
            "printf '#!/bin/sh\necho no room; exit 2\n' >/usr/local/bin/tar; chmod 755 /usr/local/bin/tar",
            "cannot archive etc/kubernetes",
        ),
    ],
)
def test_a_failed_backup_leaves_no_folder_with_a_backups_name(etcd: Machine, preparation: str, message: str) -> None:
    etcd.must(preparation)
    done = etcd.act("backup-etcd", "v1.35.4")
    assert done.code == 1, done.text
    assert f"Failed: {message}" in done.text
    assert done.text.splitlines()[-1].startswith("What to do: ")
    assert not etcd.file(PLACE).exists()
    assert not etcd.file(f"{PLACE}.partial").exists()


def test_an_etcd_that_starts_later_is_waited_for(etcd: Machine) -> None:
    """As after a reboot: the manifest matches no process at first, but does at the second look."""
    etcd.must("sed -i s/23790/23791/ /etc/kubernetes/manifests/etcd.yaml")
    etcd.write("/on-sleep", "sed -i s/23791/23790/ /etc/kubernetes/manifests/etcd.yaml\n")
    done = etcd.act("backup-etcd", "v1.35.4")
    assert done.code == 0, done.text
    assert done.text.startswith("waiting for etcd: etcd is not running: no process advertises ")


def test_without_disk_space_nothing_is_written(etcd: Machine) -> None:
    says(etcd, size=10**15)
    done = etcd.act("backup-etcd", "v1.35.4")
    assert done.code == 1
    assert re.search(rf"Failed: a backup needs 19073486\d\d MiB in {BACKUPS}, \d+ are free", done.text)
    assert "free up space there" in done.text
    assert etcd.must(f"ls {BACKUPS}") == ""


def test_a_snapshot_older_than_the_member_is_refused(etcd: Machine) -> None:
    says(etcd, revision=10)
    done = etcd.act("backup-etcd", "v1.35.4")
    assert done.code == 1
    golden.check_lines(done.text, "revision 10")


@pytest.mark.parametrize("version", ["1.35.4", "v1.35", "v1.35.4/..", "''", "'v1.35.4 x'"])
def test_invalid_versions_are_refused(node: Machine, version: str) -> None:
    done = node.act("backup-etcd", version)
    assert (done.code, done.text.startswith("Refused: VERSION may not be ")) == (2, True)


def test_an_invalid_run_is_refused(node: Machine) -> None:
    done = node.run(f"env UPGRADE_CP_KEEP={KEEP}/../../x /bin/sh /srv/actions/backup-etcd.sh v1.35.4")
    assert (done.code, done.text.startswith("Refused: RUN may not be ")) == (2, True)
