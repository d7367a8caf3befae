"""What a boot changes about names. The files are laid out as cloud-init and NetworkManager write them."""

import pytest

from kubectl_upgrade.model.host.system import LostName
from tests.node.manifests import manifest
from tests.support.checks import findings_of, with_host
from tests.support.node.kubeconfigs import kubeconfig
from tests.support.sample_facts import sample_facts

NAME = "api.k8s.example"
TEMPLATE = "/etc/cloud/templates/hosts.debian.tmpl"
USER_DATA = "/var/lib/cloud/instance/cloud-config.txt"
HOSTS = f"""\
# Your system has configured 'manage_etc_hosts' as True.
# a.) make changes to the master file in {TEMPLATE}
127.0.1.1 n1.example n1
127.0.0.1 localhost
192.0.2.5 {NAME} etcd.example registry.example unused.example
"""
SYSTEMCTL = """\
#!/bin/sh
case "$*" in
    *cloud-init.service*) cat /cloud-init-state ;;
    *UnitFileState*systemd-resolved.service*) printf 'Id=systemd-resolved.service\\nUnitFileState=disabled\\n' ;;
    *FragmentPath*kubelet* | *kubelet*FragmentPath*) echo /unit ;;
esac
"""
# DNS has the records in /dns. Like the real one, the stub resolver of systemd-resolved also answers from /etc/hosts.
GETENT = """\
#!/bin/sh
[ "$1" = -s ] || exec /usr/bin/getent -s files "$@"
! grep -q 127.0.0.53 /etc/resolv.conf || exec /usr/bin/getent -s files ahosts "$4"
grep -s " $4$" /dns
"""


@pytest.fixture
def node(bare):
    bare.must("rm -rf /etc/kubernetes /etc/cloud /etc/hosts /etc/resolv.conf; uname -n >/etc/hostname")
    bare.program("systemctl", SYSTEMCTL)
    bare.program("getent", GETENT)
    files = {
        "/unit": "[Service]\nExecStart=/usr/bin/kubelet --config=/var/lib/kubelet/config.yaml\n",
        "/cloud-init-state": "enabled\n",
        "/run/cloud-init/status.json": "{}",
        "/etc/cloud/cloud.cfg": "manage_etc_hosts: false\ncloud_init_modules:\n - bootcmd\n - update_etc_hosts\n",
        USER_DATA: "#cloud-config\n\n# from 1 files\n---\nmanage_etc_hosts: true\n...\n",
        TEMPLATE: f"127.0.1.1 {{{{fqdn}}}} {{{{hostname}}}}\n127.0.0.1 localhost\n# 192.0.2.5 {NAME}\n",
        "/etc/hosts": HOSTS,
        "/etc/resolv.conf": "nameserver 127.0.0.53\n",
        "/run/systemd/resolve/resolv.conf": "nameserver 192.0.2.53\n",
        "/etc/kubernetes/kubelet.conf": kubeconfig(f"https://{NAME}:6443"),
    }
    for path, text in files.items():
        bare.write(path, text)
    return bare


def levels(reboot):
    return [one.level.value for one in findings_of(with_host(sample_facts(), "cp1", reboot=reboot), "survives-reboot")]


def test_an_endpoint_that_is_only_in_a_managed_hosts_file_is_a_blocker(node):
    found = node.fact("reboot")
    assert found.lost_names == (LostName(NAME, "api", in_dns=False),)
    assert levels(found).count("blocker") == 1


def test_another_address_in_dns_is_a_warning(node):
    node.write("/dns", f"192.0.2.99 STREAM {NAME}\n")
    found = node.fact("reboot")
    assert found.lost_names == (LostName(NAME, "api", in_dns=True),)
    assert "blocker" not in levels(found)


def test_the_names_of_etcd_and_registries_are_needed_too(node):
    servers = "--etcd-servers=https://etcd.example:2379,https://192.0.2.7:2379"
    node.write("/etc/kubernetes/manifests/kube-apiserver.yaml", manifest("kube-apiserver", servers))
    node.write("/etc/containerd/certs.d/docker.io/hosts.toml", '[host."https://registry.example:5000"]\n')
    found = {one.name: one.purpose for one in node.fact("reboot").lost_names}
    assert found == {NAME: "api", "etcd.example": "etcd", "registry.example": "registry"}


HARMLESS = {
    "in DNS": f"echo 192.0.2.5 STREAM {NAME} >/dns",
    "in the template": f"echo 192.0.2.5 {NAME} >>{TEMPLATE}",
    "added by bootcmd": f"printf 'bootcmd:\\n- echo 192.0.2.5 {NAME} >>/etc/hosts\\n' >>{USER_DATA}",
    "only localhost is managed": f"sed -i s/true/localhost/ {USER_DATA}",
    "not managed": f"rm {USER_DATA}",
    "module removed": "sed -i '/update_etc_hosts/s/^/#/' /etc/cloud/cloud.cfg",
    "disabled by its file": "touch /etc/cloud/cloud-init.disabled",
    "disabled in systemd": "echo disabled >/cloud-init-state",
    "no data source": "rm /run/cloud-init/status.json",
    "an address": f"sed -i s/{NAME}/192.0.2.5/ /etc/kubernetes/kubelet.conf",
    "the node's own name": f"sed -i s/{NAME}/n1.example/ /etc/kubernetes/kubelet.conf",
}


@pytest.mark.parametrize("change", HARMLESS.values(), ids=HARMLESS)
def test_a_name_that_survives_is_not_reported(node, change):
    node.must(change)
    assert node.fact("reboot").lost_names == ()


def test_another_host_name_matters_unless_the_kubelet_overrides_it(node):
    before = node.fact("reboot")
    node.write("/etc/hostname", "# set by hand\nTemplate-VM\n")
    found = node.fact("reboot")
    assert (before.next_hostname, found.next_hostname) == ("", "template-vm")
    assert levels(found).count("warn") == levels(before).count("warn") + 1
    node.must("sed -i '$s/$/ --hostname-override=cp1/' /unit")
    assert node.fact("reboot").next_hostname == ""


def test_the_kubelets_resolver_must_start_at_boot(node):
    assert node.fact("reboot").off == ()
    node.write("/var/lib/kubelet/config.yaml", "resolvConf: /run/systemd/resolve/resolv.conf\n")
    assert node.fact("reboot").off == ("systemd-resolved.service",)


def test_a_nameserver_that_network_manager_does_not_know_is_lost(node):
    generated = "# Generated by NetworkManager\nnameserver 192.0.2.53\n"
    node.write("/run/NetworkManager/resolv.conf", generated)
    node.write("/etc/resolv.conf", f"{generated}nameserver 192.0.2.54\n")
    assert node.fact("reboot").lost_nameservers == ("192.0.2.54",)
    node.program("NetworkManager", "#!/bin/sh\necho dns=none\n")
    assert node.fact("reboot").lost_nameservers == ()


def test_a_mirror_of_crio_is_a_needed_name(node):
    node.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///var/run/crio/crio.sock\n")
    node.write("/etc/containers/registries.conf", '[[registry]]\nprefix = "a.test"\nlocation = "registry.example:5000"')
    node.write("/etc/containerd/certs.d/a.test/hosts.toml", 'server = "https://unused.example"\n')
    assert {one.name for one in node.fact("reboot").lost_names} == {NAME, "registry.example"}
