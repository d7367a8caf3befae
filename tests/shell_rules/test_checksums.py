"""A download, a snapshot or a backup is used only if it matches its checksum."""

from hashlib import sha256, sha512

import pytest

from tests.shell_rules.shell import KEEP

VERSION = "1.36.3"  # also the content of every download
SHA256, SHA512 = (algorithm(VERSION.encode()).hexdigest() for algorithm in (sha256, sha512))
WRONG = "0" * 64
# The server is a directory.
SERVER = """
curl_binaries() {
    if [ "$3" = --head ]; then printf 'Content-Length: 1\r\nContent-Length: 6\r\n'; return; fi
    cp "$7" "$6" && record download "$7"
}
binaries_url_template() { record template; }
binaries_url() { echo /server; }
binary_version() { [ -x "$2" ] && cat "$2"; }
tarball_url() { echo /server/containerd; record tarball_url; }
begin_containerd_action() { version=$1 package=${owner-}; }
download_package() { record download_package; archive=$release/containerd.deb; echo package >"$archive"; }
"""
FETCH = f'include binary; fetch_binary kubelet {VERSION} || fail "$fetch_error" retry'
RELEASE = f"{KEEP}/containerd"


@pytest.fixture
def server(shell):
    shell.include("binary")
    shell.define(SERVER)
    shell.stub("require_free_space use_package_manager")
    shell.write({"/server/kubelet": VERSION, "/server/containerd": VERSION})
    return shell


@pytest.mark.parametrize(
    ("algorithm", "text"), [("sha256", SHA256), ("sha512", f"{SHA512.upper()}  kubelet\n")], ids=["bare", "with name"]
)
def test_a_verified_binary_is_downloaded_once(server, algorithm, text):
    server.write({f"/server/kubelet.{algorithm}": text})
    done = server.run(FETCH)
    assert (done.code, server.files(KEEP)) == (0, {"binaries/kubelet": VERSION})
    assert done.calls[1].startswith(f"require_free_space {KEEP}/binaries 6 ")
    again = server.run(FETCH)
    assert (again.code, again.calls) == (0, [])


@pytest.mark.parametrize(
    "checksums",
    [{"sha256": WRONG, "sha512": SHA512}, {"sha512": WRONG * 2}, {"sha256": ""}, {"sha256": "<html>"}, {"md5": ""}],
    ids=["wrong sha256", "wrong sha512", "empty", "error page", "none"],
)
def test_an_unverified_binary_never_becomes_executable(server, checksums):
    server.write({f"/server/kubelet.{algorithm}": text for algorithm, text in checksums.items()})
    server.write({f"{KEEP}/binaries/kubelet": "another version"})
    done = server.run(FETCH)
    assert done.failed
    assert "/server/kubelet.sha" in done.text
    assert server.must(f"find {KEEP} -type f -executable -o -name kubelet") == ""


def test_a_failed_download_or_another_version_is_refused(server):
    server.write({"/server/kubelet.sha256": SHA256})
    server.spy("mkdir rm chmod")
    for failing in ("template", "mkdir *", "rm *kubelet", "chmod *", "sync *", "download *kubelet"):
        done = server.run(FETCH, failing)
        assert (done.failed, done.called[-1]) == (True, failing.split()[0])
    assert "Failed: /server/kubelet" in done.text
    done = server.run(FETCH.replace(VERSION, "1.37.0"))
    assert done.failed
    assert VERSION in done.text


def fetch_containerd(shell, *digests, failing=""):
    return shell.act("fetch-containerd", "2.3.8", *(f"sha256:{digest}" for digest in digests), failing=failing)


def test_containerd_is_downloaded_again_unless_it_is_intact_and_pinned(server):
    done = fetch_containerd(server, WRONG, SHA256)
    assert (done.code, done.called[0]) == (0, "require_free_space")
    again = fetch_containerd(server, SHA256)
    assert (again.code, again.calls) == (0, [])
    server.write({f"{RELEASE}/containerd.tar.gz": "damaged"})
    assert server.run("include containerd-release; version=2.3.8; unpack_release").failed
    assert not server.exists(f"{RELEASE}/files")
    assert "download" in fetch_containerd(server, SHA256).called
    assert fetch_containerd(server, WRONG).failed
    assert not server.exists(f"{RELEASE}/fetched-2.3.8")


def test_a_failed_download_of_containerd_is_not_recorded(server):
    assert fetch_containerd(server).failed
    assert fetch_containerd(server, SHA256, "short").code == 2
    for failing in ("tarball_url", "download *", "sync *.gz", "sync *.new"):
        assert fetch_containerd(server, SHA256, failing=failing).code == 1
        assert not server.exists(f"{RELEASE}/fetched-2.3.8")


def test_a_package_of_containerd_needs_no_pin(server):
    server.define("owner=containerd.io")
    assert fetch_containerd(server).called[1:3] == ["use_package_manager", "download_package"]
    assert fetch_containerd(server).calls == []


def test_a_snapshot_must_end_with_its_own_hash(shell):
    shell.include("etcd-snapshot")
    shell.must(f"printf {VERSION} >/db; printf {SHA256.upper()} | basenc -d --base16 >>/db")
    assert shell.run("snapshot_is_intact /db").code == 0
    for damage in ("printf 2 1<>/copy", "truncate -s -1 /copy", ": >/copy", "rm /copy"):
        assert shell.run(f"cp /db /copy; {damage}; snapshot_is_intact /copy").code == 1


@pytest.fixture
def saving(shell):
    """Two functions of backup-etcd, whose others need a real etcd."""
    functions = "/^is_saved()/,/^}/p; /^commit_backup()/,/^}/p"
    shell.define(
        f"""eval "$(sed -n '{functions}' /bundle/actions/backup-etcd.sh)"; backup=/b/done partial=/b/partial"""
    )
    shell.write({"/b/partial/etcd.db": "data", "/b/partial/etcdutl": "", "/b/done/stale": ""})
    return shell


def test_a_backup_counts_only_while_it_matches_its_checksums(saving):
    done = saving.run("is_saved")
    assert (done.code, done.text) == (1, "")
    assert saving.run("commit_backup && is_saved").code == 0
    modes = saving.must("cd /b/done && stat -c %n=%a *").split()
    assert modes == ["SHA256SUMS=600", "etcd.db=600", "etcdutl=700"]
    assert saving.run("echo >>/b/done/etcd.db; is_saved").code == 1


def test_a_backup_gets_its_name_only_when_it_is_complete_and_on_disk(saving):
    saving.spy("cd sha256sum chmod rm mv")
    for failing in ("cd *", "sha256sum *", "chmod 600 *", "chmod 700 *", "sync *etcd.db*", "rm *", "mv *"):
        done = saving.run("commit_backup", failing)
        assert (done.failed, done.called[-1]) == (True, failing.split()[0])
        assert not saving.exists("/b/done/SHA256SUMS")
    assert saving.run("rm /b/partial/etcdutl /b/partial/SHA256SUMS; commit_backup && is_saved").code == 0
