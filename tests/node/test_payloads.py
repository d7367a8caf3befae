"""Shell payloads in names and contents of a node's files are never executed by facts."""

from kubectl_upgrade import node
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.facts import ManifestFiles
from kubectl_upgrade.world import FactOutput
from tests.hostile.node_files import ASKED, named, valued
from tests.hostile.payloads import payloads
from tests.support.node.machine import Machine

CANARY = "/canary"


def _ask_all(machine: Machine, when: object) -> None:
    """Run every fact. Its parser has to accept the output."""
    for name in ASKED:
        done = machine.run(f"exec sh /facts/{name}")
        FACTS[name].parse(FactOutput(done.code, done.text))
        assert not machine.file(CANARY).exists(), (name, when)


def _bring_facts(machine: Machine) -> None:
    for name in ASKED:
        machine.write(f"/facts/{name}", node.fact(name))


def test_payloads_as_file_names_are_never_executed(bare: Machine) -> None:
    _bring_facts(bare)
    for path, text in named(payloads(CANARY)):
        bare.write(path, text)
    _ask_all(bare, "names")


def test_payloads_as_values_in_files_are_never_executed(bare: Machine) -> None:
    _bring_facts(bare)
    texts = [text for text in payloads(CANARY) if "\0" not in text and len(text) < 300]
    for files in valued(texts[::5]):
        for path, text in files.items():
            bare.write(path, text)
        _ask_all(bare, files)


def test_a_file_name_cannot_hide_a_changed_patch(bare: Machine) -> None:
    """The second line of such a name was once read as an option of sha256sum, which then printed no checksums."""
    bare.write("/etc/kubernetes/patches/x\n--tag=x", "")
    found = []
    for text in ("spec: {}\n", "spec: {hostNetwork: false}\n"):
        bare.write("/etc/kubernetes/patches/etcd.yaml", text)
        manifests = bare.fact("manifests")
        assert isinstance(manifests, ManifestFiles)
        found.append(manifests.hashes["patches"])
    assert len({*found}) == 2
