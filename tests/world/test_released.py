"""Today's helper understands what a released one has left on a node."""

import shutil

import pytest

from tests.compatibility.samples import releases_with

RUN, OWNER, SUCCESSOR = "0123456789abcdef" * 2, "0" * 16, "1" * 16
ENDED, CUT_OFF = "upgrade-cp-01234567-0123456789ab-1", "upgrade-cp-01234567-ba9876543210-1"


@pytest.mark.parametrize("release", releases_with("node"), ids=lambda release: release.name)
def test_records_of_a_released_helper_are_understood(local_node, release):
    local_node.install()
    shutil.copytree(release / "node", local_node.base, dirs_exist_ok=True)
    local_node.base.chmod(0o700)
    start = local_node.base / "units" / CUT_OFF / "start"  # it may have been recorded since this machine's last boot
    start.write_text(start.read_text().replace("boot-id ", "boot-id earlier-"))

    def answer(*words):
        done = local_node.call(*words)
        assert done.returncode == 0, done
        return done.stdout.decode().removeprefix("upgrade-cp: ").splitlines()

    assert answer("fence", "f" * 32, "9", OWNER) == [f"held {RUN} 1 {OWNER}"]
    assert answer("wait", ENDED, "0", "0") == ["exited 0", "saved"]
    assert answer("wait", CUT_OFF, "0", "0") == ["interrupted", "begun"]
    assert answer("start", RUN, "1", OWNER, ENDED, "print") == ["attached"]
    local_node.save("SHA256SUMS", b"sums\n", folder="01234567-v1.35.4")
    assert answer("fetch", RUN, "1", OWNER, "v1.35.4", "SHA256SUMS") == ["sends 5", "sums"]
    assert answer("fence", RUN, "2", SUCCESSOR) == ["raised"]
    assert answer("release", RUN, "2", SUCCESSOR) == ["released"]
    assert not (local_node.base / "fence").exists()
