"""The real kubeadm gets the node's answers from systemctl while it works on a copy of the node's files."""

import pytest

from tests.support.node.kubeadm_worker import ACTION, COPY, SYSTEMCTL, node, objects
from tests.support.node.rendered import control_plane, layers

__all__ = ["control_plane", "layers", "node", "objects"]  # fixtures


@pytest.mark.parametrize("script", [COPY, "render_kubelet kubeadm"], ids=["copy", "overlay"])
@pytest.mark.parametrize("state", ["active", "inactive"])
def test_the_kubelet_gets_resolv_conf_if_systemd_resolved_is_active(node, script, state):
    node.write("/resolved", f"{state}\n")
    written = node.must(f"{ACTION}; {script}")
    assert "healthzPort: 10248" in written
    assert ("resolvConf: /run/systemd/resolve/resolv.conf" in written) == (state == "active")


@pytest.mark.parametrize("sandbox", ["begin_node_copy; run_in_node_copy", "run_on_overlay '\"$@\"'"])
def test_nothing_is_restarted_from_a_sandbox(bare, sandbox):
    bare.must("mkdir -p /etc/kubernetes/pki /var/lib/kubelet/pki; readlink /proc/self/ns/pid >/pid-namespace")
    bare.program("systemctl", SYSTEMCTL)
    calls = "systemctl daemon-reload || systemctl restart kubelet || systemctl status kubelet"
    bare.must(f"{ACTION}; : >/calls; {sandbox} sh -c '{calls}'")
    assert bare.must("cat /calls") == "status kubelet\n"
