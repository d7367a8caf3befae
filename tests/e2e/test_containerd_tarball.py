"""Nodes that got containerd from a tarball move to 2.3."""

import shutil

import pytest

from tests.e2e.support.containerd import assert_all_run, cluster, plan
from tests.e2e.support.operator import Operator
from tests.lab import binaries, machine, services
from tests.lab import containerd_releases as releases
from tests.lab.containerd_releases import NEW
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A tarball takes containerd from 1.6 and from 2.2 to 2.3.",
    "nodes": ["1+1"],
    "versions": "v1.36",
    "has": ["containerd 1.6", "containerd 2"],
}

FROM_TARBALL = """
cp /usr/bin/{containerd,ctr,containerd-shim-runc-v2} /usr/local/bin/
sed s,/usr/bin/,/usr/local/bin/, /lib/systemd/system/containerd.service >/etc/systemd/system/containerd.service
systemctl daemon-reload && systemctl restart containerd
"""


@pytest.mark.parametrize("ubuntu", [False, True], ids=["from-1.6", "from-2.2-with-systemd-cgroups"])
def test_a_tarball_from_a_mirror(tmp_path, ubuntu):
    with cluster(1, 1, like_ubuntu=ubuntu) as (lab, _):
        shutil.copytree(releases.tarball(lab.cache, releases.binaries(lab.cache), NEW), lab.place.www / "containerd")
        services.start(lab.place, lab.spec, services.RELEASES)
        url = f"{binaries.MIRROR.partition('/release/')[0]}/containerd/{releases.TARBALL}"
        for node in lab.nodes:
            for name, content in binaries.curl_files(lab.place).items():
                (machine.root(lab.place, node) / name).write_bytes(content)
            lab.run(node.name, f"{FROM_TARBALL}mkdir -p /etc/upgrade-cp; echo '{url}' >/etc/upgrade-cp/containerd")
        operator = Operator(lab, tmp_path / "state")
        assert lines_with(plan(operator, "--containerd", "2.3.7", code=4)[1], "2.3.7", "404")
        operator.run("apply", plan(operator, "--containerd", NEW)[0], "--yes")
        assert_all_run(lab, NEW)
        assert operator.skipped() == []
        assert NEW in lab.run("w1", "/usr/local/bin/containerd-shim-runc-v2 -v").out
        assert "nothing to do" in plan(operator, "--containerd", NEW)[1]
