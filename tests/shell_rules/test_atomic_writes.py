"""A crash or a failed write leaves a file with its old or its new content."""

import pytest

from tests.shell_rules.shell import KEEP


def test_a_file_is_on_disk_before_it_gets_its_name(shell):
    shell.spy("mv")
    done = shell.run("echo new | save_state state")
    assert done.calls == [f"sync -d {KEEP}/state.new", f"mv -T {KEEP}/state.new {KEEP}/state", f"sync -d {KEEP}"]
    assert (done.code, shell.files(KEEP)) == (0, {"state": "new\n"})


@pytest.mark.parametrize("failing", ["cat", "sync *.new", "mv *"])
def test_state_that_cannot_be_saved_fails_the_action(shell, failing):
    shell.write({f"{KEEP}/state": "old"})
    shell.spy("cat mv")
    assert shell.run("save_state state", failing).failed
    assert shell.files(KEEP)["state"] == "old"


@pytest.mark.parametrize("failing", ["", "cp *", "tr *", "mv *"])
def test_a_rewritten_file_keeps_its_mode_and_its_link(shell, failing):
    shell.must("mkdir /d && printf old >/d/file && chmod 640 /d/file && ln -s file /d/link")
    shell.spy("cp tr mv")
    assert shell.run("replace_file /d/link tr old new", failing).code == bool(failing)
    assert shell.files("/d") == {"file": "old" if failing else "new", "link": "-> file"}
    assert shell.must("stat -c %a /d/file") == "640\n"


def test_a_directory_is_emptied_or_the_action_fails(shell):
    shell.write({"/d/stale": ""})
    shell.spy("rm mkdir")
    assert shell.run("make_empty_directory /d", "rm *").failed
    assert shell.run("make_empty_directory /d").code == 0
    assert shell.names("/d") == set()
    assert shell.run("make_empty_directory /d", "mkdir *").failed
