"""tools/one-node-test.sh creates, upgrades and rolls back a cluster on a bare node, with the lab's mirrors."""

import sys
from pathlib import Path

import pytest

from tests.e2e.support.archive import ARCHIVE, current_archive
from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.effects import recording
from tests.lab import kubeadm, machine
from tests.lab.add_ons import images, manifests
from tests.lab.spec import GATEWAY, REPOSITORY_PORT
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "`tools/one-node-test.sh` works on a bare node with the lab's packages and images. It skips swap, kernel "
        "modules and containerd's configuration there."
    ),
    "nodes": ["1+0"],
    "versions": "v1.33 to v1.34",
    "has": ["containerd 2", "flannel"],
}

ROOT = Path(__file__).parents[2]
# The script's default versions need cgroup v2, which the lab's containers lack.
OLD, NEW = Version.parse("v1.33.4"), Version.parse("v1.34.3")
COMMAND = (
    f"sudo sh /srv/one-node-test.sh --destroy-this-machine --archive /srv/{ARCHIVE.name}"
    f" --from {OLD} --to {NEW}"
    f" --repository http://{GATEWAY}:{REPOSITORY_PORT} --image busybox:{images.TAG}"
    " --cni-manifest /srv/flannel.yaml --kubeadm-config /srv/kubeadm.yaml"
)


def test_the_script_passes_and_then_refuses_the_cluster_that_it_has_created():
    archive = current_archive()
    spec = {"version": OLD, "also": (NEW,), "source": OWN_SOURCES, "has_endpoint": False}
    with new_cluster("the one-node script", 1, 0, layout="bare", like_ubuntu=True, **spec) as lab:
        # in a container, the script must leave the swap of the lab's machine alone
        lab.run("cp1", "systemd-detect-virt --container && ! command -v kubeadm")
        files = {
            "one-node-test.sh": (ROOT / "tools/one-node-test.sh").read_bytes(),
            archive.name: archive.read_bytes(),
            "flannel.yaml": manifests.flannel(lab.place.kubectl).encode(),
            "kubeadm.yaml": kubeadm.init_config(lab.spec, kubeadm.Secrets.new()).encode(),
        }
        for file, content in files.items():
            (machine.root(lab.place, lab.nodes[0]) / "srv" / file).write_bytes(content)

        recording.without_list(lab)  # the script makes and applies its plans by itself
        done = lab.run("cp1", f"{COMMAND} 2>&1", user="ops", limit=3000, check=False)
        sys.stdout.write(f"ops@cp1:~$ {COMMAND}\n{done.out}[exit {done.code}]\n")
        assert done.code == 0
        assert lines_with(done.out.splitlines()[-1], "PASSED", str(OLD), str(NEW))
        assert lines_with(done.out, "Upgraded 1 node", "All workloads", "healthy")
        assert lines_with(done.out, "Rolled back 1 node", "All workloads", "healthy")
        assert str(OLD) in lab.run("cp1", "/proc/$(pgrep -xo kube-apiserver)/exe --version").out

        again = lab.run("cp1", COMMAND, user="ops", check=False)
        sys.stdout.write(f"ops@cp1:~$ {COMMAND}\n{again.err}[exit {again.code}]\n")
        assert again.code == 2
        assert "/etc/kubernetes/admin.conf" in again.err
