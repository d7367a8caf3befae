"""Follows docs/guides/packages.md. The lab's repository and registry run only during `download`."""

import shlex
import subprocess
import sys
from contextlib import contextmanager

import pytest

from tests.e2e.support.background_client import in_background
from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import Operator
from tests.lab import authority, faults, https, services, tutorial
from tests.lab.spec import GATEWAY
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.downloads import redirect_skopeo
from tests.support.node.oci import oci_archive
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "Without a repository or a registry, a downloads directory upgrades and rolls back a cluster. Its uploads "
        "survive a cut connection, a killed client and the garbage collection of images."
    ),
    "nodes": ["1+0", "1+1"],
    "versions": "v1.32 to v1.34",
    "has": ["apt", "dnf on Debian", "plain binaries", "containerd 1.6", "containerd 2"],
}

OLD, NEW = "v1.33.4", "v1.34.3"
SERVER = f"https://{GATEWAY}:{https.PORT}"
CONTROL = "example.invalid/unpinned:1"
KUBELET_CONFIG = "/var/lib/kubelet/config.yaml"


@contextmanager
def connected(lab, directory):
    pair = authority.pair(lab.place, "downloads", f"IP:{GATEWAY}")
    serve = [sys.executable, https.__file__, GATEWAY, pair, lab.place.www]
    with pytest.MonkeyPatch.context() as environment, subprocess.Popen(serve, stderr=subprocess.DEVNULL) as server:
        environment.setenv("SSL_CERT_FILE", str(authority.certificate_of(lab.place)))
        redirect_skopeo(directory, environment, f"{GATEWAY}:5000")
        try:
            services.start(lab.place, lab.spec, services.REGISTRY)
            yield
        finally:
            server.kill()
            services.stop(services.REGISTRY)


def carry_across(operator, directory, *flags, via=()):
    """Returns the second plan, and the flags that apply it."""
    for name in (services.REGISTRY, services.REPOSITORY, services.RELEASES):
        services.stop(name)
    first, downloads = directory / "first.yaml", str(directory / "downloads")
    operator.plan(first, *via, *flags, code=4)
    with connected(operator.lab, directory):
        packages = f"--packages-url={SERVER}/core:/stable:/v{{minor}}"
        binaries = f"--binaries-url={SERVER}/release/v{{version}}/bin/linux/{{arch}}"
        digest = operator.run("download", str(first), downloads, packages, binaries).stdout.strip()
    flags = (*flags, "--downloads-dir", downloads)
    plan = str(operator.plan(directory / "p.yaml", *via, *flags))
    assert lines_with(operator.run("show", plan).stdout, "Downloads", digest)
    return plan, flags


def apply(operator, plan, flags, version):
    assert lines_with(operator.run("apply", plan, "--yes", *flags).stderr, "All workloads", "healthy")
    assert {operator.lab.api.get("/version")["gitVersion"], *kubelet_versions(operator.lab).values()} == {version}
    assert operator.skipped() == []


def await_transfer(lab, pattern):
    """Until cp1 is receiving such a file. Its temporary name ends with a process ID."""
    lab.run("cp1", f"until ls /var/lib/upgrade-cp/keep-*/uploads/{pattern}.[0-9]* 2>/dev/null; do sleep 0.05; done")


def collect_images(lab):
    """The kubelet of w1 deletes every image that it may."""
    archive = oci_archive({"linux/amd64": [{"file": ""}]}, CONTROL)
    lab.run("w1", f"echo {archive.hex().upper()} | basenc -d --base16 | ctr -n k8s.io images import -")
    settings = "imageGCHighThresholdPercent: 1\nimageGCLowThresholdPercent: 0\nimageMinimumGCAge: 1ns"
    lab.run("w1", f"sed -i.saved '/^imageGC/d; /^imageMinimumGC/d' {KUBELET_CONFIG}")
    lab.run("w1", f"echo '{settings}' >>{KUBELET_CONFIG}; systemctl restart kubelet")
    until("the collection", 420, lambda: lab.run("w1", f"ctr -n k8s.io images ls -q name=={CONTROL}").out, every=5)
    lab.run("w1", f"mv {KUBELET_CONFIG}.saved {KUBELET_CONFIG}; systemctl restart kubelet")
    return lab.run("w1", "ctr -n k8s.io images ls -q").out.split()


def roll_back_from_a_new_shell(operator, directory):
    """The two commands of docs/guides/rollback.md, without the upgrade's state or flags, and one correction."""
    back = directory / "rollback.yaml"
    assert "--downloads-dir" in operator.run("rollback", "-o", str(back), code=2).stderr
    assert not back.exists()
    planned = operator.run("rollback", "-o", str(back), "--downloads-dir", str(directory / "downloads"))
    (suggested,) = lines_with(planned.stderr, "kubectl upgrade-cp apply")
    *flags, plan = shlex.split(suggested.partition("kubectl upgrade-cp apply")[2])
    apply(operator, plan, flags, OLD)


def test_apt_upgrades_despite_interruptions_and_rolls_back(tmp_path):
    with new_cluster("an air gap with apt", 1, 1, like_ubuntu=True, **DOWNLOADED_HOP) as lab:
        operator = Operator(lab, tmp_path / "state")
        plan, flags = carry_across(operator, tmp_path)
        index = tmp_path / "downloads/deb/v1.34/Packages"
        intact = index.read_bytes()
        index.write_bytes(b"p" + intact[1:])
        assert lines_with(operator.run("prepare", plan, *flags, code=4).stderr, "deb/v1.34/Packages", "changed")
        index.write_bytes(intact)

        with in_background(operator, "prepare", plan, *flags):
            await_transfer(lab, "deb/*/amd64/kubectl*.deb")
        with in_background(operator, "prepare", plan, *flags) as client:
            await_transfer(lab, "image/amd64/kube-*/*.tar")
            with faults.ssh_cut(lab, "cp1"):
                until("a retry", 120, lambda: "" if lines_with(client.output, "uploading", "again") else "none")
            assert client.wait() == 0
        assert f"registry.k8s.io/kube-proxy:{NEW}" in collect_images(lab)
        lab.wait_settled()
        apply(operator, plan, flags, NEW)

        lab.run("cp1", f"ctr -n k8s.io images rm --sync registry.k8s.io/kube-apiserver:{OLD}")
        roll_back_from_a_new_shell(Operator(lab, tmp_path / "other-state"), tmp_path)


def test_dnf_upgrades_with_a_sudo_password(tmp_path):
    with new_cluster("an air gap with dnf", 1, 0, packages="dnf", **DOWNLOADED_HOP) as lab:
        operator, password = Operator(lab, tmp_path / "state"), tmp_path / "password"
        password.touch(0o600)
        password.write_text(tutorial.require_sudo_password(lab))
        apply(operator, *carry_across(operator, tmp_path, "--sudo-password-file", str(password)), NEW)


def test_plain_binaries_take_two_hops_and_the_worker_only_one(tmp_path):
    versions = DOWNLOADED_HOP | {"version": Version(1, 32, 3), "also": (Version.parse(OLD), Version.parse(NEW))}
    with new_cluster("an air gap with binaries", 1, 1, packages="binary", **versions) as lab:
        operator = Operator(lab, tmp_path / "state")
        apply(operator, *carry_across(operator, tmp_path, via=("--via", OLD)), NEW)
