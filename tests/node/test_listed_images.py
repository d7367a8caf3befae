"""`show --downloads` lists the same images as the real kubeadm."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.rules import images_with
from kubectl_upgrade.simulation.sample import sample
from tests.cli.program import run_program
from tests.support.node.kubeadm_versions import install_kubeadm
from tests.support.operator import Operator

KUBEADM = "/opt/kubeadm/usr/bin/kubeadm"


# without v1.36.3, which the lab may have built from the source of v1.37
@pytest.mark.parametrize("target", ["v1.29.4", "v1.31.4", "v1.33.4", "v1.34.3", "v1.37.3"])
async def test_the_images_are_those_of_kubeadm(bare, target):
    install_kubeadm(bare, target)
    version = Version.parse(target)
    plan = await Operator(sample(1, 0, f"{version.line}.0")).plan(target)
    flags = () if images_with(version) else ("--kubeadm", bare.file(KUBEADM))
    listing = f"{KUBEADM} config images list --kubernetes-version {target} 2>/dev/null"
    for repository in ("registry.k8s.io", "mirror.example:5000/k8s"):
        configuration = replace(plan.cluster_configuration, image_repository=repository)
        text = write(replace(plan, cluster_configuration=configuration))
        done = run_program("show", "--downloads", "-", *flags, stdin=text)
        assert done.returncode == 0, done.stderr
        rows = [line.split() for line in done.stdout.splitlines() if line.startswith("image ")]
        pulled = bare.must(f"{listing} --image-repository {repository}").split()
        assert {f"{name}:{tag}" for _, name, tag, _ in rows} == set(pulled)
        assert {f"{source}:{tag}" for _, _, tag, source in rows} == set(bare.must(listing).split())
