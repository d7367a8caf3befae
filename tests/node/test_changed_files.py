"""The fact `changed-files`, by the real dpkg."""

from tests.support.node.machine import Machine

UNIT = "lib/systemd/system/kubelet.service.d/10-kubeadm.conf"


def test_changed_files_are_found(machine: Machine) -> None:
    assert machine.fact("changed-files") == ()
    machine.must("echo '# mine' >>/usr/bin/kubelet")
    assert machine.fact("changed-files") == ("/usr/bin/kubelet",)


def test_files_of_units_count_where_systemd_uses_them(machine: Machine) -> None:
    """dpkg's own list of checksums decides what belongs to a package."""
    machine.write(f"/usr/{UNIT}", "[Service]\nEnvironment=KUBELET_EXTRA_ARGS=--hostname-override=w1\n")
    machine.must(
        f"echo /usr/{UNIT} >>/var/lib/dpkg/info/kubeadm.list; "
        f"echo '00000000000000000000000000000000  usr/{UNIT}' >>/var/lib/dpkg/info/kubeadm.md5sums"
    )
    assert machine.fact("changed-files") == (f"/usr/{UNIT}",)
    machine.must("mkdir -p /etc/systemd/system/kubelet.service.d")
    machine.must(f"cp /usr/{UNIT} /etc/systemd/system/kubelet.service.d/")
    assert machine.fact("changed-files") == ()


def test_plain_files_belong_to_no_package(bare: Machine) -> None:
    assert bare.fact("changed-files") == ()


def test_untouched_packages_are_not_hashed(machine: Machine) -> None:
    machine.program("dpkg", '#!/bin/sh\necho "$*" >>/calls\nexec /usr/bin/dpkg "$@"\n')
    machine.must("touch /usr/bin/kubelet")
    assert machine.fact("changed-files") == ()
    assert machine.must("cat /calls") == "--verify kubelet\n"


def test_a_change_that_keeps_size_and_mtime_is_found(machine: Machine) -> None:
    machine.must("cd /usr/bin && cp -p kubelet /old && tr a b </old >kubelet && touch -r /old kubelet")
    assert machine.fact("changed-files") == ("/usr/bin/kubelet",)
