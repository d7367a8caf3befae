"""`download` with real skopeo, a real registry, and an HTTPS server that redirects as the official ones do."""

import hashlib
import json
import re
import ssl
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from kubectl_upgrade.downloader.files import Files
from kubectl_upgrade.model.errors import AccessError, PreflightError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import images_with
from tests.support.downloads import constants_of, registry_with, source_archive

pytestmark = pytest.mark.root
PLAN = Path(__file__).parents[2] / "plans/single-control-plane.yaml"


class Server(BaseHTTPRequestHandler):
    """Every file contains its own path, except for the source code."""

    def do_GET(self):
        path, server = self.path, self.server
        if not path.startswith("/cdn/"):
            self.send_response(302)
            self.send_header("Location", f"{server.redirect}/cdn{path}")
            self.end_headers()
            return
        body = path.removesuffix(".sha256").encode()
        if body.endswith(b"/kubernetes-src.tar.gz"):
            body = source_archive(constants_of("v1.36.8"))
        if path.endswith(".sha256"):
            body = hashlib.sha256(body).hexdigest().encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body[:-1] if server.cuts and server.cuts.pop() else body)


@pytest.fixture
def server(tmp_path, monkeypatch):
    pair = tmp_path / "pair.pem"
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mirror -addext"
    subprocess.run([*request.split(), "subjectAltName=IP:127.0.0.1", "-keyout", pair, "-out", pair], check=True)
    monkeypatch.setenv("SSL_CERT_FILE", str(pair))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair)
    with ThreadingHTTPServer(("127.0.0.1", 0), Server) as made:
        made.socket = context.wrap_socket(made.socket, server_side=True)
        made.url = made.redirect = f"https://127.0.0.1:{made.server_port}"
        made.cuts = []
        threading.Thread(target=made.serve_forever, daemon=True).start()
        yield made
        made.shutdown()


def download(server, directory, architectures="[amd64, arm64]", code=0, text=None):
    text = (
        (text or PLAN.read_text())
        .replace("packages: apt", "packages: binary")
        .replace("registry.k8s.io", "127.0.0.1:1/k8s")
    )
    plan = directory.with_suffix(".yaml")
    plan.write_text(text.replace("architectures: [amd64]", f"architectures: {architectures}"))
    mirror = f"--binaries-url={server.url}/v{{version}}/{{arch}}"
    program = Path(sys.executable).with_name("kubectl-upgrade_cp")
    done = subprocess.run([program, "download", plan, directory, mirror], capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stderr
    return done


def test_it_gets_both_architectures_for_the_upgrade_and_its_rollback_and_repairs_a_copy(server, tmp_path, monkeypatch):
    versions = [Version.parse(re.search(rf"\b{key}: (v[0-9.]+)", PLAN.read_text())[1]) for key in ("from", "to")]
    images = set()
    for version in versions:
        tags = images_with(version)
        images |= {f"kube-{name}:{version}" for name in ("apiserver", "controller-manager", "scheduler", "proxy")}
        images |= {f"etcd:{tags.etcd}", f"coredns/coredns:{tags.coredns}", f"pause:{tags.pause}"}
    directory, server.cuts = tmp_path / "downloads", [True]
    with registry_with(tmp_path, monkeypatch, images):
        digest = download(server, directory).stdout
        assert re.fullmatch("sha256:[0-9a-f]{64}\n", digest)
        assert len(list(directory.glob("image/*/*/*"))) == 2 * len(images)
        old_kubelet = directory / f"binary/{versions[0]}/arm64/kubelet"
        assert old_kubelet.read_text() == f"/cdn/{versions[0]}/arm64/kubelet"
        proxy = directory / f"image/arm64/kube-proxy/{versions[1]}.tar"
        assert (
            json.loads(subprocess.check_output(["skopeo", "inspect", f"oci-archive:{proxy}"]))["Architecture"]
            == "arm64"
        )

        old_kubelet.unlink()
        proxy.write_text("truncated")
        again = download(server, directory)
        assert again.stdout == digest
        assert len(re.findall(r"/kube(?:adm|let|ctl)\n|/kube-[a-z-]+:", again.stderr)) == 2
        assert "s390x" in download(server, tmp_path / "other", "[s390x]", code=4).stderr
        assert not (tmp_path / "other/index.json").exists()


def test_releases_that_the_rules_do_not_know_need_no_kubeadm(server, tmp_path, monkeypatch):
    versions, directory = ("v1.36.98", "v1.36.99"), tmp_path / "downloads"
    text = PLAN.read_text().replace("v1.36.3", versions[0]).replace("v1.36.8", versions[1])
    components = ("apiserver", "controller-manager", "scheduler", "proxy")
    images = {f"kube-{name}:{version}" for name in components for version in versions}
    with registry_with(tmp_path, monkeypatch, {*images, "etcd:3.6.8-0", "coredns/coredns:v1.14.2", "pause:3.10.2"}):
        download(server, directory, "[amd64]", text=text)
    tags = {"coredns": "v1.14.2", "etcd": "3.6.8-0", "pause": "3.10.2"}
    assert json.loads((directory / "index.json").read_text())["image_tags"] == dict.fromkeys(versions, tags)
    assert all((directory / f"image/amd64/{name}/{tag}.tar").is_file() for name, tag in tags.items())
    assert not list(directory.rglob("*src*"))


def test_it_asks_for_a_new_plan_and_for_skopeo(server, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert "architectures" in download(server, tmp_path / "downloads", "[]", code=3).stderr
    assert "install skopeo" in download(server, tmp_path / "downloads", code=2).stderr
    assert not (tmp_path / "downloads").exists()


def test_it_refuses_plain_http_and_foreign_paths_and_uses_the_proxy(server, tmp_path, monkeypatch):
    files, server.redirect = Files(tmp_path, lambda _: None), server.url.replace("https", "http")
    with pytest.raises(AccessError, match="not HTTPS"):
        files.fetch(f"{server.url}/key", "deb/key")
    with pytest.raises(PreflightError, match="not allowed"):
        files.fetch(f"{server.url}/cdn/key", "deb/../../key")
    monkeypatch.setenv("no_proxy", "other.invalid")
    monkeypatch.setenv("https_proxy", "http://127.0.0.1:1")
    with pytest.raises(AccessError, match="refused"):
        files.fetch(f"{server.url}/cdn/key", "deb/key")
    assert list((tmp_path / "deb").iterdir()) == []
