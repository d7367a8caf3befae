"""The bundle of scripts that is copied to nodes: its name is its hash, and it is installed whole or not at all."""

import re
import subprocess
from base64 import b64decode
from collections import Counter
from pathlib import Path

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.world.nodes.bundle import Bundle, for_pipe, probe
from tests.support import golden


def test_the_hash_is_the_one_that_a_node_computes(tmp_path: Path) -> None:
    bundle = Bundle.ours()
    for path, content in bundle.files.items():
        (tmp_path / path).parent.mkdir(exist_ok=True)
        (tmp_path / path).write_bytes(content)
    command = "find . -type f | LC_ALL=C sort | xargs sha256sum | sha256sum"
    done = subprocess.run(["sh", "-c", command], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout.split()[0] == bundle.sha256
    assert bundle.name == f"bundle-{bundle.sha256[:16]}"


def test_every_byte_changes_the_hash() -> None:
    files = {"helper.sh": b"a", "actions/b.sh": b"c"}
    others = [
        {"helper.sh": b"a", "actions/b.sh": b"d"},
        {"helper.sh": b"a", "actions/c.sh": b"c"},
        {"helper.sh": b"ac", "actions/b.sh": b""},
        {"helper.sh": b"a"},
    ]
    assert len({Bundle(made).sha256 for made in (files, *others)}) == 5
    assert Bundle(dict(reversed(files.items()))).sha256 == Bundle(files).sha256


def test_our_bundle_holds_the_helper_and_every_action() -> None:
    files = Bundle.ours().files
    assert {"helper.sh", "actions/kubeadm-apply.sh", "actions/kubeadm-node.sh", "actions/restart-kubelet.sh"} <= set(
        files
    )
    assert not [path for path in files if path.startswith("facts/")]


@pytest.mark.slow
@pytest.mark.parametrize("shell", [["dash"], ["bash", "--posix"]], ids=["dash", "bash"])
def test_a_truncated_probe_runs_nothing(shell: list[str]) -> None:
    program = for_pipe(probe(["host"]))
    whole = subprocess.run(shell, input=program, capture_output=True, check=True)
    assert whole.stdout.count(b"\nupgrade-cp: host ") == 1
    cut = subprocess.run(shell, input=program[:-2], capture_output=True, check=False)
    assert cut.stdout == b""


def test_a_fact_gets_its_arguments() -> None:
    program = probe(["images registry.invalid/etcd", "host"])
    done = subprocess.run(["dash"], input=program, capture_output=True, check=True)
    answers = dict(line.split()[1:] for line in done.stdout.decode().splitlines() if line.startswith("upgrade-cp: "))
    assert set(answers) == {"images", "host"}
    assert b64decode(answers["images"]) == b"not an image with a tag: registry.invalid/etcd\n\n1"


@pytest.mark.parametrize("argument", ["", "a;reboot", "$(reboot)", "a\nreboot", "'a", "-a", "a*"])
def test_arguments_of_facts_are_plain_words(argument: str) -> None:
    with golden.raises(ValueError):
        probe([f"images registry.invalid/etcd:1 {argument}"])


@pytest.mark.parametrize("action", ["try-control-plane", "forecast-drains"])
def test_functions_of_the_trial_have_names_of_their_own(action: str) -> None:
    """Its action reads most of lib/: of two functions with one name, the second would run in the place of the first."""
    script = node.inline_libraries("include action\n" + node.bundle()[f"actions/{action}.sh"].decode())
    names = Counter(re.findall(r"^(\w+)\(\)", script, re.MULTILINE))
    assert len(names) > 100
    assert [name for name, count in names.items() if count > 1] == []
