"""After any crash or failure, the files of an exchange are all new or all old."""

import pytest

from tests.shell_rules.shell import KEEP

EXCHANGE = f"{KEEP}/exchange"
DROP_INS = "/etc/systemd/system/kubelet.service.d"
DROP_IN = f"{DROP_INS}/99-upgrade-cp.conf"
OLD = {"a/api": "old", "a/same": "same", "b/etcd": "old"}
NEW = {"a/api": "new", "a/same": "same", "a/with space": "added", "b/etcd": "new"}
PREPARE = "prepare_exchange /new"
OPEN = f"{PREPARE}; open_exchange"
EXCHANGED = f"{OPEN}; exchange_files"
# what systemd runs before it starts the kubelet
HOOK = f"""eval "$(sed -n 's/^ExecStartPre=+//p' {DROP_IN})" """
SYNC_DIRECTORIES = ["sync -d /node/a", "sync -d /node/b"]


@pytest.fixture(autouse=True)
def _files(shell):
    shell.include("exchange")
    shell.write({f"/node/{path}": OLD[path] for path in OLD} | {f"/new/node/{path}": NEW[path] for path in NEW})


def live_files(shell):
    return {path: text for path, text in shell.files("/node").items() if "/.upgrade-cp-" not in path}


def flushed(done):
    return {word for call in done.calls if call.startswith("sync ") for word in call.split()[2:]}


def test_a_closed_exchange_leaves_only_the_new_files(shell):
    assert shell.run(f"{OPEN} && ! all_exchanged").code == 0
    assert live_files(shell) == OLD
    done = shell.run("exchange_files && all_exchanged")
    assert (done.code, done.calls) == (0, SYNC_DIRECTORIES)
    shell.spy("rm")
    shell.stub("remove_hold_rules")
    done = shell.run("close_exchange")
    # Otherwise a power cut would restore only those old files that are not deleted yet.
    assert done.calls[:2] == [f"rm -f {EXCHANGE}/open", f"sync -d {EXCHANGE}"]
    assert "systemctl daemon-reload" in done.calls
    assert "remove_hold_rules" not in done.calls
    assert shell.files("/node") == NEW
    assert not shell.exists(EXCHANGE)
    assert not shell.exists(DROP_INS)


def test_everything_that_the_undo_needs_is_on_disk_before_a_file_is_replaced(shell):
    prepared = shell.run(PREPARE)
    assert prepared.text == ""
    assert set(prepared.called) == {"sync"}
    assert flushed(prepared) >= {"/node/a/.upgrade-cp-new-api", "/node/b/.upgrade-cp-new-etcd", "/node/a", "/node/b"}
    assert flushed(prepared) >= {f"{EXCHANGE}/files", f"{EXCHANGE}/put-back.sh", KEEP}
    assert shell.run("open_exchange").calls == [
        *SYNC_DIRECTORIES,
        f"sync -d {DROP_IN} {DROP_INS}",
        "systemctl daemon-reload",
        f"sync -d {EXCHANGE}/open.new",
        f"sync -d {EXCHANGE}",
    ]


def test_only_files_that_differ_now_are_staged(shell):
    assert shell.run(f"{PREPARE}; cp /node/b/etcd /new/node/b; rm /new/node/a/with*; {PREPARE}").code == 0
    assert shell.files("/node") == OLD | {"a/.upgrade-cp-new-api": "new"}


@pytest.mark.parametrize(
    "failing", ["mkdir *", "cp *put-back.sh", "cp *api", "sync *-new-*", "sync */files*", "sync -d /node/a"]
)
def test_a_failure_to_stage_leaves_nothing_behind(shell, failing):
    shell.spy("mkdir cp")
    assert shell.run(PREPARE, failing).failed
    assert shell.files("/node") == OLD
    assert not shell.exists(EXCHANGE)


@pytest.mark.parametrize("limit", ["size=64k", "size=64k,nr_inodes=2"], ids=["no blocks", "no inodes"])
def test_a_list_that_cannot_be_written_is_not_taken_for_an_empty_one(shell, limit):
    """The run's directory is on another file system than the files, and that fills up."""
    shell.define(f'cmp() {{ yes >>{KEEP}/filler 2>/dev/null; command cmp "$@"; }}')
    assert shell.run(f"mount -t tmpfs -o {limit} tmpfs {KEEP}; {PREPARE}").failed
    assert shell.files("/node") == OLD


@pytest.mark.parametrize(
    "failing", ["?? *old-api", "sync -d /node/a", "mkdir *", "cat", "sync *.conf *", "systemctl *", "sync *open.new"]
)
def test_no_file_is_replaced_unless_it_can_be_restored(shell, failing):
    shell.run(PREPARE)
    shell.spy("ln cp mkdir cat")
    done = shell.run("open_exchange; exchange_files", failing)
    assert done.failed
    assert "open.new" in failing or "systemctl" in failing or "systemctl" not in done.called
    assert live_files(shell) == OLD


def test_without_hard_links_the_old_files_are_copied_to_disk(shell):
    shell.define("ln() { false; }")
    assert shell.run(OPEN, "sync *old-api").failed
    assert "/node/a/.upgrade-cp-old-api" in flushed(shell.run(EXCHANGED))
    shell.run(HOOK)
    assert shell.files("/node") == OLD


def test_a_stale_copy_is_never_restored(shell):
    shell.write({"/node/a/.upgrade-cp-old-api": "stale"})
    assert shell.run(f"{OPEN}; [ /node/a/api -ef /node/a/.upgrade-cp-old-api ]").code == 0


@pytest.mark.parametrize("position", [1, 2, 3])
def test_the_kubelet_undoes_an_exchange_that_stopped_at_any_file(shell, position):
    shell.run(OPEN)
    shell.define('count=0; mv() { count=$((count + 1)); record $count && command mv "$@"; }')
    assert shell.run("exchange_files || all_exchanged", failing=str(position)).code == 1
    done = shell.run(HOOK)
    assert (done.code, done.calls) == (0, [*SYNC_DIRECTORIES, f"sync -d {EXCHANGE}"])
    assert "restored" in done.text
    assert {path: text for path, text in shell.files("/node").items() if "-new-" not in path} == OLD
    again = shell.run(HOOK)
    assert (again.code, again.calls, again.text) == (0, [], "")


def test_one_staged_file_makes_the_exchange_incomplete(shell):
    assert shell.run(f'{EXCHANGED}; touch "$(staged_path "$(exchanged_paths | head -n 1)")"; all_exchanged').code == 1


@pytest.mark.parametrize(
    ("edit", "files"),
    [("", NEW), ("s/^/other-boot/", OLD), ("s/$/1/", OLD), ("s/ .*/ 99999/", OLD), ("d", OLD)],
    ids=["running", "rebooted", "reused pid", "truncated", "empty"],
)
def test_the_kubelet_keeps_the_new_files_only_while_their_action_runs(shell, edit, files):
    assert shell.run(f"{EXCHANGED}; sed -i '{edit}' $exchange/open; {HOOK}; exit $?").code == 0
    assert shell.files("/node").items() >= files.items()


@pytest.mark.parametrize("failing", ["mv *api", "mv *etcd", "rm *space", "sync -d /node/a", "rm *open"])
def test_the_kubelet_does_not_start_until_the_undo_has_succeeded(shell, failing):
    shell.run(EXCHANGED)
    shell.programs(mv='record mv "$@" && /bin/mv "$@"', rm='record rm "$@" && /bin/rm "$@"')
    assert shell.run(HOOK, failing).code == 1
    assert shell.exists(f"{EXCHANGE}/open")
    assert shell.run(HOOK).code == 0
    assert shell.files("/node") == OLD


def test_an_undo_whose_end_is_not_on_disk_has_failed(shell):
    shell.run(EXCHANGED)
    assert shell.run(HOOK, f"sync -d {EXCHANGE}").code == 1


def test_a_file_that_stays_is_restored_only_on_request(shell):
    shell.run(EXCHANGED)
    shell.spy("sed")
    assert shell.run("keep_after_power_cut /node/b/etcd", "sed -i*").code == 1
    assert flushed(shell.run("keep_after_power_cut /node/b/etcd")) == {f"{EXCHANGE}/files"}
    shell.run(HOOK)
    assert live_files(shell) == OLD | {"b/etcd": "new"}
    assert shell.run("undo_exchange $exchange stays").code == 0
    assert shell.files("/node") == OLD


def test_a_link_is_kept_unless_the_new_file_is_a_link(shell):
    shell.must("""cd /node/a && mv api target && ln -s target api
        echo 1 >/v1 && echo 2 >/v2 && ln -s /v1 kubelet && ln -s /v2 /new/node/a/kubelet""")
    before = shell.files("/node")
    shell.run(EXCHANGED)
    assert live_files(shell) == NEW | {"a/api": "-> target", "a/target": "new", "a/kubelet": "-> /v2"}
    shell.run(HOOK)
    assert shell.files("/node") == before


@pytest.mark.parametrize(
    ("state", "restart", "code", "files"),
    [
        (PREPARE, "false", 0, OLD),
        (EXCHANGED, HOOK, 0, OLD),
        (EXCHANGED, "true", 1, NEW),
        (EXCHANGED, f"! {HOOK}", 1, OLD),
    ],
    ids=["not open", "restored", "not restored", "kubelet fails"],
)
def test_a_node_is_released_only_with_its_old_files_and_a_kubelet(shell, state, restart, code, files):
    shell.write({f"{DROP_INS}/10-kubeadm.conf": ""})
    shell.run(state)
    shell.programs(systemctl=f'[ "$*" != "restart kubelet" ] || {restart}')
    assert shell.run("sh $exchange/put-back.sh settle").code == code
    assert shell.exists(EXCHANGE) == bool(code)
    assert live_files(shell) == files
    assert shell.exists(f"{DROP_INS}/10-kubeadm.conf")


def test_only_our_own_firewall_rules_are_removed(shell):
    ours = "--comment upgrade-cp-hold -j DROP"
    shell.write({"/rules": f"-A C --datestop 1 {ours}\n-A C --datestop 2 {ours}\n-A C --comment theirs -j DROP\n"})
    iptables = 'if [ "$5" = -S ]; then sed "s/ C / $6 /" /rules; else shift 3; record "${0##*/}" "$@"; fi'
    shell.programs(nft='record nft "$@"', iptables=iptables, ip6tables=iptables)

    def removals(*expiries):
        chains = [
            f"{name} {at}" for name in ("iptables", "ip6tables") for at in ("mangle -D INPUT", "filter -D OUTPUT")
        ]
        return [f"{chain} --datestop {expiry} {ours}" for chain in chains for expiry in expiries]

    done = shell.run("remove_iptables_hold 2", failing="ip6tables *")
    assert (done.code, done.calls) == (0, removals(1))
    done = shell.run("mkdir $exchange; touch $exchange/held; remove_exchange $exchange")
    assert done.calls == ["nft delete table inet upgrade-cp-hold", *removals(1, 2)]


def test_a_process_is_identified_by_its_start_time(shell):
    own, expected = shell.run("process_start $$; cut -d ' ' -f 22 /proc/$$/stat").text.split()
    assert own == expected
    assert shell.run("process_start 99999 && echo gone").text == "gone"
    assert shell.run('await_exit $$ "$(process_start $$)" 2; echo $? $((clock / 5))').text == "1 20"
    assert shell.run("await_exit $$ earlier 2; echo $? $clock").text == "0 0"
