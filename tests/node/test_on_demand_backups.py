"""backup-etcd with an ID: how its backups are marked, and which ones it deletes."""

from tests.node.manifests import manifest
from tests.support import golden
from tests.support.node.etcd_backup import etcd, node, says
from tests.support.node.machine import Machine

__all__ = ["etcd", "node"]  # fixtures

BACKUPS = "/var/backups/upgrade-cp"
VERSION = "v1.35.4"


def save(machine: Machine, digit: str, *keep: str) -> str:
    done = machine.act("backup-etcd", VERSION, digit * 8, *keep)
    assert done.code == 0, done.text
    return f"{BACKUPS}/{digit * 8}-{VERSION}"


def stored(machine: Machine) -> str:
    """The first digit of each backup's name."""
    return "".join(name[0] for name in machine.must(f"ls {BACKUPS}").split())


def test_only_the_oldest_rotated_backups_are_deleted(etcd: Machine) -> None:
    etcd.must(f"rm {save(etcd, '1')}/.on-demand")  # as from an upgrade
    save(etcd, "2")
    for digit in "cba":
        newest = save(etcd, digit, "2")
    assert {one.name[0]: one.on_demand for one in etcd.fact("backups")} == {"1": False, "2": True, "a": True, "b": True}
    checked = etcd.must(f"cd {newest} && sha256sum --check SHA256SUMS")
    assert checked == "etcd.db: OK\netcdutl: OK\nkubernetes.tar: OK\n"
    etcd.must(f"touch -d tomorrow {newest}/.on-demand")
    save(etcd, "e", "all")
    assert stored(etcd) == "12abe"
    save(etcd, "d", "1")
    assert stored(etcd) == "12d"


def test_interrupted_backups_are_deleted_and_not_counted(etcd: Machine) -> None:
    first = save(etcd, "a", "2")
    etcd.must(f"""cd {BACKUPS} && mkdir 11111111-{VERSION}.partial && cp -r {first} bbbbbbbb-{VERSION}.partial
        cp -r {first} cccccccc-{VERSION} && rm cccccccc-{VERSION}/SHA256SUMS && cp -r {first} renamed""")
    save(etcd, "d", "2")
    assert stored(etcd) == "1adr"


def test_a_backup_without_a_current_snapshot_replaces_none(etcd: Machine) -> None:
    def fails(cause: str) -> str:
        done = etcd.act("backup-etcd", VERSION, "b" * 8, "1")
        assert (done.code, cause in done.text, stored(etcd)) == (1, True, "a"), done.text
        return done.text.splitlines()[-1]

    save(etcd, "a", "1")
    says(etcd, size=10**15)
    full = fails("MiB")
    etcd.write("/says", '[{"Status":{"header":{"revision":9},"dbSize":1,"errors":["etcdserver: no leader"]}}]\n')
    isolated = fails("no leader")
    etcd.must("rm /etc/kubernetes/manifests/etcd.yaml")
    etcd.write("/etc/kubernetes/manifests/kube-apiserver.yaml", manifest("kube-apiserver"))
    golden.check([full, isolated, fails("external etcd")], "prune")


def test_invalid_arguments_are_refused(node: Machine) -> None:
    for words in (("../../..",), ("''", "1"), ("aaaaaaaa", "0")):
        assert node.act("backup-etcd", VERSION, *words).code == 2
