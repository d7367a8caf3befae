"""Mirrors that have a repository for each minor, with the minor in its name instead of a directory v1.N."""

from tests.node.rpm_roots import REPO_FILES
from tests.support.node.kubelet_unit import FILES, SYSTEMCTL
from tests.support.node.machine import KEEP
from tests.support.node.offers import ask, versions
from tests.support.node.rpm import node, rpm_overlays

__all__ = ["node", "rpm_overlays"]  # fixtures

SOURCE = "/etc/apt/sources.list.d/kubernetes.list"
PREAMBLE = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh"


def use_mirror(machine, file):
    """Return the new text of the source file."""
    machine.must("mkdir /mirror && for v in 1.34 1.35; do cp -a /repo/core:/stable:/v$v /mirror/kubernetes-$v; done")
    machine.must(f"sed -i s,/repo/core:/stable:/v,/mirror/kubernetes-,g {file} && grep -q /mirror/ {file}")
    return machine.file(file).read_text()


def test_apt_is_switched_to_the_next_repository(machine):
    for path, text in FILES.items():
        machine.write(path, text)
    machine.program("systemctl", SYSTEMCTL)
    before = use_mirror(machine, SOURCE)
    assert "v1.35.4" in versions(ask(machine, "v1.35"))
    for action in ("apt-fetch-packages", "apt-install-kubeadm"):
        done = machine.act(action, "1.35.4", "v1.35")
        assert done.code == 0, done.text
    assert machine.file(SOURCE).read_text() == before.replace("-1.34", "-1.35")


def test_an_rpm_repository_is_switched_with_its_key(node):
    before = use_mirror(node, REPO_FILES[node.family])
    done = node.install("kubeadm")
    assert (done.code, "kubeadm is v1.35.4" in done.text) == (0, True), done.text
    assert node.source == before.replace("-1.34", "-1.35")


def test_an_apt_mirror_of_all_minors_is_not_switched_whatever_its_name(machine):
    source = "deb [trusted=yes] file:/kubernetes-1.28 ./\n"
    machine.write(SOURCE, source, 0o644)
    machine.must(
        "mkdir /kubernetes-1.28 && cd /kubernetes-1.28 && cp /repo/core:/stable:/v1.3[45]/deb/*.deb . &&"
        "dpkg-scanpackages --multiversion . >Packages 2>/dev/null && apt-get -qq update"
    )
    assert "v1.35.4" in versions(ask(machine, "v1.35"))
    machine.must(f"{PREAMBLE}; include apt repository-switch; switch_repository v1.35")
    assert machine.file(SOURCE).read_text() == source


def test_an_rpm_mirror_of_all_minors_is_not_switched_whatever_its_name(node):
    source = "[all]\nname=all\nbaseurl=file:///kubernetes-1.34\ngpgcheck=0\n"
    node.file(REPO_FILES[node.family]).write_text(source)
    node.must("mkdir /kubernetes-1.34 && cp /repo/core:/stable:/v1.3[45]/rpm/*/*.rpm /kubernetes-1.34")
    node.must("createrepo_c -q /kubernetes-1.34")
    node.must("dnf makecache" if node.family == "dnf" else "zypper --non-interactive refresh")
    done = node.install("kubeadm")
    assert (done.code, node.source) == (0, source), done.text


def test_the_key_of_the_next_repository_is_not_taken_for_the_configured_one(bare):
    bare.write("/k8s.repo", "gpgkey=file:///kubernetes-1.34/key\n")
    script = f"{PREAMBLE}; include rpm-key; source_file=/k8s.repo; configured_key_url file:///kubernetes-1.35/key"
    assert bare.must(script) == "file:///kubernetes-1.34/key\n"


def test_only_a_minor_that_is_certainly_that_of_kubernetes_is_switched(bare):
    """`{}` marks what is switched."""
    bare.must("rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*")
    for sources in (
        ["http://10.1.1.34:8081/repository/k8s-apt-v{}-proxy/ /"],
        ["http://m.test/Kubernetes/{} /", "http://m.test/nginx-1.34 /", "http://m.test/k8s-crio-1.34 /"],
        ["http://m.test/apt kubernetes_{} main"],
        ["http://m.test/v{}/deb /", "http://m.test/k8s-tools-1.30 /"],
        ["http://m.test/v{}/deb /", "http://m.test/k8s-tools-1.34 /"],
        ["http://m.test/kubernetes-1.34.4 /"],
        ["http://m.test/kubernetes-1.33 /", "http://m.test/kubernetes-1.34 /"],
        ["http://m.test/kubernetes-1.34 /", "http://m.test/k8s-tools-1.34 /"],
    ):
        text = "".join(f"deb {source}\n" for source in sources)
        bare.write(SOURCE, text.format("1.34"), 0o644)
        bare.must(f"{PREAMBLE}; include apt repository-switch; switch_repository v1.40")
        assert bare.file(SOURCE).read_text() == text.format("1.40")
