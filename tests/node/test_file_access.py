"""curl and tar try the paths that steps pass to them. Running them as another user stands in for a security profile."""

import pytest

from tests.node.manifests import manifest
from tests.support.checks import findings_of, with_host
from tests.support.sample_facts import sample_facts

PKI = "/etc/kubernetes/pki"
MANIFESTS = "/etc/kubernetes/manifests"
CONFINED = '#!/bin/sh\nexec setpriv --reuid=65534 /usr/bin/"${0##*/}" "$@"\n'


@pytest.fixture
def node(bare):
    bare.must("rm -rf /etc/kubernetes /var/lib/upgrade-cp")
    bare.write(f"{MANIFESTS}/kube-apiserver.yaml", manifest("kube-apiserver", "--etcd-keyfile=/etc/etcd/client.key"))
    bare.write(f"{MANIFESTS}/etcd.yaml", manifest("etcd"))
    for file in ("ca.crt", "apiserver-kubelet-client.key", "etcd/healthcheck-client.key"):
        bare.write(f"{PKI}/{file}", "PEM", 0o600)
    bare.write("/etc/etcd/client.key", "PEM", 0o600)
    return bare


def denied(node):
    return {(one.binary, one.directory) for one in node.fact("system").denied}


def test_unconfined_binaries_pass_and_leave_nothing(node):
    node.must("mount -t tmpfs tmpfs /run")  # hides the files of other tests, which run probes on this machine
    listing = "find /var/lib /var/backups /run -maxdepth 2 -name '*upgrade-cp*'"
    before = node.must(listing)
    assert denied(node) == set()
    assert node.must(listing) == before


def test_a_confined_curl_is_a_blocker_that_names_the_profile(node):
    node.program("curl", CONFINED)
    node.write("/sys/kernel/security/apparmor/profiles", "tar (complain)\ncurl (enforce)\n")
    paths = {"/dev/fd", PKI, f"{PKI}/etcd", "/run", "/var/lib/upgrade-cp"}
    assert denied(node) == {("curl", path) for path in paths}
    (finding,) = findings_of(with_host(sample_facts(), "cp1", system=node.fact("system")), "file-access")
    assert (finding.level.value, finding.node) == ("blocker", "cp1")
    assert "AppArmor" in finding.message
    assert "/etc/apparmor.d/local/curl" in finding.fix


def test_the_credentials_of_an_external_etcd_are_tried(node):
    node.program("curl", CONFINED)
    node.must(f"rm {MANIFESTS}/etcd.yaml")
    assert ("curl", "/etc/etcd") in denied(node)


def test_a_confined_tar_is_found(node):
    node.program("tar", CONFINED)
    assert denied(node) == {("tar", PKI), ("tar", "/var/backups/upgrade-cp")}
