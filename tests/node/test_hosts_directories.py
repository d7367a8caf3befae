"""A mirror in certs.d counts only if containerd reads that directory. The judge is a pull by the real containerd."""

import pytest

from tests.support.node import containerd
from tests.support.node.registries import pull, registries

CERTS = "/etc/containerd/certs.d"
# nothing listens there
IMAGE = "127.0.0.1:1/app"


@pytest.mark.parametrize("version", ["1.6.20", "2.2.1"])
def test_an_image_is_offered_only_if_containerd_can_pull_it(overlays, version):
    results = {}
    with overlays.boot(f"mirrors-{version}", offline=True) as node, registries(node):
        node.write(f"{CERTS}/127.0.0.1:1/hosts.toml", '[host."http://mirror.example:5001"]\n')
        containerd.start(node)
        node.must("kill -KILL $(cat /containerd.pid); rm /containerd.pid")
        for number, path in enumerate((CERTS, "", f"{CERTS}:/etc/docker/certs.d")):
            node.write(containerd.CONFIG, f'version = 2\n[{containerd.CRI}.registry]\nconfig_path = "{path}"\n')
            containerd.restart(node, version)
            (seen,) = node.fact("images", f"{IMAGE}{number}:1").values()
            results[path] = (seen.state == "offered", pull(node, f"{IMAGE}{number}") is not None)
    assert set(results.values()) == {(True, True), (False, False)}, results
