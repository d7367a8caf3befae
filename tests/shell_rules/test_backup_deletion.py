"""Only backups that are named or rotated are deleted, and a half-deleted one never looks complete."""

import pytest

from tests.shell_rules.shell import BACKUPS

A, B, C, D, E = (f"{letter * 8}-v1.36.3" for letter in "abcde")
OLD_DATA = "/data/member.before-repair-20260102T030405"
ETCD_COPY = "repair-etcd-20260102T030405"


def back_up(shell, *names):
    shell.write({f"{BACKUPS}/{name}/{file}": "" for name in names for file in ("SHA256SUMS", "etcd.db")})


def rotate(shell, *names):
    """Make on-demand backups, the oldest first."""
    back_up(shell, *names)
    shell.include("on-demand-backups")
    marks = (f"mark_on_demand {name} 2 && touch -d @{age} {name}/.on-demand" for age, name in enumerate(names, 8))
    assert shell.run(" && ".join([f"cd {BACKUPS}", *marks])).code == 0


def test_only_the_named_backups_are_deleted(shell):
    back_up(shell, A, B, f"{B}.partial")
    done = shell.act("remove-backups", C, A, f"{B}.partial")
    assert done.calls == [f"sync -d {BACKUPS}/{A}", f"sync -d {BACKUPS}/{B}.partial", f"sync -d {BACKUPS}"]
    assert (done.code, shell.names(BACKUPS)) == (0, {B})
    assert shell.act("remove-backups", B, failing=f"sync -d {BACKUPS}").code == 1
    for _ in range(2):
        assert shell.act("remove-backups", B).code == 0
        assert not shell.exists(BACKUPS)


def test_one_invalid_name_prevents_all_deletions(shell):
    back_up(shell, A, "other.partial")
    for name in ("", "..", f"{A}/..", "*", "repair-.*"):
        assert shell.act("remove-backups", A, name).code == 2
    assert shell.act("remove-leftovers", "other").code == 2
    assert len(shell.files(BACKUPS)) == 4


def test_a_link_is_not_followed(shell):
    back_up(shell, A)
    shell.must(f"ln -s {A} {BACKUPS}/{B}")
    assert shell.act("remove-backups", B).code == 0
    assert len(shell.files(BACKUPS)) == 3


@pytest.mark.parametrize("failing", ["rm -f *", f"sync *{A}", "rm -rf *"])
def test_the_checksums_are_gone_before_any_data(shell, failing):
    back_up(shell, A)
    shell.spy("rm")
    assert shell.act("remove-backups", A, failing=failing).failed
    assert shell.exists(f"{BACKUPS}/{A}/etcd.db")
    assert shell.exists(f"{BACKUPS}/{A}/SHA256SUMS") == (failing == "rm -f *")


@pytest.mark.parametrize("failing", ["", "find_image_mounter"])
def test_a_complete_backup_is_no_leftover(shell, failing):
    back_up(shell, A, f"{A}.partial", f"{B}.partial")
    shell.stub("find_image_mounter release_images")
    done = shell.act("remove-leftovers", A, failing=failing)
    assert (done.code, "release_images" in done.calls) == (0, not failing)
    assert shell.names(BACKUPS) == {A, f"{B}.partial"}


@pytest.mark.parametrize(
    ("new", "keep", "left"), [(B, 1, {B}), (B, 2, {A, B}), (C, 2, {B, C}), (B, 3, {A, B, C}), (B, "all", {A, B, C})]
)
def test_rotation_keeps_the_newest_backups_and_all_that_are_not_its_own(shell, new, keep, left):
    rotate(shell, "renamed", C, A, B)
    back_up(shell, D, E)
    done = shell.run(f"mark_on_demand {BACKUPS}/{D} ''; delete_older_backups {BACKUPS}/{new} {keep}")
    assert (done.code, "tail:" in done.text) == (0, False)
    assert shell.names(BACKUPS) == {*left, "renamed", D, E}


@pytest.mark.parametrize(
    ("failing", "left"),
    [("rm -f *", {"SHA256SUMS", "etcd.db"}), ("sync *", {"etcd.db"}), ("rm *.db", {"etcd.db"}), (f"rm *{A}", set())],
)
def test_the_next_backup_finishes_an_interrupted_deletion(shell, failing, left):
    rotate(shell, f"{C}.partial", A, B)
    shell.spy("rm")
    assert shell.run(f"delete_older_backups {BACKUPS}/{B} 1", failing).failed
    assert shell.names(f"{BACKUPS}/{A}") == {".on-demand", *left}
    assert shell.run(f"delete_interrupted_backups {BACKUPS}").code == 0
    assert shell.names(BACKUPS) == ({A, B} if "SHA256SUMS" in left else {B})


def test_a_backup_that_cannot_be_marked_fails(shell):
    shell.include("on-demand-backups")
    assert shell.run("mark_on_demand /missing 2").failed
    assert shell.run("mark_on_demand /run 2", "sync *").failed


@pytest.fixture
def repaired(shell):
    shell.define("kubelet_hold=/hold; read_etcd_manifest() { data_dir=/data; record manifest; }")
    shell.define("kubelet_flag() { false; }")
    shell.write({"/data/member/db": "", f"{OLD_DATA}/db": "", f"{OLD_DATA}.mine/db": ""})
    return shell


def test_the_old_data_of_a_finished_repair_is_deleted(repaired):
    repaired.spy("rm")
    assert "rm" not in repaired.act("remove-backups", ETCD_COPY, failing="manifest").called
    assert repaired.act("remove-backups", ETCD_COPY, failing="rm *").failed
    done = repaired.act("remove-backups", ETCD_COPY)
    assert done.code == 0
    assert BACKUPS not in done.text
    assert repaired.names("/data") == {"member", OLD_DATA.removeprefix("/data/") + ".mine"}


@pytest.mark.parametrize("state", ["touch /hold", "rm -r /data/member"])
def test_the_old_data_of_an_unfinished_repair_stays(repaired, state):
    repaired.must(state)
    assert repaired.act("remove-backups", ETCD_COPY).failed
    assert repaired.exists(f"{OLD_DATA}/db")


@pytest.mark.parametrize(("flag", "pki"), [("false", "/var/lib/kubelet/pki"), ("echo /pki", "/pki")])
def test_copies_of_credentials_are_deleted_without_the_originals(repaired, flag, pki):
    time = "2026-01-02-03-04-05"
    originals = ["/etc/kubernetes/kubelet.conf", f"{pki}/kubelet-client-current.pem"]
    copies = [*(f"{path}.before-repair-{time}" for path in originals), f"{BACKUPS}-repair/0123abcd-certificates.tar"]
    kept = [*originals, f"{BACKUPS}-repair/revision", f"{BACKUPS}-repair/aaaaaaaa-certificates.tar"]
    repaired.write(dict.fromkeys(kept + copies, ""))
    repaired.define(f"kubelet_flag() {{ {flag}; }}")
    assert repaired.act("remove-backups", f"repair-kubelet-{time}", "repair-certificates-0123abcd").code == 0
    assert [path for path in kept + copies if repaired.exists(path)] == kept
