"""Finding the .repo file that serves Kubernetes, switching it to another minor, and package excludes."""

import pytest

from tests.support import golden
from tests.support.node.machine import KEEP, Machine

SWITCH = (
    f"export UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; "
    ". $lib/action.sh; include dnf repository-switch; after_switch() { :; }; "
    'switch_repository "$LINE"; printf "source is %s\\n" "$source_file"'
)
FOLDER = "/etc/yum.repos.d"
OFFICIAL = """\
[kubernetes]
name=Kubernetes v1.34
baseurl=https://pkgs.k8s.io/core:/stable:/v1.34/rpm/
enabled=1
gpgcheck=1
gpgkey=https://pkgs.k8s.io/core:/stable:/v1.34/rpm/repodata/repomd.xml.key
exclude=kubelet kubeadm kubectl cri-tools kubernetes-cni
"""
MIRROR = """\
# [kubernetes] was https://pkgs.k8s.io/core:/stable:/v1.34/rpm/
[base]
name = Base
baseurl = https://mirror.example.com/v9/
[k8s]
name = Kubernetes
baseurl = https://one.example.com/core:/stable:/v1.34/rpm/
          https://two.example.com/core:/stable:/v1.34/rpm/
gpgkey = https://pkgs.k8s.io/core:/stable:/v1.34/rpm/repodata/repomd.xml.key
"""
CRI_O = """\
[cri-o]
baseurl=https://download.opensuse.org/repositories/isv:/cri-o:/stable:/v1.33/rpm/
"""
DISABLED = OFFICIAL.replace("kubernetes]", "old]").replace("v1.34", "v1.30").replace("enabled=1", "enabled = 0")


def write(machine: Machine, files: dict[str, str]) -> None:
    machine.must(f"rm -rf {FOLDER} /etc/dnf; mkdir -p {FOLDER} /etc/dnf")
    for name, text in files.items():
        machine.file(f"{FOLDER}/{name}.repo").write_text(text)


def switch(machine: Machine, line: str = "v1.35") -> tuple[int, str]:
    done = machine.run(f"LINE={line}; {SWITCH}")
    return done.code, done.text


@pytest.mark.parametrize("text", [OFFICIAL, MIRROR], ids=["official", "mirror"])
def test_only_the_minor_in_addresses_and_key_changes(bare: Machine, text: str) -> None:
    write(bare, {"k8s": text, "cri-o": CRI_O, "old": DISABLED})
    code, output = switch(bare)
    assert code == 0, output
    assert f"switched {FOLDER}/k8s.repo from v1.34 to v1.35\n" in output
    changed = "\n".join(
        line.replace("v1.34", "v1.35") if "://" in line and not line.startswith("#") else line
        for line in text.split("\n")
    )
    assert bare.file(f"{FOLDER}/k8s.repo").read_text() == changed
    assert bare.file(f"{FOLDER}/cri-o.repo").read_text() == CRI_O
    assert bare.file(f"{FOLDER}/old.repo").read_text() == DISABLED
    assert bare.file(f"{KEEP}/source").read_text() == text


def test_a_key_of_another_minor_stays(bare: Machine) -> None:
    text = OFFICIAL.replace("v1.34/rpm/repodata", "v1.28/rpm/repodata")
    write(bare, {"kubernetes": text})
    assert switch(bare)[0] == 0
    assert bare.file(f"{FOLDER}/kubernetes.repo").read_text() == text.replace("v1.34/rpm/\n", "v1.35/rpm/\n")


def test_sources_are_found_in_every_folder_that_dnf_reads(bare: Machine) -> None:
    write(bare, {})
    bare.must("mkdir /srv2")
    bare.file("/etc/dnf/dnf.conf").write_text("[main]\nreposdir=/srv2\n")
    bare.file("/srv2/a.repo").write_text(OFFICIAL)
    assert switch(bare)[1].endswith("source is /srv2/a.repo\n")


def test_two_repositories_of_different_minors_are_refused(bare: Machine) -> None:
    write(bare, {"a": OFFICIAL, "b": OFFICIAL.replace("v1.34", "v1.33").replace("kubernetes]", "b]")})
    code, output = switch(bare)
    assert code == 1
    assert "several dnf sources serve Kubernetes" in output


def test_a_source_for_all_minors_needs_no_switch(bare: Machine) -> None:
    write(bare, {"all": "[all]\nbaseurl=https://mirror.example.com/kubernetes/\n", "cri-o": CRI_O})
    code, text = switch(bare)
    assert code == 0
    golden.check(text)
