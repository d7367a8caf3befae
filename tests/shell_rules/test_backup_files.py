"""A rollback restores only kubeadm's files, from an intact backup of a node with the same etcd."""

import pytest

from tests.node.manifests import manifest
from tests.shell_rules.shell import BACKUPS, KEEP, MANIFESTS

NAME = "0123abcd-v1.36.3"
BACKUP = f"{BACKUPS}/{NAME}"
EXTRACTED = f"{KEEP}/before"
EXTRACT = f"extract_control_plane {NAME} ''"


def use_etcd(shell, etcd):
    """`stacked`, or the endpoints of an external etcd."""
    shell.must(f"rm -f {MANIFESTS}/etcd.yaml")
    shell.write({f"{MANIFESTS}/kube-apiserver.yaml": manifest("kube-apiserver", f"--etcd-servers={etcd}")})
    if etcd == "stacked":
        shell.write({f"{MANIFESTS}/etcd.yaml": manifest("etcd", image="k8s/etcd:3.6.5-0")})


def back_up(shell, etcd="stacked"):
    shell.include("backup-files")
    use_etcd(shell, etcd)
    shell.write({f"{MANIFESTS}/kube-vip.yaml": "", "/etc/kubernetes/wanted": "", "/etc/kubernetes/ca.key": ""})
    shell.must(f"""mkdir -p {BACKUP} && cd {BACKUP} && tar -cf kubernetes.tar -C / etc/kubernetes &&
        sha256sum kubernetes.tar >SHA256SUMS""")


def test_only_kubeadms_manifests_and_the_named_files_are_extracted(shell):
    back_up(shell)
    shell.write({f"{EXTRACTED}/etc/kubernetes/stale": ""})
    shell.stub("chcon")
    done = shell.run(f"{EXTRACT} etc/kubernetes/wanted")
    assert (done.code, done.calls) == (0, [])
    live = shell.files("/etc/kubernetes")
    expected = {name: live[name] for name in ("manifests/etcd.yaml", "manifests/kube-apiserver.yaml", "wanted")}
    assert shell.files(f"{EXTRACTED}/etc/kubernetes") == expected
    assert shell.must(f"stat -c %a {EXTRACTED}") == "700\n"


@pytest.mark.parametrize(
    ("damage", "named"),
    [
        ("echo >>kubernetes.tar", "kubernetes.tar"),
        ("echo garbage >>SHA256SUMS", "sha256sum"),
        (": >SHA256SUMS", "SHA256SUMS"),
        ("mv $PWD /elsewhere", NAME),
    ],
)
def test_a_damaged_backup_is_refused(shell, damage, named):
    back_up(shell)
    done = shell.run(f"cd {BACKUP}; {damage}; {EXTRACT}")
    assert done.failed
    assert named in done.text
    assert not shell.exists(EXTRACTED)


def test_invalid_arguments_and_failed_extractions_end_the_action(shell):
    back_up(shell)
    assert shell.run(f"find_backup ../upgrade-cp/{NAME}").code == 2
    assert shell.run(f"{EXTRACT}etcd=latest").code == 2
    shell.spy("rm mkdir tar")
    for failing in ("rm *", "mkdir *", "tar *"):
        done = shell.run(f"find_backup {NAME}; extract_backup", failing)
        assert (done.failed, done.called[-1]) == (True, failing.split()[0])


def test_etcd_gets_the_pinned_tag(shell):
    back_up(shell)
    assert shell.run(f"{EXTRACT}etcd=3.6.11-0").code == 0
    assert "k8s/etcd:3.6.11-0" in shell.files(EXTRACTED + MANIFESTS)["etcd.yaml"]
    assert shell.run(f"set_manifest_tag() {{ false; }}; {EXTRACT}etcd=3.6.11-0").failed


@pytest.mark.parametrize(
    ("before", "now", "refusal"),
    [("e1,e2", "e2,e3,e1", ""), ("e1,e2,e3", "e1", "e2 e3"), ("stacked", "e1", "removed"), ("e1", "stacked", "added")],
)
def test_the_restored_api_server_must_use_the_current_etcd(shell, before, now, refusal):
    back_up(shell, before)
    use_etcd(shell, now)
    done = shell.run(EXTRACT)
    assert done.code == bool(refusal)
    assert refusal in done.text


def test_files_get_the_selinux_label_of_their_destination(shell):
    back_up(shell)
    shell.write({"/sys/fs/selinux/enforce": "1"})
    shell.stub("chcon")
    done = shell.run(f"rm /etc/kubernetes/wanted; {EXTRACT} etc/kubernetes/wanted", "chcon *wanted")
    assert f"chcon --reference={MANIFESTS}/etcd.yaml {EXTRACTED}{MANIFESTS}/etcd.yaml" in done.calls
    assert f"chcon --reference=/etc/kubernetes {EXTRACTED}/etc/kubernetes/wanted" in done.calls
    assert (done.code, done.text.count("Attention: ")) == (0, 1)
