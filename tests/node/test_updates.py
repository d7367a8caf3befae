"""Updates of the operating system with a real apt, and the reboot after them."""

import hashlib
import signal
import subprocess
from pathlib import Path

import pytest

from kubectl_upgrade.model.host.packages import Update, Updates
from kubectl_upgrade.model.host.system import Reboot
from kubectl_upgrade.model.run.tagged_lines import Tag
from tests.support.node.apt_fetch import SYSTEM
from tests.support.node.machine import KEEP, Deb, Machine, action_line
from tests.support.node.publisher import KEYRING, SOURCE, URL, Publisher, publisher
from tests.support.node.updates import fetch, lines_of
from tests.support.node.waiting import wait_for

__all__ = ["publisher"]

# suite → what it offers
SUITES = {
    "stable": (
        Deb("websrv", "1.0-1"),
        Deb("websrv", "1.2-1"),
        Deb("tool", "1.0-1"),
        Deb("tool", "1.1-1"),
        Deb("kernel-meta", "6.1-1", depends="kernel-6.1"),
        Deb("kernel-6.1", "6.1-1"),
        Deb("containerd.io", "1.7.1-1"),
    ),
    "stable-security": (
        Deb("websrv", "1.1-1"),
        Deb("kernel-meta", "6.2-1", depends="kernel-6.2"),
        Deb("kernel-6.2", "6.2-1"),
        Deb("kubelet", "1.99.0-1"),
    ),
    "other": (Deb("containerd.io", "2.0.0-1"),),
    "next": (Deb("tool", "2.0-1", depends="toolbox"), Deb("toolbox", "2.0-1", replaces="kernel-6.1")),
}
SOURCES = "/etc/apt/sources.list.d/system.list"
INSTALLED = ("websrv=1.0-1", "tool=1.0-1", "kernel-meta=6.1-1", "containerd.io=1.7.1-1")
SECURITY = ["update kernel-6.2 none 6.2-1", "update kernel-meta 6.1-1 6.2-1", "update websrv 1.0-1 1.1-1"]


@pytest.fixture(scope="session")
def suites(repository: Path) -> Path:
    """A repository for each suite, as a distribution has them."""
    for suite, debs in SUITES.items():
        folder = repository / "system" / suite
        for deb in debs:
            deb.build(folder)
        scanned = subprocess.run(
            ["dpkg-scanpackages", "--multiversion", "."], cwd=folder, check=True, capture_output=True, timeout=60
        ).stdout
        (folder / "Packages").write_bytes(scanned)
        digest = hashlib.sha256(scanned).hexdigest()
        (folder / "Release").write_text(f"Suite: {suite}\nSHA256:\n {digest} {len(scanned)} Packages\n")
    return repository


@pytest.fixture
def node(suites: Path, machine: Machine) -> Machine:
    """A node that nobody has updated for a while."""
    assert suites.exists()
    lines = [f"deb [trusted=yes] copy:/repo/system/{suite} ./\n" for suite in ("stable", "stable-security")]
    machine.file(SOURCES).write_text("".join(lines))
    machine.must(f"apt-get -qq update && apt-get -qq install -y --allow-downgrades {' '.join(INSTALLED)}")
    return machine


def test_security_updates_are_fetched_and_then_installed_without_a_repository(node: Machine) -> None:
    before = node.must(SYSTEM)
    done = fetch(node)
    assert done.code == 0, done.text
    assert lines_of(done, "update ", "held ") == SECURITY
    assert node.must(SYSTEM) == before
    found = node.fact("updates", "security")
    assert isinstance(found, Updates)
    assert (found.manager, found.errata, found.held, found.refused) == ("apt", True, (), ())
    assert sorted(found.updates, key=str) == [Update(*line.split()[1:]) for line in SECURITY]
    node.must("umount /repo")
    again = fetch(node)
    assert again.code == 0, again.text
    assert lines_of(again, "update ") == SECURITY
    done = node.act("install-updates", "security")
    assert done.code == 0, done.text
    assert [node.version(name) for name in ("websrv", "tool", "kernel-6.2", "kernel-6.1", "kubelet")] == [
        "installed 1.1-1",
        "installed 1.0-1",
        "installed 6.2-1",
        "installed 6.1-1",
        "installed 1.34.4-1.1",
    ]
    assert "kernel-6.2" in node.must("apt-mark showauto")
    assert node.held() == {"kubeadm", "kubelet"}
    assert node.act("install-updates", "security").text == "all 3 updates are installed\n"


def test_fetching_does_not_touch_the_systems_lists(node: Machine, publisher: Publisher) -> None:
    """apt resets the owner and mode of each file that it verifies, so an unusual mode shows which files it reached."""
    node.must("mkdir -p /signed /etc/apt/keyrings && cp -r /repo/core: /signed")
    node.write(f"{SOURCE}.list", f"deb [signed-by={KEYRING}] {URL.replace('file:', 'copy:')} /\n", 0o644)
    node.file(KEYRING).write_bytes(publisher.copies["extended"])
    publisher.publish(node, "extended")
    node.must("apt-get -qq update && chmod 444 /var/lib/apt/lists/*_*")
    lists = "stat -c '%n %a %U %i %Y' /var/lib/apt/lists/*_*"
    before = node.must(lists)
    assert "_InRelease 444" in before
    done = fetch(node)
    assert done.code == 0, done.text
    assert node.must(lists) == before


def test_updates_are_found_whatever_apt_shows_a_person(node: Machine) -> None:
    node.file("/etc/apt/apt.conf.d/99shown").write_text('APT::Get::Show-Upgraded "false";\n')
    assert [line for line in fetch(node).text.splitlines() if line.startswith("update ")] == SECURITY


def test_all_updates_leave_kubernetes_alone(node: Machine) -> None:
    done = fetch(node, "all")
    assert done.code == 0, done.text
    assert lines_of(done, "update ") == [*SECURITY[:2], "update tool 1.0-1 1.1-1", "update websrv 1.0-1 1.2-1"]
    done = node.act("install-updates", "all")
    assert done.code == 0, done.text
    assert node.version("websrv") == "installed 1.2-1"
    assert node.version("kubelet") == "installed 1.34.4-1.1"


def test_what_is_on_hold_stays_and_is_named(node: Machine) -> None:
    node.must("apt-mark hold kernel-meta")
    done = fetch(node)
    assert lines_of(done, "update ", "held ") == ["held kernel-meta 6.1-1 6.2-1", SECURITY[-1]]
    node.must("apt-mark hold websrv")
    done = node.act("install-updates", "security")
    assert done.code == 0, done.text
    assert "put on hold after the download: websrv" in done.text
    assert node.version("websrv") == "installed 1.0-1"
    assert node.held() == {"kernel-meta", "kubeadm", "kubelet", "websrv"}


PREFERENCES = {
    "backports": "Package: *\nPin: release a=stable\nPin-Priority: 990\n",
    "never": "Package: *\nPin: release a=stable-security\nPin-Priority: -1\n",
    "this one": "Package: websrv\nPin: version 1.0-1\nPin-Priority: 1001\n",
}


@pytest.mark.parametrize(
    ("preferences", "expected"),
    [(PREFERENCES["backports"], SECURITY), (PREFERENCES["never"], []), (PREFERENCES["this one"], SECURITY[:2])],
    ids=PREFERENCES,
)
def test_preferences_of_the_node(node: Machine, preferences: str, expected: list[str]) -> None:
    node.file("/etc/apt/preferences.d/own").write_text(preferences)
    node.file("/etc/apt/apt.conf.d/99own").write_text('APT::Default-Release "stable";\n')
    done = fetch(node)
    assert done.code == 0, done.text
    assert lines_of(done, "update ") == expected


def test_another_minor_of_the_container_runtime_is_refused(node: Machine) -> None:
    with node.file(SOURCES).open("a") as sources:
        sources.write("deb [trusted=yes] copy:/repo/system/other ./\n")
    before = node.must(SYSTEM)
    done = fetch(node, "all")
    assert done.code == 1
    assert "containerd.io would change from 1.7.1-1 to 2.0.0-1, another minor version" in done.text
    assert node.must(SYSTEM) == before
    node.must("apt-mark hold containerd.io")
    assert lines_of(fetch(node, "all"), "held ") == ["held containerd.io 1.7.1-1 2.0.0-1"]


def test_an_update_that_removes_a_package_is_refused(node: Machine) -> None:
    with node.file(SOURCES).open("a") as sources:
        sources.write("deb [trusted=yes] copy:/repo/system/next ./\n")
    done = fetch(node, "all")
    assert done.code == 1
    assert "an update would remove kernel-6.1" in done.text
    node.must("apt-mark hold tool")
    assert lines_of(fetch(node, "all"), "held ") == ["held tool 1.0-1 2.0-1"]


def test_only_repositories_that_matter_have_to_answer(node: Machine) -> None:
    sources = node.file(SOURCES)
    text = sources.read_text()
    sources.write_text(f"{text}deb [trusted=yes] copy:/repo/system/gone ./\n")
    done = fetch(node, "all")
    assert done.code == 1
    assert "copy:/repo/system/gone" in done.text
    done = fetch(node)
    assert done.code == 0, done.text
    assert lines_of(done, "update ") == SECURITY
    sources.write_text(text.replace("system/stable-security", "system/gone-security"))
    node.must(f"rm -r {KEEP}")
    assert fetch(node).code == 1


@pytest.mark.parametrize("flag", ["/slow-unpack", "/slow"])
def test_a_cut_off_installation_is_finished(node: Machine, flag: str) -> None:
    assert fetch(node).code == 0
    node.must(f"touch {flag}")
    first = node.start(action_line("install-updates", "security"))
    wait_for(lambda: node.run("pgrep -x sleep -s $(cat /session)").code == 0)
    node.power_off(first)
    node.must(f"rm {flag}; umount /repo")
    done = node.act("install-updates", "security")
    assert done.code == 0, done.text
    assert [node.version(name) for name in ("websrv", "kernel-meta", "kernel-6.2")] == [
        "installed 1.1-1",
        "installed 6.2-1",
        "installed 6.2-1",
    ]
    assert node.must("dpkg --audit") == ""


UNITS = """\
#!/bin/sh
case "$*" in *kubelet.service*) cat /units ;; *is-enabled*) exit 1 ;; esac
"""
STATES = """\
Id=kubelet.service
UnitFileState=enabled
WantedBy=multi-user.target

Id=containerd.service
UnitFileState=disabled

Id=dev-zram0.swap
UnitFileState=generated
WantedBy=swap.target

Id=dev-sda2.swap
UnitFileState=generated
SourcePath=/etc/fstab
WantedBy=swap.target
"""


def test_what_a_reboot_would_change_is_observed(bare: Machine) -> None:
    bare.program("systemctl", UNITS)
    bare.write("/units", STATES)
    bare.write(
        "/etc/fstab", "# /dev/sdb1 none swap sw 0 0\n/dev/sda2 none swap sw 0 0\n/dev/sda3 none swap noauto 0 0\n"
    )
    bare.write(
        "/etc/apt/apt.conf.d/99own",
        'Unattended-Upgrade::Automatic-Reboot "true";\nAPT::Periodic::Unattended-Upgrade 1;\n',
    )
    bare.program("unattended-upgrade", "")
    bare.write("/.autorelabel", "")
    bare.must("mkdir -p /var/lib/etcd && mount -t tmpfs tmpfs /var/lib/etcd")
    found = bare.fact("reboot")
    assert isinstance(found, Reboot)
    assert found.off == ("containerd.service",)
    assert found.swaps == ("/dev/sda2", "dev-zram0.swap")
    assert found.by_hand == ("/var/lib/etcd",)
    assert found.relabels
    assert found.rebooters == ("unattended-upgrades",)
    assert found.boot_mib > 0


ON, OFF = "net.ipv4.ip_forward = 1\n", "net/ipv4/conf/all/forwarding=0\n"


@pytest.mark.parametrize(
    ("files", "lost"),
    [
        ({}, True),
        ({"/etc/sysctl.conf": ON}, True),
        ({"/run/sysctl.d/50-k8s.conf": ON}, True),
        ({"/etc/sysctl.d/50-k8s.conf": ON, "/etc/sysctl.d/90-hardening.conf": OFF}, True),
        ({"/etc/sysctl.d/50-k8s.conf": ON, "/usr/lib/sysctl.d/10-hardening.conf": OFF}, False),
    ],
    ids=["in no file", "in a file that systemd does not read", "in /run", "overridden", "set last"],
)
def test_forwarding_is_judged_by_what_a_boot_sets(bare: Machine, files: dict[str, str], *, lost: bool) -> None:
    bare.must("rm -f /etc/sysctl.conf /etc/sysctl.d/*; echo 1 >/on; mount --bind /on /proc/sys/net/ipv4/ip_forward")
    for path, text in files.items():
        bare.write(path, text, 0o644)
    found = bare.fact("reboot")
    assert isinstance(found, Reboot)
    assert ("net.ipv4.ip_forward=1" in found.unset) == lost


# systemd ends the action soon after it was asked for a reboot
SYSTEMCTL = """\
#!/bin/sh
case "$*" in reboot) touch /asked ;; *ExecMainStart*) echo 0 ;; esac
"""


@pytest.fixture
def booted(bare: Machine) -> Machine:
    bare.program("systemctl", SYSTEMCTL)
    bare.program("sleep", "#!/bin/sh\nkill $PPID\n")
    boot(bare, "one")
    return bare


def boot(machine: Machine, name: str) -> None:
    machine.must(f"echo {name} >/boot-{name} && mount --bind /boot-{name} /proc/sys/kernel/random/boot_id")


def test_a_reboot_is_asked_for_once(booted: Machine) -> None:
    done = booted.act("reboot-node", "always")
    assert done.code == -signal.SIGTERM, done.text
    booted.must("rm /asked")
    boot(booted, "two")
    done = booted.act("reboot-node", "always")
    assert done.code == 0, done.text
    kernel, seconds, *_ = done.text.splitlines()
    running = booted.must("uname -r").strip()
    assert kernel == f"kernel {running} {running}"
    assert 0 <= int(seconds.removeprefix("seconds ")) < 600
    assert not booted.file("/asked").exists()


@pytest.mark.parametrize("installed", [False, True])
def test_a_new_kernel_that_was_not_booted_is_a_warning(booted: Machine, installed: bool) -> None:  # noqa: FBT001 - a parameter
    flavour = booted.must("uname -r | sed 's/.*[0-9][-.+]//'").strip()
    if installed:
        booted.write(f"/boot/vmlinuz-99.1-{flavour}", "")
    booted.act("reboot-node", "always")
    boot(booted, "two")
    done = booted.act("reboot-node", "always")
    assert done.code == 0, done.text
    warnings = Tag.WARNING.texts(done.text.splitlines())
    assert [f"99.1-{flavour}" in warning for warning in warnings] == [True] * installed


def test_a_node_is_rebooted_only_if_that_is_needed(booted: Machine) -> None:
    done = booted.act("reboot-node", "needed")
    assert (done.code, done.text) == (0, "no reboot is needed\n")
    flavour = booted.must("uname -r | sed 's/.*[0-9][-.+]//'").strip()
    booted.write(f"/boot/vmlinuz-99.1-{flavour}", "")
    booted.write("/boot/vmlinuz-99.2-other", "")
    done = booted.act("reboot-node", "needed")
    assert done.code == -signal.SIGTERM
    assert f"rebooting: kernel 99.1-{flavour} is installed, " in done.text
    found = booted.fact("reboot")
    assert isinstance(found, Reboot)
    assert found.reasons[0].startswith(f"kernel 99.1-{flavour} is installed")
