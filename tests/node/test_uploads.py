"""Real package managers and containerd install what `download` has copied, after their own sources are gone."""

import shutil

import pytest

from kubectl_upgrade.downloader.files import Files
from kubectl_upgrade.downloader.images import fetch_image
from kubectl_upgrade.downloader.repositories import Repositories
from tests.node.systems import SYSTEM
from tests.support.downloads import registry_with
from tests.support.node import containerd
from tests.support.node.kubelet_unit import FILES, SYSTEMCTL
from tests.support.node.machine import KEEP, KUBERNETES
from tests.support.node.publisher import KEYRING, SOURCE, URL, publisher
from tests.support.node.rpm import node, rpm_overlays
from tests.support.output import lines_with

__all__ = ["node", "publisher", "rpm_overlays"]  # fixtures


@pytest.fixture
def files(tmp_path):
    return Files(tmp_path / "downloads", lambda _: None)


def download_packages(files, root, kind):
    repositories = Repositories(files, f"file://{root}/core:/stable:/v{{minor}}", kind)
    for name in ("kubeadm", "kubelet", "kubectl"):
        repositories.fetch_package("v1.35", name, "1.35.4", "amd64")
    repositories.fetch_package("v1.34", "kubelet", "1.34.4", "amd64")
    repositories.fetch_newest_key()
    repositories.check_keys()


def must(machine, *words):
    done = machine.act(*words)
    assert done.code == 0, done.text
    return done.text


def upload(machine, files, use="always"):
    """Returns the paths that the node has asked for."""
    listed = list(files.listed.values())
    words = (f"{one.sha256},{one.size},{one.path} {use}" for one in listed)
    lines = lines_with(must(machine, "upload-files", "v1.35.4", "offer", "amd64", *words), "lacks-file")
    lacking = [listed[int(line.split()[1]) - 1].path for line in lines]
    for path in lacking:
        machine.write(f"{KEEP}/uploads/{path}", "", 0o600)
        shutil.copyfile(files.local(path), machine.file(f"{KEEP}/uploads/{path}"))
    return lacking


def install(machine, family):
    assert "cannot be restored" not in must(machine, f"{family}-fetch-packages", "1.35.4", "v1.35")
    # a run takes the directory of `prepare` over under another name
    machine.must(f"rm -r {KEEP}/uploads")
    must(machine, f"{family}-install-kubeadm", "1.35.4", "v1.35")
    must(machine, f"{family}-install-kubelet", "1.35.4")
    assert machine.must("kubeadm version -o short; kubelet --version").split() == ["v1.35.4", "Kubernetes", "v1.35.4"]


@pytest.fixture
def debian(machine, publisher, files):
    """The key has expired on the node and in the repository of v1.34."""
    for path, text in FILES.items():
        machine.write(path, text)
    machine.program("systemctl", SYSTEMCTL)
    machine.must("cp -a /repo /signed && mkdir -p /etc/apt/keyrings && rm -f /etc/apt/keyrings/kubernetes*")
    publisher.publish(machine, "extended")
    download_packages(files, machine.file("/signed"), "deb")
    machine.must("rm -r /signed && umount /repo")
    machine.write(f"{SOURCE}.list", f"deb [signed-by={KEYRING}] {URL} /\n", 0o644)
    machine.file(KEYRING).write_bytes(publisher.copies["expired"])
    upload(machine, files)
    return machine


@pytest.mark.parametrize(
    "change",
    [":", f"rm {SOURCE}.list {KEYRING}", f"sed -i 's/signed-by[^]]*/trusted=yes/' {SOURCE}.list"],
    ids=["signed", "no source", "trusted"],
)
def test_apt_installs_the_uploads(debian, change):
    debian.must(change)
    install(debian, "apt")
    assert debian.held() >= {"kubeadm", "kubelet"}


def test_apt_rejects_another_key_and_a_changed_index(debian, publisher, files):
    debian.file(KEYRING).write_bytes(publisher.copies["other"])
    done = debian.act("apt-fetch-packages", "1.35.4", "v1.35")
    assert (done.code, bool(lines_with(done.text, "fingerprint", KEYRING))) == (1, True), done.text

    debian.file(KEYRING).write_bytes(publisher.copies["other"] + publisher.copies["extended"])
    debian.must(f"sed -i 's/made up/MADE UP/' {KEEP}/uploads/deb/v1.35/Packages")
    done = debian.act("apt-fetch-packages", "1.35.4", "v1.35")
    assert (done.code, bool(lines_with(done.text, "Failed to fetch", "/Packages"))) == (1, True), done.text
    if not SYSTEM.suite:  # apt on Debian 13 only says "Undetermined Error"
        assert "Hash Sum mismatch" in done.text
    assert upload(debian, files) == ["deb/v1.35/Packages"]
    must(debian, "apt-fetch-packages", "1.35.4", "v1.35")


def test_dnf_and_zypper_install_the_uploads_only_with_the_known_key(node, publisher, files):
    download_packages(files, node.file("/repo"), "rpm")
    node.must("umount /repo")
    upload(node, files)
    node.write(f"{KEEP}/uploads/rpm/v1.35/repodata/repomd.xml.key", publisher.armored("other"))
    done = node.fetch()
    assert (done.code, "rpm --import" in done.text) == (1, True), done.text
    upload(node, files)
    install(node, node.family)


def test_a_binary_comes_from_the_uploads_despite_a_mirror(bare, files):
    upload(bare, files)
    binary = f"{KEEP}/uploads/binary/v1.35.4/amd64/kubeadm"
    bare.write(binary, KUBERNETES.format(version="1.35.4", removed="--none"), 0o600)
    bare.write("/etc/upgrade-cp/binaries", "file:///gone/{version}", 0o644)
    bare.must(f"sha256sum {binary} >{binary}.sha256")
    bare.must(f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include binary; require_binary kubeadm 1.35.4")
    assert bare.must(f"{KEEP}/binaries/kubeadm version -o short") == "v1.35.4\n"


def test_a_full_disk_another_architecture_and_a_foreign_path_are_refused(bare):
    bare.must(f"mkdir -p {KEEP} && mount -t tmpfs -o size=4m tmpfs {KEEP}")
    for architecture, file, word in (
        ("amd64", "9000000,deb/large", "MiB"),
        ("arm64", "1,deb/small", "architecture"),
        ("amd64", "1,deb/../../fence", "Refused"),
    ):
        done = bare.act("upload-files", "v1.35.4", "offer", architecture, f"{'0' * 64},{file}", "always")
        assert (done.code != 0, word in done.text) == (True, True), done.text


@pytest.mark.parametrize("version", ["1.6.20", "2.2.1"])
def test_an_image_gets_the_name_of_the_cluster_and_stays_pinned_for_one_more_hop(overlays, files, monkeypatch, version):
    with registry_with(files.directory.parent, monkeypatch, ["kube-proxy:v1.35.4"]):
        fetch_image(files, "registry.k8s.io/kube-proxy:v1.35.4", "amd64")
    image = "corp.example:5000/k8s/kube-proxy:v1.35.4"
    with overlays.boot(f"uploads-{version}", offline=True) as machine:
        containerd.start(machine)
        containerd.restart(machine, version)
        assert upload(machine, files, f"image={image}") == ["image/amd64/kube-proxy/v1.35.4.tar"]
        must(machine, "upload-files", "v1.35.4", "import")
        assert machine.must(f"find {KEEP}/uploads -type f") == ""
        assert upload(machine, files, f"image={image}") == []

        def pins():
            return lines_with(machine.must("ctr --namespace k8s.io images ls"), "io.cri-containerd.pinned=pinned")

        must(machine, "clean-up", "v1.36.3", "v1.35.4")
        assert [line.split()[0] for line in pins()] == [image]
        must(machine, "clean-up", "v1.37.3", "v1.36.3")
        assert pins() == []
