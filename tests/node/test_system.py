"""The fact `system` on a machine with real dpkg, locks and processes."""

from dataclasses import replace

from kubectl_upgrade.model.host.system import KeptDirectory, System
from kubectl_upgrade.model.names import PREPARE_RUN_ID
from tests.node.binaries import install_binaries
from tests.support.checks import findings_of, with_host
from tests.support.node.machine import Machine
from tests.support.sample_facts import sample_facts

# PID is that of a sleeping process started beside it
SYSTEMCTL = """\
#!/bin/sh
case $* in
    list-units*--state=failed*docker.service*) echo 'docker.service loaded failed failed Docker' ;;
    *MainPID*--value) cat /kubelet-pid ;;
esac
"""
LOCK = """
import fcntl, sys, time
file = open("/var/lib/dpkg/lock-frontend", "w")
fcntl.lockf(file, fcntl.LOCK_EX)
open("/locked", "w").close()
time.sleep(60)
"""
OTHER_LOCKS = """
only_open = open("/var/lib/dpkg/lock", "w")
others = [open(f"/other-{number}", "w") for number in range(3)]
while True:
    for how in (fcntl.LOCK_EX, fcntl.LOCK_UN):
        for other in others:
            fcntl.lockf(other, how)
"""


def system(machine: Machine) -> System:
    found = machine.fact("system")
    assert isinstance(found, System), found
    return found


def wait_for_file(machine: Machine, path: str) -> None:
    machine.must(f"timeout 60 /bin/sh -c 'until [ -e {path} ]; do sleep 0.02; done'")


def test_a_healthy_machine_has_no_problems(bare: Machine) -> None:
    before = float(bare.must("date +%s.%N"))
    found = system(bare)
    assert before < found.clock < float(bare.must("date +%s.%N"))
    folders = [
        "/var/lib/upgrade-cp",
        "/usr/bin",
        "/var/lib/containerd",
        "/etc/kubernetes/tmp",
        "/var/backups/upgrade-cp",
    ]
    assert [room.folder for room in found.free_space] == folders
    assert all(room.mib > 0 for room in found.free_space)
    assert {room.mount for room in found.free_space} == {"/"}
    assert found == replace(
        System(clock=found.clock),
        free_space=found.free_space,
        write_mib=found.write_mib,
        swaps=found.swaps,
        missing_binaries=found.missing_binaries,
    )
    assert set(found.missing_binaries) <= {"cpio", "ctr", "rpm2cpio"}


def test_the_image_folder_is_the_runtimes(bare: Machine) -> None:
    bare.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///var/run/crio/crio.sock\n")
    assert system(bare).free_space[2].folder == "/var/lib/containers/storage"
    bare.write("/etc/containers/storage.conf", '[storage]\nrunroot = "/run/x"\ngraphroot = "/data/storage"\n')
    assert system(bare).free_space[2].folder == "/data/storage"
    bare.write("/etc/crio/crio.conf.d/10.conf", '[crio]\nroot = "/data/crio"\n# root = "/x"\nrunroot = "/run/x"\n')
    assert system(bare).free_space[2].folder == "/data/crio"
    bare.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///run/cri-dockerd.sock\n")
    assert system(bare).free_space[2].folder == "/var/lib/docker"
    bare.write("/etc/docker/daemon.json", '{"debug": true, "data-root": "/data/docker"}')
    assert system(bare).free_space[2].folder == "/data/docker"


def test_space_is_measured_where_the_files_are_written(bare):
    """As on Fedora CoreOS, the binaries are on another file system than /usr."""
    install_binaries(bare, "file:///releases", "/usr/local/kubernetes")
    sizes = {"/var/usrlocal": 3, "/etc/kubernetes/tmp": 4, "/var/backups/upgrade-cp": 5}
    for directory, mib in sizes.items():
        bare.must(f"mkdir -p {directory} && mount -t tmpfs -o size={mib}m tmpfs {directory}")
    bare.must("cd /usr/local; mv kubernetes /var/usrlocal && ln -s /var/usrlocal/kubernetes .")
    found = system(bare)
    assert found.programs == ("/var/usrlocal/kubernetes",)
    assert {room.mount: room.mib for room in found.free_space if room.mount != "/"} == sizes | {"/var/usrlocal": 2}


def test_mounts_of_one_device_share_its_space(bare):
    mounts = ("/dev/vda4 /var", "composefs /", "/dev/vda40 /data", "/dev/vda4 /etc", "/dev/vda40 /backups")
    mounts += ("/dev/vda4 /var", "/dev/vda40 /data")  # nodefs and imagefs
    bare.program("df", "#!/bin/sh\necho header\n" + "".join(f"echo {m.replace(' ', ' 9 1 8 1% ')}\n" for m in mounts))
    assert [room.mount for room in system(bare).free_space] == ["/var", "/", "/data", "/var", "/data"]


def test_the_image_folder_is_read_from_containerds_configuration(bare: Machine) -> None:
    config = '# root = "/x"\nversion = 3\n  root = \'/data/containerd\' # big\n[plugins.x]\n  root = "/not/this"\n'
    bare.write("/etc/containerd/config.toml", config)
    assert system(bare).free_space[2].folder == "/data/containerd"
    bare.write("/etc/containerd/config.toml", '[plugins.x]\nroot = "/not/this"\n')
    assert system(bare).free_space[2].folder == "/var/lib/containerd"


def test_free_space_is_that_of_the_folders_own_file_system(bare: Machine) -> None:
    bare.must("mkdir -p '/mnt/two words' /var/lib/containerd && mount -t tmpfs -o size=3m tmpfs /var/lib/containerd")
    room = system(bare).free_space[2]
    assert (room.mount, room.mib) == ("/var/lib/containerd", 3)


def test_the_kubelets_age_and_failed_units_are_read(bare: Machine) -> None:
    bare.write("/usr/bin/systemctl", SYSTEMCTL)
    started = bare.start("echo $$ >/kubelet-pid; exec sleep 60")
    try:
        wait_for_file(bare, "/kubelet-pid")
        found = system(bare)
        assert found.failed_units == ("docker.service",)
        assert found.kubelet_seconds in range(10)
    finally:
        bare.power_off(started)
    assert system(bare).kubelet_seconds is None


def test_the_holder_of_a_package_lock_is_named(bare: Machine) -> None:
    bare.write("/lock.py", LOCK)
    started = bare.start("exec python3 /lock.py")
    try:
        wait_for_file(bare, "/locked")
        (lock,) = system(bare).locks
        assert lock.file == "/var/lib/dpkg/lock-frontend"
        assert lock.seconds in range(60)
        assert lock.program.startswith("python3")
    finally:
        bare.power_off(started)
    assert system(bare).locks == ()


def test_a_lock_is_found_while_others_come_and_go(bare: Machine) -> None:
    bare.write("/lock.py", LOCK.replace("time.sleep(60)", OTHER_LOCKS))
    started = bare.start("exec python3 /lock.py")
    try:
        wait_for_file(bare, "/locked")
        looks = "for _ in $(seq 100); do lock_holders /var/lib/dpkg/lock-frontend /var/lib/dpkg/lock; done"
        assert bare.must(f". /srv/lib/file-locks.sh; {looks}").split()[1::2] == ["/var/lib/dpkg/lock-frontend"] * 100
    finally:
        bare.power_off(started)


def test_half_installed_packages_are_listed(machine: Machine) -> None:
    assert system(machine).broken == ()
    state = "s/^Status: .*/Status: install ok half-configured/"
    machine.must(f"sed -i '/^Package: kubectl$/,/^$/ {state}' /var/lib/dpkg/status")
    assert system(machine).broken == ("kubectl half-configured",)
    machine.must("mkdir -p /var/lib/dpkg/updates && touch /var/lib/dpkg/updates/0001")
    assert system(machine).broken == ("kubectl half-configured", "dpkg's-journal unfinished")


def test_a_machine_without_dpkg_is_recognised(bare: Machine) -> None:
    bare.must("rm /usr/bin/dpkg-query")
    assert not system(bare).dpkg


def test_leftover_folders_of_runs_are_listed(bare: Machine) -> None:
    assert system(bare).kept == ()
    bare.write(f"/var/lib/upgrade-cp/keep-{'a' * 32}/holds", "kubelet\n")
    bare.write(f"/var/lib/upgrade-cp/keep-{'b' * 32}/holds", "")
    assert system(bare).kept == (KeptDirectory(run="a" * 32, holds=True), KeptDirectory(run="b" * 32, holds=False))


def test_only_a_recent_trial_of_prepare_counts_as_prepared(bare: Machine) -> None:
    assert system(bare).prepared == ()
    kept = f"/var/lib/upgrade-cp/keep-{PREPARE_RUN_ID}"
    for path in (f"{kept}/tried-v1.37.3-as-1.36", f"{kept}/tried-v1.37.1", f"{kept[:-1]}a/tried-v1.37.2"):
        bare.write(path, "")
    bare.must(f"touch -d '8 days ago' {kept}/tried-v1.37.1")
    assert system(bare).prepared == ("v1.37.3",)


def test_the_kubelets_range_of_user_ids_is_read(bare: Machine) -> None:
    bare.program("getsubids", "#!/bin/sh\necho '0: kubelet 65536 4294901760'\n")
    assert system(bare).subordinate_ids is None, "a kubelet without a user of its own does not ask"
    bare.must("echo kubelet:x:990:990::/:/bin/false >>/etc/passwd")
    assert system(bare).subordinate_ids == (65536, 4294901760)


def test_missing_binaries_are_named(bare: Machine) -> None:
    bare.must("rm /usr/bin/tar /usr/bin/cmp /usr/bin/awk /usr/bin/findmnt")
    assert set(system(bare).missing_binaries) - {"cpio", "ctr", "rpm2cpio"} == {"tar", "cmp", "awk", "findmnt"}


def test_noexec_is_found_until_the_advised_mount_lifts_it(bare: Machine) -> None:
    bare.must("mount -t tmpfs -o noexec tmpfs /var/lib")
    assert system(bare).noexec_mount == "/var/lib"
    (finding,) = findings_of(with_host(sample_facts(), "w1", system=system(bare)), "noexec-mount")
    bare.must(finding.fix.split("`")[1])
    assert system(bare).noexec_mount == ""
    bare.must("cp /usr/bin/dash /var/lib/upgrade-cp && /var/lib/upgrade-cp/dash -c :")
