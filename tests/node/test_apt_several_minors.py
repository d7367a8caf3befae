"""apt sources that differ only in their minor, as tutorials and Ansible's apt_repository leave them."""

import pytest

from kubectl_upgrade.model.host.packages import Packages
from tests.support import golden
from tests.support.checks import findings_of, with_host
from tests.support.node.machine import KEEP, Machine
from tests.support.node.offers import ask, versions
from tests.support.sample_facts import sample_facts

DIRECTORY = "/etc/apt/sources.list.d"
URL = "file:/repo/core:/stable:/v1.{}/deb/"


def entries(*minors: int) -> str:
    return "".join(f"deb [trusted=yes] {URL.format(minor)} ./\n" for minor in minors)


def stanza(*minors: int) -> str:
    return f"Types: deb\nTrusted: yes\nURIs: {' '.join(map(URL.format, minors))}\nSuites: ./\n"


# The sources before and after an upgrade from v1.34 to v1.35. The repository of v1.33 does not exist.
LAYOUTS = {
    "the target": ({"k.list": entries(35, 34)}, {"k.list": entries(35, 34)}),
    "an earlier and a later one": ({"k.list": entries(33, 34, 36)}, {"k.list": entries(33, 35, 36)}),
    "two files": ({"a.list": entries(33), "b.sources": stanza(34)}, {"a.list": entries(33), "b.sources": stanza(35)}),
    "one stanza": ({"k.sources": stanza(33, 34)}, {"k.sources": stanza(33, 35)}),
}


@pytest.mark.before_release
@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_node_is_upgraded_and_rolled_back(machine: Machine, layout: str) -> None:
    before, after = LAYOUTS[layout]
    machine.must(f"rm {DIRECTORY}/*")
    for name, text in before.items():
        machine.write(f"{DIRECTORY}/{name}", text, 0o644)
    planned = machine.fact("packages")
    assert isinstance(planned, Packages)
    assert findings_of(with_host(sample_facts(), "cp1", packages=planned), "os-supported") == []
    assert "v1.35.4" in versions(ask(machine, "v1.35"))
    for arguments, sources in ((("1.35.4", "v1.35"), after), (("1.34.4", "v1.34", "back"), before)):
        done = machine.act("apt-install-kubeadm", *arguments)
        assert done.code == 0, done.text
        assert {file.name: file.read_text() for file in machine.file(DIRECTORY).iterdir()} == sources
        packages = machine.fact("packages")
        assert isinstance(packages, Packages)
        assert packages.installed["kubeadm"].startswith(arguments[0])
        assert packages.repository == planned.repository == "none", "anything else would be drift"
        machine.must(f"rm -r {KEEP}")


def test_a_pin_that_would_undo_the_upgrade_is_reported(machine: Machine) -> None:
    pin = "/etc/apt/preferences.d/kubernetes"
    text = "Package: {}\nPin: version {}.*\nPin-Priority: 1000\n\n"
    machine.write(pin, text.format("kubeadm", "1.34") + text.format("containerd", "1.7"), 0o644)
    machine.write(f"{DIRECTORY}/kubernetes.list", entries(34, 35), 0o644)
    machine.must(f"apt-mark unhold kubeadm kubelet && cp {pin} {pin}.bak")
    facts = with_host(sample_facts(), "cp1", packages=machine.fact("packages"))
    assert not any(pin in one.message for one in findings_of(facts, "package-holds", "v1.34.9"))
    (finding,) = (one for one in findings_of(facts, "package-holds") if one.level.value == "warn")
    golden.check(finding, pin, "1.35.4-*")
    assert machine.act("apt-install-kubeadm", "1.35.4", "v1.35").code == 0
    assert "Inst kubeadm" in machine.must("apt-get -s upgrade")
    assert "Inst kubeadm" not in machine.must(f"sed -i 's/1.34.[*]/1.35.4-*/' {pin} && apt-get -s upgrade")
