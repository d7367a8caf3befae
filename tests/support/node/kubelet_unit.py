"""The kubelet's systemd unit and flag files, with a stand-in for systemctl."""

UNIT = "/usr/lib/systemd/system/kubelet.service"
DROP_IN = "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf"
FLAGS = "/var/lib/kubelet/kubeadm-flags.env"
EXTRA = "/etc/default/kubelet"
FILES = {
    UNIT: "[Service]\nExecStart=/usr/bin/kubelet\n",
    DROP_IN: f"""\
[Service]
Environment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/b --kubeconfig=/k" KUBELET_CONFIG_ARGS=--config=/c
# Environment=KUBELET_CONFIG_ARGS=--removed
EnvironmentFile=-{FLAGS}
EnvironmentFile=-{EXTRA}
ExecStart=
ExecStart=/usr/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS \\
    $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS $NEVER_SET
""",
    FLAGS: 'KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///run/c.sock"\n',
    EXTRA: "KUBELET_EXTRA_ARGS=--node-labels='a=b c' --v 2  \n",
}
SYSTEMCTL = f"""\
#!/bin/sh
case "$*" in *FragmentPath*) echo {UNIT} ;; *DropInPaths*) echo {DROP_IN} ;; *) exit 1 ;; esac
"""

# /proc names the program that runs, so that no script will do
KUBELET = """\
#include <stdio.h>
#include <unistd.h>
int main(int words) { return words > 1 ? puts("Kubernetes v1.34.4") < 0 : pause(); }
"""
