"""A worker on which the real kubeadm upgrades the kubelet's files, with a stand-in for the API server."""

import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.support.node.machine import KEEP

PKI = "/etc/kubernetes/pki"
KUBELET = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\ncgroupDriver: systemd\n"
EVICTION = "evictionHard: {pid.available: 5%}\n"
CLUSTER = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: {}\n"
CLUSTER += "proxy: {{disabled: true}}\n"
SOCKET = "unix:///run/containerd/containerd.sock"
NODE = {
    "name": "n1",
    "labels": {"kubernetes.io/hostname": "n1"},
    "annotations": {"kubeadm.alpha.kubernetes.io/cri-socket": SOCKET},
}
KUBECONFIG = f"""\
apiVersion: v1
kind: Config
clusters: [{{name: c, cluster: {{server: "https://127.0.0.1:PORT", certificate-authority: {PKI}/ca.crt}}}}]
users: [{{name: u, user: {{client-certificate: {PKI}/n1.crt, client-key: {PKI}/n1.key}}}}]
contexts: [{{name: x, context: {{cluster: c, user: u}}}}]
current-context: x
"""
CERTIFICATES = f"""
rm -rf /etc/kubernetes/manifests/*; mkdir -p {PKI} /var/lib/kubelet/pki; cd {PKI}
new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
$new -subj /CN=ca -addext subjectAltName=IP:127.0.0.1 -keyout ca.key -out ca.crt
$new -subj /O=system:nodes/CN=system:node:n1 -keyout n1.key -out n1.crt
"""
# like the real one, it cannot reach systemd from another PID namespace
SYSTEMCTL = """\
#!/bin/sh
[ "$(readlink /proc/self/ns/pid)" = "$(cat /pid-namespace)" ] || { echo "Failed to connect to bus" >&2; exit 1; }
echo "$*" >>/calls
[ "$*" != "is-active systemd-resolved" ] || cat /resolved
"""
ACTION = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include node-copy render-kubelet; kubeadm=kubeadm"
# prints the new config.yaml, and leaves the other output in /messages
COPY = (
    "begin_node_copy; (renew_kubelet_settings none) >/messages || { cat /messages; exit 1; }; finish_node_copy; "
    "cat $node_copy/var/lib/kubelet/config.yaml"
)


class Api(BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length") or 0))
        found = self.server.objects.get(self.path.partition("?")[0].rpartition("/")[2])
        body = found or {"kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}
        text = json.dumps({"apiVersion": "v1", **body}).encode()
        self.send_response(200 if found else 404)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def do_PATCH(self):
        self.do_GET()

    def log_message(self, *_):
        pass


@pytest.fixture
def objects(control_plane):
    """What the API server has, by name."""
    cluster = CLUSTER.format(control_plane.must("kubeadm version -o short").strip())
    return {
        "kubeadm-config": {"kind": "ConfigMap", "data": {"ClusterConfiguration": cluster}},
        "kubelet-config": {
            "kind": "ConfigMap",
            "data": {"kubelet": KUBELET + EVICTION},
        },
        "n1": {"kind": "Node", "metadata": NODE},
        "version": {"major": "1"},
    }


@pytest.fixture
def node(control_plane, objects):
    """A node whose ConfigMap kubelet-config has no resolvConf, as after `kubeadm init` of v1.37.1 and later."""
    control_plane.must(f"{CERTIFICATES}readlink /proc/self/ns/pid >/pid-namespace")
    control_plane.must("rm /usr/local/bin/curl")
    control_plane.program("systemctl", SYSTEMCTL)
    control_plane.write("/var/lib/kubelet/config.yaml", KUBELET)
    control_plane.write("/var/lib/kubelet/instance-config.yaml", f"{KUBELET}containerRuntimeEndpoint: {SOCKET}\n")
    control_plane.write("/var/lib/kubelet/kubeadm-flags.env", 'KUBELET_KUBEADM_ARGS="--v=2"\n')
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(control_plane.file(f"{PKI}/ca.crt"), control_plane.file(f"{PKI}/ca.key"))
    with ThreadingHTTPServer(("127.0.0.1", 0), Api) as server:
        server.objects = objects
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        control_plane.write("/etc/kubernetes/kubelet.conf", KUBECONFIG.replace("PORT", str(server.server_port)))
        yield control_plane
        server.shutdown()
