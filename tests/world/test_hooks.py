"""Hooks as real processes: which files may run, how they end, what is left of their output."""

import asyncio
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from kubectl_upgrade.model.errors import PlanError, UsageError
from kubectl_upgrade.world import HookCall
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from kubectl_upgrade.world.hooks.directory import HooksDirectory
from tests.lab.until import until
from tests.support import golden

NAME = "before-drain"
KEY = "-----BEGIN PRIVATE KEY-----\n{}\n-----END PRIVATE KEY-----\n"


def hook(folder: Path, text: str) -> str:
    """Write a hook and return its hash."""
    path = folder / NAME
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    found = HooksDirectory(folder).find(NAME)
    assert found is not None
    return found.sha256


async def run(folder: Path, text: str, limit: int = 30, options: KubernetesOptions | None = None, **variables: str):
    """Run a hook with this text; return its exit code and its output."""
    said: list[str] = []
    call = HookCall(name=NAME, file=hook(folder, text), node="w1", environment=variables, limit_seconds=limit)
    return await HooksDirectory(folder, options).run(call, said.append), "".join(said)


def alive(pid: str) -> bool:
    """Does the process run? A zombie does not."""
    status = Path(f"/proc/{int(pid)}/stat")
    try:
        return status.read_text().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError, ProcessLookupError:
        return False


def wait_until_gone(pid: str) -> None:
    until(f"the end of {pid}", 60, lambda: "it still runs" if alive(pid) else "")


def wait_for_text(path: Path) -> None:
    until(path.name, 60, lambda: "" if path.read_text() else "it is empty")


def test_only_a_file_of_ones_own_may_be_a_hook(tmp_path: Path) -> None:
    folder, path = HooksDirectory(tmp_path), tmp_path / NAME
    assert folder.find(NAME) is None
    hook(tmp_path, "exit 0")

    def refusal() -> str:
        with pytest.raises(UsageError) as refused:
            folder.find(NAME)
        assert refused.value.fix
        return refused.value.message

    path.chmod(0o775)
    assert "writable by others" in refusal()
    path.chmod(0o644)
    assert "is not executable" in refusal()
    path.chmod(0o755)
    tmp_path.chmod(0o777)
    golden.check(refusal(), tmp_path)
    tmp_path.chmod(0o755)
    path.rename(tmp_path / "other")
    path.symlink_to("other")
    golden.check(refusal())
    path.unlink()
    path.mkdir()
    golden.check(refusal())
    path.rmdir()
    os.mkfifo(path)
    golden.check(refusal())


async def test_only_the_very_file_of_the_plan_runs(tmp_path: Path) -> None:
    planned = hook(tmp_path, "exit 0")
    folder = HooksDirectory(tmp_path)
    await folder.require(NAME, planned)
    hook(tmp_path, f"touch {tmp_path}/ran")
    call = HookCall(name=NAME, file=planned, node="w1", environment={}, limit_seconds=5)
    for refused in (folder.require(NAME, planned), folder.run(call, print)):
        with pytest.raises(PlanError, match="has different content"):
            await refused
    (tmp_path / NAME).unlink()
    with golden.raises(PlanError):
        await folder.require(NAME, planned)
    assert list(tmp_path.iterdir()) == []


async def test_a_chosen_folder_must_have_a_hook(tmp_path: Path) -> None:
    names = [NAME, "after-uncordon"]
    for folder in (tmp_path, tmp_path / "none"):
        assert await HooksDirectory(folder).found(names) == {}
        with pytest.raises(UsageError, match="contains no hooks"):
            await HooksDirectory(folder, chosen=True).found(names)
    file = hook(tmp_path, "exit 0")
    assert await HooksDirectory(tmp_path, chosen=True).found(names) == {NAME: file}


async def test_a_hook_gets_the_operators_environment_and_no_input(tmp_path: Path) -> None:
    text = 'cat; echo "$UPGRADE_CP_NODE $HOME"; echo wrong >&2; exit 3'
    assert await run(tmp_path, text, UPGRADE_CP_NODE="w1") == (3, f"w1 {os.environ['HOME']}\nwrong\n")


async def test_kubectl_in_a_hook_meets_the_same_cluster(tmp_path: Path) -> None:
    config = tmp_path / "config"
    entries = "".join(
        f"- {{name: {name}, KIND: {{server: 'https://192.0.2.1', cluster: {name}}}}}\n" for name in ("one", "two")
    )
    kinds = (f"{kind}s:\n{entries.replace('KIND', kind)}" for kind in ("cluster", "context"))
    config.write_text(f"apiVersion: v1\nkind: Config\ncurrent-context: one\n{''.join(kinds)}")
    # the files are read as kubectl merges them: the first one that names a context wins
    text = 'for file in $(echo "$KUBECONFIG" | tr : " "); do echo "$file"; tr -d "\\" " <"$file"; echo; done'
    options = KubernetesOptions(kubeconfig=str(config), context="two")
    _, said = await run(tmp_path, text, options=options)
    first, content, second, *_ = said.splitlines()
    assert (content, second) == ("{apiVersion:v1,kind:Config,current-context:two}", str(config))
    assert not Path(first).exists()
    # a hook's output is redacted, and without their spaces these URLs look like credentials
    seen = tmp_path / "seen"
    options = KubernetesOptions(kubeconfig=str(config), server="https://192.0.2.9")
    await run(tmp_path, f'{text} >"{seen}"', options=options)
    assert "clusters:[{name:upgrade-cp,cluster:{server:https://192.0.2.9" in seen.read_text()


@pytest.mark.slow
async def test_a_hook_that_hangs_is_ended_with_all_that_it_started(tmp_path: Path) -> None:
    text = f"trap 'echo told to end; exit 0' TERM; sleep 300 & echo $! >{tmp_path}/child; echo begun; wait"
    assert await run(tmp_path, text, limit=1) == (None, "begun\ntold to end\n")
    wait_until_gone((tmp_path / "child").read_text())


async def test_a_command_with_its_own_process_group_does_not_outlive_its_hook(tmp_path: Path) -> None:
    child = tmp_path / "child"
    text = f"timeout 300 sh -c 'echo $$ >{child}; exec sleep 300' & until [ -s {child} ]; do sleep 0.1; done"
    assert await run(tmp_path, text) == (0, "")
    wait_until_gone(child.read_text())


@pytest.mark.slow
async def test_a_hook_that_will_not_end_is_killed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kubectl_upgrade.world.hooks.process._SECONDS_TO_END", 0.5)
    text = f"trap '' TERM; echo $$ >{tmp_path}/pid; while :; do sleep 0.1; done"
    assert await run(tmp_path, text, limit=1) == (None, "")
    wait_until_gone((tmp_path / "pid").read_text())


async def test_what_a_hook_leaves_behind_neither_delays_nor_outlives_it(tmp_path: Path) -> None:
    began = time.monotonic()
    assert await run(tmp_path, f"sleep 300 & echo $! >{tmp_path}/child; echo done") == (0, "done\n")
    assert time.monotonic() - began < 25
    wait_until_gone((tmp_path / "child").read_text())


async def test_output_is_bounded_and_keeps_its_end(tmp_path: Path) -> None:
    exit_code, said = await run(tmp_path, "head -c 5000000 /dev/zero | tr '\\0' x | fold -w 99; echo the end; exit 1")
    assert exit_code == 1
    assert len(said) < 1_200_000
    assert "output truncated" in said
    assert said.endswith("the end\n")


@pytest.mark.slow
async def test_no_secret_of_a_hook_is_told(tmp_path: Path) -> None:
    secret = "c2VjcmV0" * 8
    (tmp_path / "key").write_text(KEY.format(f"{secret}\n{secret}"))
    # the key comes in two pieces
    text = (
        f"head -n 2 {tmp_path}/key; sleep 0.3; tail -n +3 {tmp_path}/key; echo https://ann:sesame@lb/ --token {secret}"
    )
    _, said = await run(tmp_path, text)
    assert "secret" not in said
    assert secret not in said
    assert "sesame" not in said
    assert "https://***@lb/ --token ***" in said
    # a key whose beginning is left out
    (tmp_path / "key").write_text(KEY.format("\n".join([secret] * 1000)))
    _, said = await run(tmp_path, f"head -c 2000000 /dev/zero | tr '\\0' x | fold -w 99; cat {tmp_path}/key; echo over")
    assert secret not in said
    assert said.endswith("over\n")


@pytest.mark.slow
def test_a_hook_ends_with_its_client(tmp_path: Path) -> None:
    child = f"echo $$ >{tmp_path}/child; echo $0 >{tmp_path}/pid; exec sleep 300"
    file = hook(tmp_path, f"timeout 300 sh -c '{child}' $$ & wait")
    client = f"""
import asyncio
from pathlib import Path
from kubectl_upgrade.world import HookCall
from kubectl_upgrade.world.hooks.directory import HooksDirectory
call = HookCall(name={NAME!r}, file={file!r}, node="w1", environment={{}}, limit_seconds=300)
asyncio.run(HooksDirectory(Path({str(tmp_path)!r})).run(call, print))
"""
    with subprocess.Popen([sys.executable, "-c", client]) as process:
        wait_for_text(tmp_path / "pid")
        process.kill()
    for name in ("pid", "child"):
        wait_until_gone((tmp_path / name).read_text())


@pytest.mark.slow
async def test_a_detached_client_ends_its_hook(tmp_path: Path) -> None:
    running = asyncio.create_task(run(tmp_path, f"echo $$ >{tmp_path}/pid; exec sleep 300"))
    await asyncio.to_thread(wait_for_text, tmp_path / "pid")
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    wait_until_gone((tmp_path / "pid").read_text())
