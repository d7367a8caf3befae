"""Actions for plain binaries: download from a real server, verification, replacement and rollback."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from kubectl_upgrade.world.nodes.bundle import Bundle
from tests.node.binaries import LOCATION, REMOVED, UNIT, install_binaries, publish, served, text
from tests.support.node.machine import CLOCK, KEEP, Machine, Result, action_line
from tests.support.node.restart_kubelet import healthz
from tests.support.node.waiting import wait_for
from tests.support.output import lines_with

STORE = f"{KEEP}/binaries"
# /opt/bin on its own file system
FULL = """
cp -a /opt/bin /aside && mount -t tmpfs -o size=16k tmpfs /opt/bin && cp -a /aside/* /opt/bin &&
head -c 4096 /dev/zero >/opt/bin/more
"""
FETCHED = "the binaries of 1.35.4 are on this node"


@pytest.fixture(scope="module")
def mirror(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Path, str, Path]]:
    """A folder with releases, its address and the server's certificate authority."""
    folder = tmp_path_factory.mktemp("releases")
    publish(folder, "1.34.4")
    publish(folder, "1.35.4")
    with served(folder, tmp_path_factory.mktemp("authority")) as (address, authority):
        yield folder, address, authority


@pytest.fixture
def node(bare: Machine, mirror: tuple[Path, str, Path]) -> Machine:
    """All three programs are in /opt/bin at v1.34.4."""
    _, address, authority = mirror
    install_binaries(bare, address)
    bare.write("/etc/ssl/mirror.pem", authority.read_text(), 0o644)
    bare.write("/root/.curlrc", "cacert = /etc/ssl/mirror.pem\n", 0o600)
    return bare


def fetch(machine: Machine, version: str = "1.35.4") -> Result:
    return machine.act("binary-fetch-packages", version, f"v{version.rpartition('.')[0]}")


def install(machine: Machine) -> tuple[Result, Result]:
    return machine.act("binary-install-kubeadm", "1.35.4", "v1.35"), machine.act("binary-install-kubelet", "1.35.4")


def version(machine: Machine, program: str) -> str:
    words = {"kubeadm": "version -o short", "kubelet": "--version", "kubectl": "version --client | head -n 1"}
    return machine.must(f"{program} {words[program.rpartition('/')[2]]}").split()[-1]


def test_fetches_new_and_current_programs_and_changes_nothing(node: Machine) -> None:
    before = node.must("ls -lin --time-style=+%s.%N /opt/bin /etc/upgrade-cp")
    done = fetch(node)
    assert done.code == 0, done.text
    assert node.must("ls -lin --time-style=+%s.%N /opt/bin /etc/upgrade-cp") == before
    assert node.must(f"ls {STORE}").split() == ["kubeadm", "kubectl", "kubelet", "kubelet-before"]
    assert version(node, f"{KEEP}/kubeadm") == "v1.35.4"
    assert node.must(f"{STORE}/kubelet-before --version") == "Kubernetes v1.34.4\n"
    assert done.text.splitlines()[-1] == FETCHED


def test_installs_fetched_programs_without_the_server(node: Machine) -> None:
    assert fetch(node).code == 0
    node.file(LOCATION).unlink()
    assert "downloading" not in fetch(node).text
    first, second = install(node)
    assert first.code == 0, first.text
    assert "installed kubeadm 1.35.4 as /opt/bin/kubeadm (was 1.34.4)" in first.text
    assert second.code == 0, second.text
    assert {version(node, f"/opt/bin/{name}") for name in ("kubeadm", "kubelet", "kubectl")} == {"v1.35.4"}
    assert node.must("ls /opt/bin").split() == ["kubeadm", "kubectl", "kubelet"]
    again = install(node)
    assert [done.code for done in again] == [0, 0]
    assert "kubelet 1.35.4 is already installed" in again[1].text


def test_downloads_during_installation_if_nothing_was_fetched(node: Machine) -> None:
    first, second = install(node)
    assert first.code == 0, first.text
    assert second.code == 0, second.text
    assert version(node, "/opt/bin/kubelet") == "v1.35.4"


def test_a_power_failure_leaves_a_complete_program(node: Machine) -> None:
    """The power fails while the new file may be only half on disk."""
    assert fetch(node).code == 0
    node.program("sync", "#!/bin/sh\ncase $2 in /opt/*) touch /reached && exec sleep 60 ;; esac\n")
    first = node.start(f"exec {action_line('binary-install-kubelet', '1.35.4')}")
    wait_for(node.file("/reached").exists)
    node.power_off(first)
    assert version(node, "/opt/bin/kubelet") == "v1.34.4"
    node.file("/usr/local/bin/sync").unlink()
    assert node.act("binary-install-kubelet", "1.35.4").code == 0
    assert version(node, "/opt/bin/kubelet") == "v1.35.4"
    assert node.must("ls /opt/bin").split() == ["kubeadm", "kubectl", "kubelet"]


def test_a_node_without_kubeadm_gets_one_beside_its_kubelet(node: Machine) -> None:
    node.must("rm /opt/bin/kubeadm && chmod 711 /opt/bin/kubelet")
    assert fetch(node).code == 0
    done = install(node)[0]
    assert "installed kubeadm 1.35.4 as /opt/bin/kubeadm (was missing)" in done.text
    assert node.must("stat -c %a /opt/bin/kubeadm") == "711\n"


def test_owner_mode_and_capabilities_stay(node: Machine) -> None:
    node.must("chown 1:2 /opt/bin/kubelet && chmod 751 /opt/bin/kubelet && setcap cap_net_raw+ep /opt/bin/kubelet")
    assert install(node)[1].code == 0
    assert node.must("stat -c '%u %g %a' /opt/bin/kubelet; getcap /opt/bin/kubelet") == (
        "1 2 751\n/opt/bin/kubelet cap_net_raw=ep\n"
    )


def test_kubeadm_and_kubelet_may_be_in_different_folders(node: Machine) -> None:
    """Another kubelet comes first on the PATH, but no unit runs it."""
    node.must("mkdir -p /opt/kubernetes && mv /opt/bin/kubelet /opt/kubernetes && mv /opt/bin/kubeadm /usr/local/sbin")
    node.must(f"sed -i s,/opt/bin,/opt/kubernetes, {UNIT}")
    node.program("kubelet", text("1.20.0"))
    assert fetch(node).code == 0
    first, second = install(node)
    assert "installed kubeadm 1.35.4 as /usr/local/sbin/kubeadm" in first.text
    assert "installed kubelet 1.35.4 as /opt/kubernetes/kubelet" in second.text
    assert version(node, "/usr/local/bin/kubelet") == "v1.20.0"
    assert version(node, "/opt/bin/kubectl") == "v1.34.4", "a kubectl in another folder is not replaced"


def test_a_link_stays_a_link(node: Machine) -> None:
    node.must("mkdir /srv-k8s && mv /opt/bin/kubelet /srv-k8s && ln -s ../../srv-k8s/kubelet /opt/bin/kubelet")
    assert install(node)[1].code == 0
    assert node.must("readlink /opt/bin/kubelet") == "../../srv-k8s/kubelet\n"
    assert version(node, "/srv-k8s/kubelet") == "v1.35.4"


def test_folders_named_after_versions_get_no_other_version(node: Machine) -> None:
    """As on nodes made by machine-controller."""
    node.must("cd /opt/bin && mkdir kubernetes-v1.34.4 && mv kube??* kubernetes-v1.34.4/ 2>/dev/null; ls")
    for name in ("kubeadm", "kubelet", "kubectl"):
        node.must(f"ln -s /opt/bin/kubernetes-v1.34.4/{name} /opt/bin/{name}")
    first, second = install(node)
    assert first.code == 0, first.text
    assert second.code == 0, second.text
    assert node.must("readlink /opt/bin/kubelet") == "/opt/bin/kubernetes-v1.35.4/kubelet\n"
    assert version(node, "/opt/bin/kubelet") == "v1.35.4"
    assert version(node, "/opt/bin/kubernetes-v1.34.4/kubelet") == "v1.34.4"
    node.must(f"mkdir -p {STORE} && cp /opt/bin/kubernetes-v1.34.4/kubelet {STORE}/kubelet-before")


def test_a_versioned_folder_without_links_is_refused(node: Machine) -> None:
    node.must("cd /opt && mv bin v1.34.4 && ln -s v1.34.4 bin")
    done = fetch(node)
    assert done.code == 1
    assert (
        "Failed: /opt/v1.34.4/kubeadm has its version in its path, but /opt/bin/kubeadm is not a symlink" in done.text
    )


@pytest.mark.parametrize(
    ("obstacle", "message"),
    [
        (f"rm {LOCATION}", "/etc/upgrade-cp/binaries is missing, and is required with --ssh-bundle installed"),
        (f"chmod g+w {LOCATION}", "must be owned by root and writable only by root"),
        ("chown 1 /etc/upgrade-cp", "must be owned by root and writable only by root"),
        (f"sed -i s/https/http/ {LOCATION}", "must contain one https:// or file:/// URL with {version} in it"),
        (f"sed -i 's/{{version}}/1.35.4/' {LOCATION}", "must contain one https://"),
        (f"echo 'https://a/$(touch /pwned)/{{version}}' >{LOCATION}", "must contain one https://"),
        (f"cat {LOCATION} {LOCATION} >/twice; cat /twice >{LOCATION}", "must contain one https://"),
        ("rm /root/.curlrc", "curl: (60) SSL certificate"),
        (f"sed -i s,/v,/no/v, {LOCATION}", "The requested URL returned error: 404"),
        (
            "echo '#!/bin/sh' >/opt/bin/kubelet",
            "/opt/bin/kubelet is a wrapper script, not the kubelet binary",
        ),
        ("echo 'echo broken' >/opt/bin/kubeadm", "/opt/bin/kubeadm does not report its version"),
        (FULL, "/opt/bin has 0 MiB free, and 1 MiB are needed to install kubeadm"),
        (
            "mount --bind /opt/bin /opt/bin && mount -o remount,bind,ro /opt/bin",
            "/opt/bin/kubeadm is on a read-only file",
        ),
    ],
)
def test_obstacles_are_found_before_any_change(node: Machine, obstacle: str, message: str) -> None:
    node.must(obstacle)
    done = fetch(node)
    assert done.code == 1
    assert message in done.text
    assert done.text.splitlines()[-1].startswith("What to do: ")
    assert not node.file("/pwned").exists()


def test_a_flag_that_the_new_kubelet_does_not_know(node: Machine) -> None:
    node.must(f"sed -i 's/--v=2/{REMOVED}=x/' {UNIT}")
    for done in (fetch(node), install(node)[1]):
        assert done.code == 1
        assert f"{UNIT}: unknown flag: {REMOVED}" in done.text
    assert version(node, "/opt/bin/kubelet") == "v1.34.4"


def test_a_program_of_another_version_or_checksum_is_never_installed(
    node: Machine, mirror: tuple[Path, str, Path]
) -> None:
    folder, _, _ = mirror
    place = folder / "v1.35.9/bin/linux/amd64"
    publish(folder, "1.35.9", "kubeadm", file=text("1.35.8"))
    assert "reports version 1.35.8, not 1.35.9" in fetch(node, "1.35.9").text
    (place / "kubeadm").write_text("<html>log in first</html>")
    assert "does not match the checksum" in fetch(node, "1.35.9").text
    (place / "kubeadm.sha256").write_text("<html>log in first</html>")
    assert "does not match the checksum" in fetch(node, "1.35.9").text
    (place / "kubeadm.sha256").unlink()
    assert "kubeadm.sha512 is available" in fetch(node, "1.35.9").text
    assert node.must(f"find {STORE} -type f -name 'kubeadm'") == ""
    publish(folder, "1.35.9", "kubeadm", "kubelet", kind="sha512")
    done = fetch(node, "1.35.9")
    assert done.code == 0, done.text
    assert "kubectl stays at 1.34.4: " in done.text


def test_programs_can_come_from_a_local_folder(node: Machine, mirror: tuple[Path, str, Path]) -> None:
    folder, _, _ = mirror
    node.must("mkdir /releases")
    for file in (folder / "v1.35.4").rglob("*"):
        if file.is_file():
            node.write(f"/releases/{file.relative_to(folder)}", file.read_text())
    node.file(LOCATION).write_text("file:///releases/v{version}/bin/linux/{arch}/\n")
    done = fetch(node)
    assert done.code == 0, done.text


def fetch_with(machine: Machine, bundle: Bundle) -> Result:
    """Run the action from this bundle instead of the repository's files."""
    for path, content in bundle.files.items():
        machine.write(f"/bundle/{path}", content.decode())
    return machine.run(action_line("binary-fetch-packages", "1.35.4", "v1.35").replace("/srv/", "/bundle/"))


def test_a_node_without_the_file_uses_the_operators_setting(node: Machine, mirror: tuple[Path, str, Path]) -> None:
    _, address, _ = mirror
    node.must("rm -r /etc/upgrade-cp")
    wrong = fetch_with(node, Bundle.ours(f"{address}/other/{{version}}"))
    assert (wrong.code, "name another server in --binaries-url" in wrong.text) == (1, True)
    done = fetch_with(node, Bundle.ours(f"{address}/v{{version}}/bin/linux/{{arch}}"))
    assert done.code == 0, done.text
    assert f"downloading {address}/v1.35.4/bin/linux/amd64/kubelet" in done.text
    assert not node.file("/etc/upgrade-cp").exists()


def test_the_nodes_file_overrides_the_operators_setting(node: Machine, mirror: tuple[Path, str, Path]) -> None:
    _, address, _ = mirror
    assert fetch_with(node, Bundle.ours("file:///other/{version}")).code == 0
    node.must(f"rm -r {STORE}; : >{LOCATION}")
    done = fetch_with(node, Bundle.ours(f"{address}/v{{version}}/bin/linux/{{arch}}"))
    assert done.code == 1, "an invalid file is not ignored"
    assert f"name another server in {LOCATION} on this node" in done.text


def test_an_installed_bundle_requires_the_nodes_file(node: Machine) -> None:
    node.file(LOCATION).unlink()
    done = fetch_with(node, Bundle.lasting())
    assert (done.code, "is required with --ssh-bundle installed" in done.text) == (1, True)


@pytest.fixture
def broken(node: Machine) -> Machine:
    """A node on which the new kubelet does not start."""
    assert fetch(node).code == 0
    assert install(node)[1].code == 0
    for name, program in CLOCK.items():
        node.program(name, program)
    node.program("journalctl", "#!/bin/sh\necho 'what it died of'\n")
    node.must("mkdir -p /var/lib/kubelet && touch /broken && echo 50 >/pace")
    return node


def test_no_newer_kubelet_takes_the_place_of_one_that_a_rollback_cannot_start(broken: Machine) -> None:
    """The next apply starts it again once its cause is gone."""
    broken.must(
        f"mv {STORE}/kubelet-before /old && cp /opt/bin/kubelet {STORE}/kubelet-before && cp /old /opt/bin/kubelet"
    )
    broken.program(
        "systemctl", broken.file("/usr/local/bin/systemctl").read_text().replace("grep -q v1.35", "grep -q v1.34")
    )
    with healthz(broken, "ok"):
        done = broken.act("restart-kubelet", "v1.34.4", "binary")
        assert done.code == 1
        assert "reverting to" not in done.text
        broken.must("rm /broken")
        assert broken.act("restart-kubelet", "v1.34.4", "binary").code == 0


def test_a_kubelet_that_does_not_start_is_rolled_back(broken: Machine) -> None:
    with healthz(broken, "ok"):
        done = broken.act("restart-kubelet", "v1.35.4", "binary")
        assert done.code == 1
        assert "what it died of" in done.text
        assert lines_with(done.text, "kubelet 1.34.4", "reinstalled", "is healthy"), done.text
        assert version(broken, "/opt/bin/kubelet") == "v1.34.4"
        assert broken.file(f"{KEEP}/stepped-back").read_text() == "kubelet\n"
        broken.must("rm /broken")
        assert broken.act("binary-install-kubelet", "1.35.4").code == 0
        assert not broken.file(f"{KEEP}/stepped-back").exists()
        assert broken.act("restart-kubelet", "v1.35.4", "binary").code == 0
    assert version(broken, "/opt/bin/kubelet") == "v1.35.4"
