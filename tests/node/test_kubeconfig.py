"""API requests from a node with the users of its kubeconfigs, sent by the real curl."""

import base64
import ssl
import subprocess
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

import pytest

from kubectl_upgrade.model.cluster.apiserver import ApiUse
from tests.node.manifests import manifest

KUBELET, ADMIN = "system:node:cp1", "kubernetes-admin"
CURRENT = "/var/lib/kubelet/pki/kubelet-client-current.pem"
VERSION = b'{"major":"1","minor":"36","gitVersion":"v1.36.3"}\n'
CONFIGURATION = '{"data": {"ClusterConfiguration": "kubernetesVersion: v1.36.3\\n"}}'
FOR_ADMIN = {
    "/api/v1/namespaces/kube-system": (200, b'{"kind":"Namespace"}'),
    "/api/v1/nodes/cp1/proxy/healthz": (200, b"ok"),
    "/api/v1/nodes/w1/proxy/healthz": (401, b"Unauthorized\n"),
    "/api/v1/nodes/w2/proxy/healthz": (503, b'{"kind":"Status","message":"error trying to reach service: EOF"}\n'),
}


class ApiServer(BaseHTTPRequestHandler):
    """Answers what the client's user may read, with the rights of kubeadm clusters since v1.36.1."""

    unanswered = 0
    """how many connections are cut next"""
    missing_bytes = 0
    """how much of each response's body is not sent"""

    def do_GET(self):
        if ApiServer.unanswered:
            ApiServer.unanswered -= 1
            self.close_connection = True
            return
        user = dict(pair for (pair,) in self.connection.getpeercert()["subject"])["commonName"]
        allowed = self.path in {"/readyz", "/version"} or (user, self.path) == (ADMIN, "/metrics")
        status = 200 if allowed else 403
        body = VERSION if self.path == "/version" else f"{user} asks for {self.path}".encode()
        if user == ADMIN and self.path in FOR_ADMIN:
            status, body = FOR_ADMIN[self.path]
        self.send_response(status)
        # Like the real API server, mark where the body ends. Otherwise curl cannot tell that it is complete.
        self.send_header("Content-Length", str(len(body) + self.missing_bytes))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        """Print nothing."""


def _openssl(folder, *words):
    subprocess.run(["openssl", *words], cwd=folder, check=True, capture_output=True, timeout=30)


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    """A certificate authority, the API server's certificate, and one for each user."""
    folder = tmp_path_factory.mktemp("pki")
    new = ("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1")
    _openssl(folder, *new, "-subj", "/CN=kubernetes", "-keyout", "ca.key", "-out", "ca.crt")
    for name, user in (("server", "kube-apiserver"), ("kubelet", KUBELET), ("admin", ADMIN)):
        extension = ("-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE")
        signed = ("-CA", "ca.crt", "-CAkey", "ca.key")
        _openssl(
            folder, *new, *signed, "-subj", f"/CN={user}", *extension, "-keyout", f"{name}.key", "-out", f"{name}.crt"
        )
    return folder


@pytest.fixture(scope="module")
def port(pki):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pki / "server.crt", pki / "server.key")
    context.load_verify_locations(pki / "ca.crt")
    context.verify_mode = ssl.CERT_REQUIRED
    server = ThreadingHTTPServer(("127.0.0.1", 0), ApiServer)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    thread = Thread(target=server.serve_forever)
    thread.start()
    yield server.server_port
    server.shutdown()
    thread.join()
    server.server_close()


def _kubeconfig(pki, **user):
    authority = base64.b64encode((pki / "ca.crt").read_bytes()).decode()
    lines = [f"    {key.replace('_', '-')}: {value}" for key, value in user.items()]
    return "\n".join(
        ["clusters:", "- cluster:", f"    certificate-authority-data: {authority}", "users:", "- user:", *lines, ""]
    )


def _embedded(pki, name):
    def encoded(file):
        return base64.b64encode((pki / file).read_bytes()).decode()

    data = {"client_certificate_data": encoded(f"{name}.crt"), "client_key_data": encoded(f"{name}.key")}
    return _kubeconfig(pki, **data)


@pytest.fixture
def control_plane(bare, pki, port):
    """The kubelet's certificate and key share a file, as kubeadm leaves them. The administrator's are embedded."""
    ApiServer.missing_bytes, ApiServer.protocol_version = 0, "HTTP/1.0"
    bare.write(CURRENT, (pki / "kubelet.crt").read_text() + (pki / "kubelet.key").read_text())
    bare.write("/etc/kubernetes/kubelet.conf", _kubeconfig(pki, client_certificate=CURRENT, client_key=CURRENT))
    bare.write("/etc/kubernetes/admin.conf", _embedded(pki, "admin"))
    flags = manifest("kube-apiserver", "--advertise-address=127.0.0.1", f"--secure-port={port}")
    bare.write("/etc/kubernetes/manifests/kube-apiserver.yaml", flags)
    return bare


def test_the_kubelets_user_can_ask_for_readiness(control_plane):
    assert control_plane.fact("apiserver").ready
    control_plane.write("/etc/kubernetes/kubelet.conf", "clusters: []\n")
    assert not control_plane.fact("apiserver").ready


@pytest.mark.parametrize("protocol", ["HTTP/1.1", "HTTP/1.0"], ids=["connection kept", "connection closed"])
def test_the_version_is_read_after_the_readiness(control_plane, protocol):
    ApiServer.protocol_version = protocol
    found = control_plane.fact("apiserver")
    assert (found.ready, str(found.version)) == (True, "v1.36.3")


def test_an_administrator_asks_for_a_kubelet_with_another_login(control_plane):
    control_plane.write("/etc/kubernetes/kubelet.conf", "users:\n- user:\n    exec: {command: /usr/bin/identity}\n")
    assert control_plane.fact("apiserver").ready


def test_an_embedded_certificate_is_used(control_plane, pki):
    control_plane.write("/etc/kubernetes/kubelet.conf", _embedded(pki, "kubelet"))
    assert control_plane.fact("apiserver").ready


def test_embedded_data_override_files(control_plane, pki):
    """As in every client: a file named beside embedded data is ignored."""
    lines = f"    client-certificate: {CURRENT}\n    client-key: {CURRENT}\n"
    control_plane.write("/etc/kubernetes/admin.conf", _embedded(pki, "admin") + lines)
    assert control_plane.fact("deprecated-apis") == ApiUse(deprecated=(), stored=())


def test_the_certificate_that_a_kubelet_starts_with_is_listed_if_not_renewed(control_plane, pki):
    control_plane.must("rm /etc/kubernetes/manifests/kube-apiserver.yaml")
    assert [one.name for one in control_plane.fact("certificates").certificates] == ["kubelet"]
    control_plane.write("/etc/kubernetes/kubelet.conf", _embedded(pki, "kubelet"))
    assert [one.name for one in control_plane.fact("certificates").certificates] == ["kubelet"]
    control_plane.write("/etc/kubernetes/kubelet.conf", _embedded(pki, "admin"))
    assert [one.name for one in control_plane.fact("certificates").certificates] == ["kubelet", "kubelet.conf"]


@pytest.mark.parametrize(("unanswered", "found"), [(0, "False"), (2, "False"), (3, "did not answer")])
def test_a_kubelet_with_an_embedded_certificate_asks_for_its_configuration(control_plane, pki, port, unanswered, found):
    """The server refuses everybody. A load balancer may cut a connection, and the kubelet would ask again."""
    ApiServer.unanswered = unanswered
    conf = _embedded(pki, "kubelet").replace("clusters:\n- cluster:\n", "clusters:\n- cluster:\n    server: SERVER\n")
    control_plane.write("/etc/kubernetes/kubelet.conf", conf.replace("SERVER", f"https://127.0.0.1:{port}"))
    assert found in str(control_plane.fact("kubelet-config-access"))


def test_only_the_administrator_may_read_metrics(control_plane, pki):
    assert control_plane.fact("deprecated-apis") == ApiUse(deprecated=(), stored=())
    control_plane.write("/etc/kubernetes/admin.conf", _embedded(pki, "kubelet"))
    assert "/metrics answered 403" in control_plane.fact("deprecated-apis").reason


def test_each_kubelet_is_asked_through_the_api_server(control_plane):
    answers = {one.node: str(one) for one in control_plane.fact("kubelet-access", "cp1", "w1", "w2")}
    assert answers == {
        "cp1": "HTTP 200 ok",
        "w1": "HTTP 401 Unauthorized",
        "w2": "HTTP 503 error trying to reach service: EOF",
    }
    assert "invalid node name" in control_plane.fact("kubelet-access", "w1/../..").reason


def test_a_rejected_administrator_says_nothing_about_kubelets(control_plane, pki):
    control_plane.write("/etc/kubernetes/admin.conf", _embedded(pki, "kubelet"))
    assert "403" in control_plane.fact("kubelet-access", "cp1").reason


def test_truncated_metrics_are_not_used(control_plane):
    ApiServer.missing_bytes = 1
    assert "/metrics answered 200, curl exited with" in control_plane.fact("deprecated-apis").reason


def test_a_refusal_names_the_address(control_plane, port):
    address = f"https://127.0.0.1:{port}/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
    assert f"{address} answered 403" in control_plane.fact("rendered").reason
