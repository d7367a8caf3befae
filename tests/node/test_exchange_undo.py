"""Undoing an exchange, in temporary directories."""

import subprocess
from pathlib import Path

import pytest

from tests.support.node.machine import NODE

LIBRARY = NODE / "lib/action/exchange-undo.sh"
# the exchange has replaced api.yaml and etcd.yaml and added new.yaml; kubelet.yaml was not reached
EXCHANGED = """
set -e
echo old >.upgrade-cp-old-api.yaml; echo new >api.yaml
echo old >.upgrade-cp-old-etcd.yaml; echo new >etcd.yaml
echo new >new.yaml
echo old >kubelet.yaml; ln kubelet.yaml .upgrade-cp-old-kubelet.yaml; echo new >.upgrade-cp-new-kubelet.yaml
mkdir exchange
for line in 'replaced api' 'stays etcd' 'added new' 'replaced kubelet'; do
    echo "${line% *} $PWD/${line#* }.yaml" >>exchange/files
done
"""


@pytest.mark.parametrize(("words", "etcd"), [("", "new"), ("stays", "old")])
def test_files_take_their_old_places(tmp_path: Path, words: str, etcd: str) -> None:
    undo = f'. "$0"; undo_exchange "$PWD/exchange" {words}'
    # cut off at any moment, it is repeated
    subprocess.run(["sh", "-c", f"{EXCHANGED}\n{undo}\n{undo}", LIBRARY], cwd=tmp_path, check=True)
    found = {path.name: path.read_text().strip() for path in tmp_path.glob("*.yaml") if path.name[0] != "."}
    assert found == {"api.yaml": "old", "etcd.yaml": etcd, "kubelet.yaml": "old"}
