"""Uploads through a real sshd to the real helper."""

import os
from dataclasses import replace
from hashlib import sha256

import pytest

from kubectl_upgrade.model.errors import AccessError, LockedError, StepError
from kubectl_upgrade.model.host.download_index import DownloadedFile
from kubectl_upgrade.world import Fence
from kubectl_upgrade.world.nodes.helper_client import SshNodes
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions

FENCE = Fence("0123456789abcdef" * 2, 1, "0123456789abcdef")


async def test_a_node_keeps_only_a_listed_and_unchanged_file_from_the_holder_of_its_fence(sshd, local_node, tmp_path):
    content, source, keep = os.urandom(3 << 20), tmp_path / "source", local_node.base / f"keep-{FENCE.run}"
    listed = DownloadedFile(path="deb/v1.35/kubelet.deb", size=len(content), sha256=sha256(content).hexdigest())
    nodes = SshNodes(Ssh(SshOptions(config=sshd.config)), local_node.bundle, str(local_node.base))

    async def upload(data=content, file=listed, fence=FENCE):
        source.write_bytes(data)
        await nodes.upload(sshd.machine, fence, file, source)

    try:
        await nodes.install(sshd.machine)
        await nodes.raise_fence(sshd.machine, FENCE)
        keep.mkdir()
        (keep / "upload-list").write_text(f"{listed.sha256} {listed.size} {listed.path} always\n")
        with pytest.raises(StepError, match="checksum"):
            await upload(bytes([content[0] ^ 1]) + content[1:])
        with pytest.raises(StepError, match="truncated"):
            await upload(content[:-1])
        with pytest.raises(LockedError):
            await upload(fence=replace(FENCE, epoch=2))
        with pytest.raises(AccessError, match="not listed"):
            await upload(file=replace(listed, path="deb/../../fence"))
        assert not (keep / "uploads" / listed.path).exists()

        await upload()
        assert (keep / "uploads" / listed.path).read_bytes() == content

        (local_node.base / f"{local_node.bundle.name}.ours").unlink()
        with pytest.raises(AccessError, match="installed bundle"):
            await upload()
    finally:
        await nodes.close()
