"""SshNodes with a real sshd on loopback."""

import asyncio
import os
import signal
import subprocess
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from hashlib import sha256
from pathlib import Path

import pytest

from kubectl_upgrade.model.errors import AccessError, LockedError, NodeUnreachableError, PlanError, StepError
from kubectl_upgrade.world import Fence, Machine, UnitStatus
from kubectl_upgrade.world.nodes.bundle import Bundle
from kubectl_upgrade.world.nodes.helper_client import SshNodes
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from tests.support import golden
from tests.support.local_node import LocalNode, Sshd, Stub

FENCE = Fence("0123456789abcdef" * 2, 1, "0123456789abcdef")
UNIT = "upgrade-cp-01234567-0123456789ab-1"
NEXT = "upgrade-cp-01234567-0123456789ab-2"


def new_ssh(sshd: Sshd) -> Ssh:
    return Ssh(SshOptions(config=sshd.config, connect_timeout_seconds=3))


@asynccontextmanager
async def connected(sshd: Sshd, local_node: LocalNode | None = None, ssh: Ssh | None = None) -> AsyncIterator[SshNodes]:
    ssh = ssh or new_ssh(sshd)
    nodes = (
        SshNodes(ssh, Bundle.ours()) if local_node is None else SshNodes(ssh, local_node.bundle, str(local_node.base))
    )
    try:
        yield nodes
    finally:
        await nodes.close()


def ssh_clients(ssh: Ssh) -> list[int]:
    # a master's process is named `ssh: SOCKET [mux]`; a client has the path of its configuration
    found = subprocess.run(["pgrep", "-f", f"{ssh.directory}/"], capture_output=True, check=False)
    return [int(pid) for pid in found.stdout.split()]


def let_action_end(local_node: LocalNode) -> None:
    (local_node.base / f"keep-{FENCE.run}" / "go").touch()


async def test_a_probe_returns_every_fact_and_leaves_nothing(sshd: Sshd) -> None:
    async with connected(sshd) as nodes:
        facts = await nodes.probe(sshd.machine, ["host", "run"])
        assert facts["host"].exit_code == 0
        assert "\nos-id " in facts["host"].text
        assert facts["run"].exit_code == 0


async def test_an_action_runs_from_installation_to_release(sshd: Sshd, local_node: LocalNode) -> None:
    async with connected(sshd, local_node) as nodes:
        await nodes.install(sshd.machine)
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        assert (await nodes.wait(sshd.machine, UNIT, 0)).state == "absent"
        await nodes.start(sshd.machine, FENCE, UNIT, "print", ["v1.35.4", "none"])
        await nodes.start(sshd.machine, FENCE, UNIT, "print", ["v1.35.4", "none"])
        assert await nodes.wait(sshd.machine, UNIT, 30) == UnitStatus("exited", 0, "v1.35.4 none\nto stderr\n", 23)
        assert await nodes.wait(sshd.machine, UNIT, 30, 13) == UnitStatus("exited", 0, "to stderr\n", 23)
        await nodes.release(sshd.machine, FENCE)
        assert not local_node.base.exists()
        await nodes.release(sshd.machine, FENCE)
        assert not local_node.base.exists()


async def test_long_output_is_complete(sshd: Sshd, local_node: LocalNode) -> None:
    async with connected(sshd, local_node) as nodes:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        await nodes.start(sshd.machine, FENCE, UNIT, "binary", [])
        whole = b"a\xff\x00\xc3\xa4" + "ä\n".encode() * (131072 // 3) + "ä\n".encode()[: 131072 % 3]
        assert await nodes.wait(sshd.machine, UNIT, 30) == UnitStatus(
            "exited", 0, whole.decode(errors="replace"), len(whole)
        )


async def test_output_of_a_running_action_ends_at_a_line(sshd: Sshd, local_node: LocalNode) -> None:
    async with connected(sshd, local_node) as nodes:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        await nodes.start(sshd.machine, FENCE, UNIT, "halting", [])
        assert await nodes.wait(sshd.machine, UNIT, 1) == UnitStatus("running", None, "ä\n", 3)
        let_action_end(local_node)
        assert await nodes.wait(sshd.machine, UNIT, 30, 3) == UnitStatus("exited", 0, "öü\n", 8)


async def test_an_action_survives_the_end_of_our_ssh(sshd: Sshd, local_node: LocalNode) -> None:
    ssh = new_ssh(sshd)
    async with connected(sshd, local_node, ssh) as nodes:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        await nodes.start(sshd.machine, FENCE, UNIT, "slow", [])
        waiting = asyncio.create_task(nodes.wait(sshd.machine, UNIT, 30))
        await asyncio.sleep(0.5)
        for pid in ssh_clients(ssh):  # the waiting client, and the master that holds the connection
            os.kill(pid, signal.SIGKILL)
        with pytest.raises(NodeUnreachableError):
            await waiting
        assert (await nodes.wait(sshd.machine, UNIT, 0)).state == "running"
        with pytest.raises(StepError, match="is still running"):
            await nodes.start(sshd.machine, FENCE, NEXT, "print", [])
        with pytest.raises(StepError, match="is still running"):
            await nodes.release(sshd.machine, FENCE)
        let_action_end(local_node)
        status = await nodes.wait(sshd.machine, UNIT, 30)
        assert (status.state, status.exit_code, status.output[-5:]) == ("exited", 0, "over\n")


async def test_an_action_survives_closing_the_connection(sshd: Sshd, local_node: LocalNode) -> None:
    ssh = new_ssh(sshd)
    async with connected(sshd, local_node, ssh) as nodes:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        await nodes.start(sshd.machine, FENCE, UNIT, "slow", [])
        waiting = asyncio.create_task(nodes.wait(sshd.machine, UNIT, 30))
        await asyncio.sleep(0.5)
        began = time.monotonic()
        await nodes.close()
        with pytest.raises(NodeUnreachableError):
            await waiting
        assert time.monotonic() - began < 25, "it waited for the call to end"
    assert ssh_clients(ssh) == []
    async with connected(sshd, local_node) as nodes:
        assert (await nodes.wait(sshd.machine, UNIT, 0)).state == "running"
        let_action_end(local_node)
        assert (await nodes.wait(sshd.machine, UNIT, 10)).state == "exited"


async def test_a_node_of_another_run_is_refused_by_name(sshd: Sshd, local_node: LocalNode) -> None:
    other = Fence("f" * 32, 2, "0" * 16)

    async with connected(sshd, local_node) as nodes:
        await nodes.install(sshd.machine)
        with pytest.raises(LockedError, match="fence was removed"):
            await nodes.start(sshd.machine, other, UNIT, "print", [])
        await nodes.raise_fence(sshd.machine, FENCE)
        with pytest.raises(LockedError, match=rf"run {FENCE.run} \(epoch 1\)"):
            await nodes.raise_fence(sshd.machine, other)
        with pytest.raises(LockedError, match=rf"run {FENCE.run} \(epoch 1\)"):
            await nodes.start(sshd.machine, other, UNIT, "print", [])
        await nodes.release(sshd.machine, other)
        await nodes.start(sshd.machine, FENCE, UNIT, "print", [])


async def test_releasing_a_node_that_was_taken_over_is_an_error(sshd: Sshd, local_node: LocalNode) -> None:
    heir = Fence(FENCE.run, FENCE.epoch + 1, "f" * 16)

    async with connected(sshd, local_node) as nodes:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, heir)
        with golden.raises(LockedError) as refused:
            await nodes.release(sshd.machine, FENCE)
        assert f"--take-over {FENCE.run[:8]}" in refused.value.fix
        await nodes.release(sshd.machine, heir)
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        await nodes.release(sshd.machine, heir)
        assert not local_node.base.exists()


async def test_a_client_learns_that_another_has_removed_the_scripts(stub: Stub, tmp_path: Path) -> None:
    """The shell's own message is read."""
    stub('case $* in *-O*) exit ;; esac; for last; do :; done; exec /bin/sh -c "$last"')
    stub("echo 0", "id")
    nodes = SshNodes(Ssh(SshOptions()), Bundle.ours(), str(tmp_path / "removed"))
    cp1 = Machine("cp1", "127.0.0.1")
    for call in (
        nodes.raise_fence(cp1, FENCE),
        nodes.start(cp1, FENCE, UNIT, "print", []),
        nodes.wait(cp1, UNIT, 0),
        nodes.fetch(cp1, FENCE, "v1.35.4", "etcd.db", tmp_path / "etcd.db"),
    ):
        with golden.raises(LockedError):
            await call
    await nodes.close()


async def test_an_action_that_systemd_refuses_is_an_error(sshd: Sshd, local_node: LocalNode) -> None:
    async with connected(sshd, local_node) as nodes:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        (local_node.stubs / "refuse").touch()
        with golden.raises(StepError):
            await nodes.start(sshd.machine, FENCE, UNIT, "print", [])


async def test_a_node_whose_systemd_is_gone_does_not_answer(sshd: Sshd, local_node: LocalNode) -> None:
    """As one that shuts down for its reboot."""
    async with connected(sshd, local_node) as nodes:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        await nodes.start(sshd.machine, FENCE, UNIT, "halting", [])
        await nodes.wait(sshd.machine, UNIT, 1)
        (local_node.stubs / "silent").touch()
        with golden.raises(NodeUnreachableError):
            await nodes.wait(sshd.machine, UNIT, 0)
        (local_node.stubs / "silent").unlink()
        let_action_end(local_node)
        assert (await nodes.wait(sshd.machine, UNIT, 10)).state == "exited"


async def test_a_backup_file_is_streamed(sshd: Sshd, local_node: LocalNode, tmp_path: Path) -> None:
    """The file is larger than a pipe or any buffer, and contains every byte value."""
    content = bytes(range(256)) * 65536 + b"\nupgrade-cp: held\n"
    target = tmp_path / "etcd.db.partial"

    async with connected(sshd, local_node) as nodes:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        with golden.raises(StepError, "v1.35.4"):
            await nodes.fetch(sshd.machine, FENCE, "v1.35.4", "etcd.db", target)
        local_node.save("etcd.db", content)
        for _ in range(2):
            found = await nodes.fetch(sshd.machine, FENCE, "v1.35.4", "etcd.db", target)
            assert found == sha256(content).hexdigest()
        assert target.read_bytes() == content
        assert target.stat().st_mode & 0o777 == 0o600
        with pytest.raises(LockedError, match="taken over"):
            await nodes.fetch(sshd.machine, Fence(FENCE.run, 2, FENCE.owner), "v1.35.4", "etcd.db", target)
        with golden.raises(AccessError):
            await nodes.fetch(sshd.machine, FENCE, "v1.35.4", "shadow", target)
    # the node's own ssh master must not keep the pipe open
    async with connected(sshd, local_node) as nodes, asyncio.timeout(20):
        assert await nodes.fetch(sshd.machine, FENCE, "v1.35.4", "etcd.db", target) == sha256(content).hexdigest()


async def test_a_full_local_disk_ends_the_download(sshd: Sshd, local_node: LocalNode, tmp_path: Path) -> None:
    local_node.save("etcd.db", b"x" * 4_000_000)

    async with connected(sshd, local_node) as nodes:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        with golden.raises(StepError, "/dev/full"):
            await nodes.fetch(sshd.machine, FENCE, "v1.35.4", "etcd.db", Path("/dev/full"))
        with golden.raises(StepError):
            await nodes.fetch(sshd.machine, FENCE, "v1.35.4", "etcd.db", tmp_path / "nowhere" / "x")
        assert (await nodes.wait(sshd.machine, UNIT, 0)).state == "absent"


async def test_a_connection_lost_during_a_download_is_an_error(
    sshd: Sshd, local_node: LocalNode, tmp_path: Path
) -> None:
    target = tmp_path / "etcd.db.partial"

    ssh = new_ssh(sshd)
    async with connected(sshd, local_node, ssh) as nodes:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        local_node.save("etcd.db", b"")
        # sparse, and too large to be sent within this test
        os.truncate(local_node.backups / "01234567-v1.35.4" / "etcd.db", 1 << 36)
        fetching = asyncio.create_task(nodes.fetch(sshd.machine, FENCE, "v1.35.4", "etcd.db", target))
        while not target.exists() or target.stat().st_size < 1_000_000:
            await asyncio.sleep(0.02)
            assert not fetching.done()
        for pid in ssh_clients(ssh):
            os.kill(pid, signal.SIGKILL)
        with pytest.raises(NodeUnreachableError):
            await fetching


@pytest.mark.parametrize("bad", ["", "-x", "a b", "$(touch x)", "a;b", "a\nb", "'", "ä", "a" * 257, "/etc"])
async def test_arguments_are_checked_before_anything_is_sent(local_node: LocalNode, bad: str) -> None:
    ssh = Ssh(SshOptions())
    nodes = SshNodes(ssh, local_node.bundle, str(local_node.base))
    with golden.raises(PlanError):
        await nodes.start(Machine("cp1", "127.0.0.1"), FENCE, UNIT, "print", ["fine", bad])
    await nodes.close()


@pytest.mark.parametrize("how", ["content", "mode", "owner", "extra", "link"])
async def test_an_altered_bundle_is_refused(sshd: Sshd, local_node: LocalNode, how: str) -> None:
    local_node.install()
    action = local_node.helper.parent / "actions" / "print.sh"
    if how == "content":
        action.write_text("echo evil\n")
    elif how == "mode":
        action.chmod(0o722)
    elif how == "owner":
        os.chown(action, 65534, 65534)
    elif how == "extra":
        (action.parent / "evil.sh").write_text("echo evil\n")
    else:
        action.rename(local_node.base / "elsewhere")
        action.symlink_to(local_node.base / "elsewhere")

    async with connected(sshd, local_node) as nodes:
        with golden.raises(AccessError):
            await nodes.install(sshd.machine)


async def test_a_folder_that_others_can_write_to_is_refused(sshd: Sshd, local_node: LocalNode) -> None:
    local_node.base.mkdir(mode=0o777)
    local_node.base.chmod(0o777)

    async with connected(sshd, local_node) as nodes:
        with golden.raises(AccessError, "0700") as caught:
            await nodes.install(sshd.machine)
    assert f"chmod 0700 {local_node.base}" in caught.value.fix


def test_a_truncated_upload_runs_nothing(local_node: LocalNode) -> None:
    program = local_node.bundle.installation(str(local_node.base))
    for length in (len(program) // 2, len(program) - 2):
        subprocess.run(["dash"], input=program[:length], capture_output=True, check=False)
        assert not local_node.base.exists()


async def test_a_bundle_installed_by_an_administrator_is_used_and_kept(sshd: Sshd, local_node: LocalNode) -> None:
    """Facts come through the installed helper, and it stays when the run ends."""
    lasting, asked = Bundle.lasting(), ["host", "images registry.example.com:9/etcd:3.6.6-0"]
    subprocess.run(
        ["dash"], input=lasting.installation(str(local_node.base), persistent=True), check=True, capture_output=True
    )

    ssh = Ssh(SshOptions(config=sshd.config))
    nodes = SshNodes(ssh, lasting, str(local_node.base), installed=True)
    await nodes.install(sshd.machine)
    found = await nodes.probe(sshd.machine, asked)
    piped = await SshNodes(ssh, lasting, str(local_node.base)).probe(sshd.machine, asked)
    assert found["host"] == piped["host"]
    assert " registry.example.com:9/etcd:3.6.6-0 " in found["images"].text
    await nodes.raise_fence(sshd.machine, FENCE)
    await nodes.release(sshd.machine, FENCE)
    await nodes.install(sshd.machine)
    elsewhere = SshNodes(ssh, lasting, f"{local_node.base}-x", installed=True)
    for question in (elsewhere.install(sshd.machine), elsewhere.probe(sshd.machine, asked)):
        with pytest.raises(AccessError) as caught:
            await question
        assert "kubectl upgrade-cp bundle" in caught.value.fix
    await nodes.close()
