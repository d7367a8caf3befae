"""Facts of nodes with plain binaries, and the versions that they can download."""

import re
from base64 import b64decode
from pathlib import Path

import pytest

from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.host.packages import Offers, Packages
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.choose_target import newest_patch
from kubectl_upgrade.world.nodes.bundle import probe
from tests.node.binaries import LOCATION, UNIT, install_binaries, publish, served, text
from tests.support import golden
from tests.support.node.machine import Machine

# merging a sysext needs a root that is a mount and propagates mounts; only this machine sees them
SYSEXT = """
extension=/run/extensions/kubernetes-v1.34.4
mount -t tmpfs tmpfs /run && mkdir -p $extension/usr/bin $extension/usr/lib/extension-release.d &&
cp /opt/bin/kube* $extension/usr/bin && rm /opt/bin/kube* &&
echo ID=_any >$extension/usr/lib/extension-release.d/extension-release.kubernetes-v1.34.4 &&
mount --make-rshared / && systemd-sysext merge
"""


@pytest.fixture
def node(bare: Machine) -> Machine:
    """All three programs are in /opt/bin at v1.34.4, and no Kubernetes packages are installed."""
    bare.must("dpkg --purge --force-all kubeadm kubelet kubectl")
    install_binaries(bare, "file:///releases")
    return bare


def test_plain_binaries_are_recognised(node: Machine) -> None:
    installed = {"kubeadm": "1.34.4", "kubelet": "1.34.4"}
    assert node.fact("packages") == Packages(family="binary", repository="none", held=(), installed=installed)


def test_reasons_against_installing_binaries_are_reported(node: Machine) -> None:
    node.file(LOCATION).unlink()
    node.write("/opt/bin/kubelet", f"#!/bin/sh\n{text('1.34.4')}")
    found = node.fact("packages")
    assert isinstance(found, Packages)
    location, kubelet = found.trouble.split("; ")
    golden.check(location, "/etc/upgrade-cp/binaries", "--ssh-bundle installed")
    assert kubelet.startswith("/opt/bin/kubelet is a wrapper script, not the kubelet binary: ")


def test_an_image_of_systemd_sysext_is_recognised(node: Machine) -> None:
    node.must(f"sed -i s,/opt/bin,/usr/bin, {UNIT}")
    node.must(SYSEXT)
    found = node.fact("packages")
    assert isinstance(found, Packages)
    assert found.family == "sysext"


def test_a_unit_that_runs_another_kubelet_than_the_package(machine: Machine) -> None:
    install_binaries(machine, "file:///releases", "/opt/kubernetes")
    found = machine.fact("packages")
    assert isinstance(found, Unknown)
    assert "unit starts /opt/kubernetes/kubelet, which belongs to no package" in found.reason


def test_a_node_without_a_kubelet_has_an_unknown_package_family(node: Machine) -> None:
    node.must(f"rm /opt/bin/* {UNIT}")
    found = node.fact("packages")
    assert isinstance(found, Packages)
    assert found.family == "unknown"


def test_the_version_is_that_of_the_units_kubelet(node: Machine) -> None:
    node.program("kubelet", text("1.20.0"))
    found = node.fact("kubeadm")
    assert getattr(found, "kubelet", None) == Version(1, 34, 4)
    assert getattr(found, "kubeadm", None) == Version(1, 34, 4)


def test_a_server_is_asked_for_patches(node: Machine, tmp_path: Path) -> None:
    releases, scratch = tmp_path / "releases", tmp_path / "authority"
    scratch.mkdir()
    for version in ("1.34.4", "1.35.0", "1.35.4", "1.37.1"):
        publish(releases, version)
    node.write("/opt/bin/kubeadm", text("1.35.0"))
    node.write("/opt/bin/kubelet", text("1.35.0"))
    with served(releases, scratch) as (address, authority):
        node.write(LOCATION, f"{address}/v{{version}}/bin/linux/{{arch}}\n", 0o644)
        node.write("/etc/ssl/mirror.pem", authority.read_text(), 0o644)
        untrusted = node.fact("offers", "v1.36")
        node.write("/root/.curlrc", "cacert = /etc/ssl/mirror.pem\n", 0o600)
        found = node.fact("offers", "v1.36")
        node.write("/opt/bin/kubelet", text("1.34.4"))
        broken = node.fact("offers", "v1.36")
    assert isinstance(untrusted, Offers)
    assert untrusted.versions == ()
    assert "certificate" in untrusted.refused["v1.35"]
    assert isinstance(found, Offers)
    assert found.versions == (Version(1, 35, 0), Version(1, 35, 4))
    assert found.refused == {"v1.36": f"no kubeadm was found at {address}/v1.36.*/bin/linux/amd64"}
    assert isinstance(broken, Offers)
    assert broken.versions == found.versions, "an incomplete answer adds no versions"
    assert re.search(r"curl: \((52\) Empty reply|56\) .*unexpected eof)", broken.refused["v1.34"])


def test_a_distant_server_is_asked_for_several_minors(node, tmp_path):
    for version in ("1.35.0", "1.35.24", "1.37.1", "1.38.1"):
        publish(tmp_path, version)
    node.write("/opt/bin/kubeadm", text("1.35.0"))
    node.write("/opt/bin/kubelet", text("1.35.0"))
    with served(tmp_path, tmp_path, delay=0.5) as (address, authority):
        node.write(LOCATION, f"{address}/v{{version}}/bin/linux/{{arch}}\n", 0o644)
        node.write("/ca.pem", authority.read_text())
        node.write("/root/.curlrc", "cacert = /ca.pem\n")
        found = node.fact("offers", "v1.38")
    assert found.versions == (Version(1, 35, 0), Version(1, 35, 24), Version(1, 37, 1))
    assert (set(found.refused), set(found.silent)) == ({"v1.36"}, {"v1.38"})
    with pytest.raises(PreflightError) as caught:
        newest_patch({"cp1": found}, "v1.38", "as requested")
    assert "publish" not in caught.value.fix


def test_a_local_folder_is_searched_for_patches(node: Machine) -> None:
    publish(node.file("/releases"), "1.35.4")
    found = node.fact("offers", "v1.36")
    assert isinstance(found, Offers)
    assert found.versions == (Version(1, 35, 4),)
    assert set(found.refused) == {"v1.34", "v1.36"}


@pytest.mark.parametrize(
    ("deleted", "missing", "kind"),
    [("*.sha256", "kubeadm.sha256, kubelet.sha256", "sha512"), ("kubelet", "kubelet", "sha256")],
)
def test_a_release_is_offered_only_if_it_can_be_fetched(node, deleted, missing, kind):
    publish(node.file("/releases"), "1.35.4")
    node.must(f"find /releases -name '{deleted}' -delete")
    found = node.fact("offers", "v1.35")
    assert (found.versions, found.incomplete) == ((), {Version(1, 35, 4): missing})
    assert node.act("binary-fetch-packages", "1.35.4", "v1.35").code == 1
    with golden.raises(PreflightError, missing):
        newest_patch({"cp1": found}, "v1.35", "as requested")

    publish(node.file("/releases"), "1.35.4", kind=kind)
    assert node.fact("offers", "v1.35").versions == (Version(1, 35, 4),)
    fetched = node.act("binary-fetch-packages", "1.35.4", "v1.35")
    assert fetched.code == 0, fetched.text


def test_binaries_that_are_ahead_of_the_cluster_do_not_hide_the_minors_in_between(node):
    for version in ("1.33.4", "1.34.4"):
        publish(node.file("/releases"), version)
    assert node.fact("offers", "v1.34", "v1.32").versions == (Version(1, 33, 4), Version(1, 34, 4))


def test_a_node_without_the_file_is_asked_with_the_operators_setting(node: Machine) -> None:
    node.file(LOCATION).unlink()
    for name in ("kubeadm", "kubeadm.sha256", "kubelet", "kubelet.sha256"):
        node.write(f"/mirror/1.35.4/amd64/{name}", "")
    node.write("/probe", probe(["packages", "offers v1.35"], "file:///mirror/{version}/{arch}").decode())
    answers = node.must("sh /probe | grep ^upgrade-cp:").splitlines()
    packages, offers = (b64decode(line.split()[2]).decode() for line in answers)
    assert ("family binary" in packages, "trouble" in packages) == (True, False)
    assert "offered 1.35.4\n" in offers


# The kubelet is a copy of dash. A copy of sleep would refuse to run where coreutils are one multi-call binary.
WRAPPED = f"""
mkdir /opt/elsewhere && cp /bin/dash /opt/elsewhere/kubelet && sed -i s,/opt/bin/kubelet,/opt/start-kubelet, {UNIT}
/opt/elsewhere/kubelet -c 'sleep 60; exit' >/dev/null 2>&1 &
echo MainPID=$! >/pid
"""


def test_a_start_script_is_not_run_to_find_the_version(machine: Machine) -> None:
    """It would start another kubelet."""
    install_binaries(machine, "file:///releases")
    machine.write("/opt/start-kubelet", "#!/bin/sh\ntouch /started\nexec /usr/bin/kubelet\n")
    machine.must("rm /opt/bin/* && apt-get -qq install -y --reinstall --allow-change-held-packages kubeadm kubelet")
    machine.must(f"sed -i s,/opt/bin/kubelet,/opt/start-kubelet, {UNIT}")
    packages = machine.fact("packages")
    assert isinstance(packages, Packages)
    assert packages.family == "apt"
    assert getattr(machine.fact("kubeadm"), "kubelet", None) == Version(1, 34, 4)
    assert not machine.file("/started").exists()


def test_a_kubelet_behind_a_script_is_found_by_its_process(node: Machine) -> None:
    node.write("/opt/start-kubelet", "#!/bin/sh\nexec /opt/elsewhere/kubelet\n")
    node.must(WRAPPED)
    asked = "lib=/srv/lib; . $lib/include.sh; include node-binaries; kubelet_binary"
    assert node.must(asked) == "/opt/elsewhere/kubelet\n"
    node.must("cp /opt/elsewhere/kubelet /new && mv /new /opt/elsewhere/kubelet")
    assert node.must(asked) == "/opt/elsewhere/kubelet\n"


def test_reading_facts_does_not_start_a_stopped_kubelet(node: Machine) -> None:
    """The unit starts the kubelet through a script, and its binary is in an unusual folder."""
    node.write("/opt/start-kubelet", "#!/bin/sh\ntouch /started\n")
    node.must(f"{WRAPPED} rm /pid /opt/bin/kubelet")
    assert getattr(node.fact("kubeadm"), "kubelet", "unknown") is None
    packages = node.fact("packages")
    assert isinstance(packages, Packages)
    assert "/opt/start-kubelet is a wrapper script" in packages.trouble
    done = node.act("restart-kubelet", "v1.35.4", "binary")
    assert (done.code, "the wrapper script /opt/start-kubelet" in done.text) == (1, True)
    assert not node.file("/started").exists()
