"""The cleanup deletes only what this run has made obsolete, and nothing that a rollback needs."""

import pytest

from tests.shell_rules.shell import BACKUPS, KEEP, MANIFESTS
from tests.support.output import lines_with

NEW, PREVIOUS = "v1.36.3", "v1.35.4"
BACKUP = f"{BACKUPS}/0123abcd-{NEW}"
COPIES = "/etc/kubernetes/tmp"
OWN, OTHERS = "kubeadm-backup-etcd-2", {"kubeadm-backup-etcd-1", "kubeadm-backup-etcd-22", "notes"}
# The ID of an image is what its registry says about it. Removing one frees 2 MiB.
RUNTIME = """
find_runtime() { endpoint=unix:///run/crio/crio.sock client=crictl; }
list_images() { cat /images; record list_images; }
used_images() { echo running; record used_images; }
full_image_name() { echo "$1"; }
hosts_directories() { echo /hosts; }
export_runtime_proxies() { proxies=exported; }
pull_evidence() { record pull_evidence "$hosts_roots" "$proxies"; echo "$1"; }
remove_image() { echo busy; record remove_image "$2"; }
image_directory() { echo /store; }
free_kib() { [ "$1" = /store ] && echo $((9000 + 2048 * $(grep -c remove_image /calls))); }
"""


@pytest.fixture(autouse=True)
def _node(shell):
    shell.define(RUNTIME)
    shell.write(
        {
            f"{KEEP}/images-{NEW}": f"k8s/kube-proxy:{NEW}\nk8s/etcd:3.6.5-0\nk8s/coredns:v1.12.0\nk8s/pause:3.10.0\n",
            f"{KEEP}/images-before-{NEW}": "k8s/kube-proxy:v1.30.0\nk8s/etcd:3.5.20-0\n",
            "/images": "same k8s/etcd:3.5.1-0\n",
        }
    )


def clean_up(shell, failing=""):
    done = shell.act("clean-up", NEW, PREVIOUS, failing=failing)
    assert done.code == 0
    return done


def removed(done):
    return {call.removeprefix("remove_image k8s/") for call in done.calls if call.startswith("remove_image ")}


def test_only_images_older_than_those_of_a_rollback_are_removed(shell):
    old = ["coredns:v1.11.0", "etcd:3.5.19-0", "kube-proxy:v1.35.3"]
    needed = [f"kube-proxy:{PREVIOUS}", "etcd:3.5.20-0", "coredns:v1.12.0", "pause:3.1.0"]
    shell.write({"/images": "".join(f"same k8s/{image}\n" for image in old + needed)})
    done = clean_up(shell)
    assert removed(done) == set(old)
    assert lines_with(done.text, "Cleaned: ", " 6 MiB", ", ".join(old)) == [done.text]
    assert "pull_evidence /hosts exported" in done.calls


def test_an_image_that_the_backup_names_is_kept(shell):
    shell.write({f"{MANIFESTS}/etcd.yaml": "image: k8s/etcd:3.5.1-0\n"})
    shell.must(f"mkdir -p {BACKUP} && tar -cf {BACKUP}/kubernetes.tar -C / etc/kubernetes")
    assert clean_up(shell).calls == ["list_images", "used_images"]


def test_an_image_that_is_used_or_may_be_irreplaceable_is_kept_and_reported(shell):
    verdicts = ["running", "different", "absent", "guarded", "unknown"]
    shell.write({"/images": "".join(f"{verdict} k8s/etcd:3.4.{n}\n" for n, verdict in enumerate(verdicts))})
    shell.stub("image_directory")
    done = clean_up(shell)
    assert done.called[2:] == ["pull_evidence"] * 4
    assert [len(lines_with(done.text, "Cleaned: ", f"etcd:3.4.{n}")) for n in range(5)] == [1] * 5


@pytest.mark.parametrize(("verdict", "requests"), [("unknown", 8), ("absent", 10)])
def test_a_silent_registry_gets_only_one_batch_of_requests(shell, verdict, requests):
    shell.write({"/images": "".join(f"{verdict} k8s/etcd:3.4.{n}\n" for n in range(10))})
    shell.define('pull_evidence() { /bin/sleep 0.1; record pull_evidence; echo "$1"; }')
    done = clean_up(shell)
    assert done.called[2:] == ["pull_evidence"] * requests
    assert done.text.count("etcd:3.4.") == 10


@pytest.mark.parametrize(
    ("state", "failing", "tag"),
    [
        (f": >{KEEP}/images-{NEW}", "", "Cleaned: "),
        (f": >{KEEP}/images-before-{NEW}", "", "Cleaned: "),
        ("find_runtime() { endpoint= client=; }", "", "Cleaned: "),
        ("", "list_images", "Attention: "),
        ("", "used_images", "Attention: "),
        ("find_runtime() { exit 3; }", "", "Attention: "),
    ],
    ids=["no new list", "no old list", "no client", "no images", "no containers", "crash"],
)
def test_all_images_are_kept_if_anything_is_unknown(shell, state, failing, tag):
    shell.define(state)
    done = clean_up(shell, failing)
    assert removed(done) == set()
    assert done.text.startswith(tag)


def test_a_failed_removal_is_a_warning(shell):
    done = clean_up(shell, "remove_image *")
    assert lines_with(done.text, "Attention: ", "etcd:3.5.1-0", "busy") == [done.text]


def test_the_cleanup_checks_its_arguments_and_has_a_time_limit(shell):
    shell.stub("timeout")
    shell.define("SLOWNESS=2")
    assert shell.act("clean-up", "..", PREVIOUS).code == 2
    assert shell.act("clean-up", NEW, "..").code == 2
    (call,) = clean_up(shell).calls
    assert call.startswith("timeout -k 5 180 ")


@pytest.mark.parametrize(
    ("backup", "failing", "said", "deleted"),
    [(BACKUP, "", " 2 MiB", True), (f"{BACKUP}.partial", "", "(2 MiB", False), (BACKUP, "rm -rf *", OWN, False)],
    ids=["backed up", "no backup", "read-only"],
)
def test_only_this_runs_copies_of_etcd_are_deleted_and_only_beside_a_backup(shell, backup, failing, said, deleted):
    shell.write({f"{backup}/SHA256SUMS": "", "/images": ""})
    shell.run(f"""include kubeadm-copies; mkdir -p {COPIES}; cd {COPIES}; mkdir kubeadm-backup-etcd-1
        before=$(kubeadm_copies); mkdir {OWN} notes; fallocate -l 2M {OWN}/db; record_kubeadm_copies "$before"
        mkdir kubeadm-backup-etcd-22""")
    shell.spy("rm")
    assert lines_with(clean_up(shell, failing).text, COPIES, said)
    assert shell.names(COPIES) == (OTHERS if deleted else {OWN, *OTHERS})
    assert not shell.exists(f"{KEEP}/kubeadm-copies")


def test_a_timeout_is_called_a_timeout(shell):
    shell.programs(timeout="exit 124")
    done = shell.act("clean-up", NEW, PREVIOUS)
    assert (done.code, done.text.startswith("Attention: timeout: ")) == (0, True), done.text
