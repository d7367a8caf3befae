"""The state folder keeps what was written, and damaged data is never misread."""

import errno
import fcntl
import os
import resource
import signal
import stat
import subprocess
import sys
from itertools import product
from pathlib import Path
from typing import Any

import pytest

from kubectl_upgrade.model.errors import LockedError, PlanError, StepError, UsageError
from kubectl_upgrade.world.state.directory import DirectoryState, default_root
from kubectl_upgrade.world.state.journal import JournalFile, read_entries
from tests.support import golden

UID = "3f2b7c1e-0000-4000-8000-0123456789ab"
ENTRIES: list[dict[str, Any]] = [
    {"intent": "v1.35.4/all/cp1", "n": 1},
    {"done": "ä\n\r\u2028"},
    {"x": [None, True, 1.5]},
]


def written(path: Path) -> bytes:
    lines = JournalFile(path)
    for entry in ENTRIES:
        lines.append(entry)
    lines.close()
    return path.read_bytes()


def read(path: Path) -> list[Any]:
    lines = JournalFile(path)
    lines.close()
    return list(lines.entries)


async def test_a_run_is_started_resumed_and_finished(tmp_path: Path) -> None:
    state = DirectoryState(tmp_path / "state")
    assert await state.resume(UID) is None
    journal = await state.begin(UID, "sha256:abc")
    for entry in ENTRIES:
        await journal.append(entry)
    await journal.close()
    again = await state.resume(UID)
    assert again is not None
    assert (again.run, again.nonce, again.digest) == (journal.run, journal.nonce, "sha256:abc")
    assert list(await again.entries()) == ENTRIES
    await again.append({"last": True})
    assert len(await again.entries()) == 4
    await again.finish()
    await again.close()
    assert await state.resume(UID) is None
    assert read(again.folder / "journal.jsonl") == [*ENTRIES, {"last": True}]


async def test_the_last_run_is_the_newest_completed_one(tmp_path: Path) -> None:
    state = DirectoryState(tmp_path / "state")
    assert await state.last_run(UID) == ()
    for number, ending in enumerate(("done", "done", "aborted")):
        journal = await state.begin(UID, "sha256:abc")
        await journal.append({"event": "run-ending", "subject": ending, "number": number})
        await journal.close()
        os.utime(journal.folder / "journal.jsonl", (number, number))
    assert [entry["number"] for entry in await state.last_run(UID)] == [1]
    (tmp_path / "state").chmod(0o777)
    assert await state.last_run(UID) == ()


async def test_the_newest_unfinished_run_is_resumed(tmp_path: Path) -> None:
    state = DirectoryState(tmp_path)
    journals = []
    for _ in range(3):
        journals.append(await state.begin(UID, "d"))
        await journals[-1].close()
    assert len({journal.run for journal in journals} | {journal.nonce for journal in journals}) == 6
    assert all(len(journal.run) == 32 for journal in journals)
    again = await state.resume(UID)
    assert again is not None
    assert again.run == journals[-1].run


async def test_other_users_cannot_read_it(tmp_path: Path) -> None:
    os.umask(0)
    try:
        journal = await DirectoryState(tmp_path / "state").begin(UID, "d")
        await journal.append({})
    finally:
        os.umask(0o022)
    for path in (tmp_path / "state", *(tmp_path / "state").rglob("*")):
        assert stat.S_IMODE(path.stat().st_mode) == (0o700 if path.is_dir() else 0o600), path


@pytest.mark.parametrize("how", [pytest.param("owner", marks=pytest.mark.root), "mode"])
async def test_a_state_folder_that_others_can_write_to_is_refused(tmp_path: Path, how: str) -> None:
    """In a shared folder somebody else may have created it first, with a run that marks steps as done."""
    root = tmp_path / "state"
    journal = await DirectoryState(root).begin(UID, "d")
    await journal.close()
    if how == "owner":
        os.chown(root, 65534, 65534)
    else:
        root.chmod(0o770)
    state = DirectoryState(root)
    for question in (state.resume(UID), state.begin(UID, "d"), state.unfinished()):
        with golden.raises(UsageError):
            await question


async def test_a_second_process_gets_the_first_ones_process_id(tmp_path: Path) -> None:
    state = DirectoryState(tmp_path)
    journal = await state.begin(UID, "d")
    program = f"""
import asyncio
from pathlib import Path
from kubectl_upgrade.model.errors import LockedError
from kubectl_upgrade.world.state.directory import DirectoryState
for verb in (lambda s: s.begin("{UID}", "d"), lambda s: s.resume("{UID}")):
    try:
        asyncio.run(verb(DirectoryState(Path("{tmp_path}"))))
    except LockedError as error:
        print(error.message)
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert done.stdout.count(f"process {os.getpid()} on this machine") == 2, done
    await journal.close()
    assert await state.resume(UID) is not None


async def test_a_killed_process_holds_no_lock(tmp_path: Path) -> None:
    program = f"""
import asyncio, os, signal
from pathlib import Path
from kubectl_upgrade.world.state.directory import DirectoryState
journal = asyncio.run(DirectoryState(Path("{tmp_path}")).begin("{UID}", "d"))
asyncio.run(journal.append({{"intent": "x"}}))
os.kill(os.getpid(), signal.SIGKILL)
"""
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == -signal.SIGKILL
    journal = await DirectoryState(tmp_path).resume(UID)
    assert list(await journal.entries()) == [{"intent": "x"}]


@pytest.mark.parametrize("uid", ["", "..", "../../etc", UID.upper(), UID + "x", UID.replace("-", "")])
async def test_invalid_uids_are_refused(tmp_path: Path, uid: str) -> None:
    with golden.raises(PlanError):
        await DirectoryState(tmp_path).begin(uid, "d")
    assert list(tmp_path.iterdir()) == []


async def test_a_damaged_pointer_is_an_error(tmp_path: Path) -> None:
    await (await DirectoryState(tmp_path).begin(UID, "d")).close()
    (tmp_path / UID / "unfinished").write_text("../x")
    with golden.raises(StepError):
        await DirectoryState(tmp_path).resume(UID)


def test_the_state_folder_follows_xdg(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    for value, root in (("/x", "/x"), ("", f"{tmp_path}/.local/state"), ("relative", f"{tmp_path}/.local/state")):
        monkeypatch.setenv("XDG_STATE_HOME", value)
        assert default_root() == Path(root) / "upgrade-cp"


def test_a_journal_truncated_at_any_byte_keeps_its_whole_lines(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    whole = written(path)
    for length in range(len(whole) + 1):
        path.write_bytes(whole[:length])
        complete = whole[:length].count(b"\n")
        assert read(path) == ENTRIES[:complete]
        lines = JournalFile(path)
        lines.append({"after": length})
        lines.close()
        assert read(path) == [*ENTRIES[:complete], {"after": length}]


@pytest.mark.slow
def test_no_flipped_bit_is_read_as_something_else(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    whole = written(path)
    last = len(whole) - 1
    for position in range(len(whole) * 8):
        damaged = bytearray(whole)
        damaged[position // 8] ^= 1 << position % 8
        path.write_bytes(damaged)
        found = read(path)
        assert found == ENTRIES[: len(found)]
        assert len(found) < len(ENTRIES)
        aside = sorted(tmp_path.glob("*.damaged-*"))
        if position // 8 == last:  # without its newline the last line is incomplete
            assert aside == []
        else:
            assert path.read_bytes() + aside[0].read_bytes() == damaged
            aside[0].unlink()


def test_an_undamaged_file_is_read_completely(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    lines = JournalFile(path)
    lines.append({"message": "kubeadm-apply on cp1 exited 1"})
    lines.close()
    again = JournalFile(path)
    again.close()
    assert again.set_aside is None
    assert list(again.entries) == [{"message": "kubeadm-apply on cp1 exited 1"}]
    assert list(read_entries(path)) == list(again.entries)
    assert list(read_entries(tmp_path / "none")) == []


def test_damaged_lines_are_kept_as_private_as_the_file(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    written(path)
    path.write_bytes(b"x" + path.read_bytes())
    lines = JournalFile(path)
    lines.close()
    assert lines.set_aside is not None
    assert stat.S_IMODE(lines.set_aside.stat().st_mode) == 0o600


async def test_damaged_lines_are_reported_and_kept(tmp_path: Path) -> None:
    state = DirectoryState(tmp_path)
    journal = await state.begin(UID, "d")
    for entry in ENTRIES:
        await journal.append(entry)
    await journal.close()
    assert journal.damaged == ""
    path = journal.folder / "journal.jsonl"
    whole = path.read_bytes()
    for number in (1, 2):
        path.write_bytes(whole.replace(b"\\u00e4", b"\\u00e5"))
        again = await state.resume(UID)
        assert again is not None
        assert list(await again.entries()) == ENTRIES[:1]
        assert again.damaged == f"{path}.damaged-{number}"
        await again.append({"goes": "on"})
        await again.close()


async def test_a_run_from_elsewhere_is_adopted_with_a_new_nonce(tmp_path: Path) -> None:
    elsewhere, here = DirectoryState(tmp_path / "a"), DirectoryState(tmp_path / "b")
    begun = await elsewhere.begin(UID, "d")
    adopted = await here.adopt(UID, begun.run, "d")
    assert (adopted.run, adopted.digest) == (begun.run, "d")
    assert adopted.nonce != begun.nonce
    await adopted.append({"n": 1})
    assert await adopted.keep("cp1.txt", "what was seen") == str(adopted.folder / "cp1.txt")
    await adopted.close()
    (known,) = await here.unfinished()
    assert (known.cluster_uid, known.run, list(known.entries)) == (UID, begun.run, [{"n": 1}])
    assert known.nonce == adopted.nonce
    assert (await here.unfinished(UID), await here.unfinished(UID[:-4] + "ffff")) == ([known], [])
    about = adopted.folder / "run.json"
    whole = about.read_text()
    about.write_text(whole[:-9])
    assert [(one.run, one.nonce) for one in await here.unfinished()] == [(begun.run, "")]
    about.write_text(whole)
    again = await here.adopt(UID, begun.run, "d")
    assert list(await again.entries()) == [{"n": 1}]
    assert again.nonce != adopted.nonce
    await again.finish()
    assert await here.unfinished() == []
    assert [path.read_text() for path in tmp_path.rglob("cp1.txt")] == ["what was seen"]


async def test_a_bug_report_in_the_folder_hides_no_runs(tmp_path: Path) -> None:
    state = DirectoryState(tmp_path)

    begun = await state.begin(UID, "d")
    (tmp_path / "bug-20261217T190551-zsvt3a4n.txt").write_text("Traceback ...")
    assert [one.run for one in await state.unfinished()] == [begun.run]
    await begun.close()


async def test_a_damaged_run_file_says_how_to_go_on(tmp_path: Path) -> None:
    state = DirectoryState(tmp_path)
    journal = await state.begin(UID, "d")
    await journal.close()
    (journal.folder / "run.json").write_text('{"run": ')
    with pytest.raises(StepError, match="is damaged") as caught:
        await state.resume(UID)
    assert f"--take-over {journal.run[:8]}" in caught.value.fix
    await _adopt(state, journal.run)


async def _adopt(state: DirectoryState, wanted: str) -> None:
    journal = await state.adopt(UID, wanted, "d")
    await journal.close()


def test_reordered_or_repeated_lines_are_damage(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    lines = written(path).splitlines(keepends=True)
    for picked in product(lines, repeat=3):
        path.write_bytes(b"".join(picked))
        found = read(path)
        good = next((n for n, line in enumerate(picked) if line != lines[n]), len(lines))
        assert found == ENTRIES[:good]


async def test_a_full_disk_is_an_error(tmp_path: Path) -> None:
    journal = await DirectoryState(tmp_path).begin(UID, "d")
    await journal.append({"first": 1})
    before = (journal.folder / "journal.jsonl").read_bytes()
    old = resource.getrlimit(resource.RLIMIT_FSIZE)
    ignored = signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    try:  # a part of the line still fits
        resource.setrlimit(resource.RLIMIT_FSIZE, (len(before) + 20, old[1]))
        with pytest.raises(StepError, match="nothing new was started") as caught:
            await journal.append({"second": "x" * 100})
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, old)
        signal.signal(signal.SIGXFSZ, ignored)
    assert os.strerror(errno.EFBIG) in caught.value.message
    assert (journal.folder / "journal.jsonl").read_bytes() == before
    await journal.append({"second": 2})
    assert list(await journal.entries()) == [{"first": 1}, {"second": 2}]


async def test_a_folder_that_cannot_be_created_is_an_error(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with golden.raises(StepError):
        await DirectoryState(tmp_path / "file").begin(UID, "d")


async def test_a_failed_start_releases_the_lock(tmp_path: Path) -> None:
    await (await DirectoryState(tmp_path).begin(UID, "d")).close()
    (tmp_path / UID / "unfinished.new").mkdir()
    with pytest.raises(StepError, match="nothing was done"):
        await DirectoryState(tmp_path).begin(UID, "d")
    with (tmp_path / UID / "lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)


async def test_a_locked_folder_differs_from_other_errors(tmp_path: Path) -> None:
    journal = await DirectoryState(tmp_path).begin(UID, "d")
    with pytest.raises(LockedError, match=f"process {os.getpid()}"):
        await DirectoryState(tmp_path).resume(UID)
    await journal.close()
    await journal.close()
