"""Facts and actions print no secrets from a node's files."""

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.text.redaction import redacted
from kubectl_upgrade.world import FactOutput, UnitStatus
from tests.support.node.etcd_member import MANIFEST
from tests.support.node.machine import CLOCK, KUBERNETES, Machine
from tests.support.planted_secrets import CONTAINER_SPEC, made_up_secret

CANARY = "canary0canary0"
URL = f"http://user:{CANARY}@127.0.0.1:9"
KEY = f"-----BEGIN PRIVATE KEY-----\n{CANARY}\n-----END PRIVATE KEY-----\n"
KUBECONFIG = f"""\
clusters:
- cluster:
    server: https://127.0.0.1:9
users:
- user:
    token: {CANARY}
    client-key-data: {CANARY}
    client-certificate-data: {CANARY}
"""
FILES = {
    "/etc/apt/sources.list.d/kubernetes.list": f"deb [trusted=yes] {URL}/core:/stable:/v1.34/deb/ ./\n",
    "/etc/apt/auth.conf": f"machine mirror login user password {CANARY}\n",
    "/etc/apt/apt.conf.d/99proxy": f'Acquire::http::Proxy "{URL}";\n',
    "/etc/environment": f"HTTPS_PROXY={URL}\nTOKEN={CANARY}\n",
    "/etc/default/kubelet": f"KUBELET_EXTRA_ARGS=--bootstrap-token={CANARY}\n",
    "/var/lib/kubelet/kubeadm-flags.env": f'KUBELET_KUBEADM_ARGS="--secret={CANARY}"\n',
    "/var/lib/kubelet/config.yaml": f"healthzPort: 9\nstaticPodURLHeader: {{Authorization: [{CANARY}]}}\n",
    "/var/lib/kubelet/pki/kubelet-client-current.pem": KEY,
    "/etc/kubernetes/kubelet.conf": KUBECONFIG,
    "/etc/kubernetes/admin.conf": KUBECONFIG,
    "/etc/kubernetes/pki/ca.key": KEY,
    "/etc/kubernetes/pki/ca.crt": KEY,
    "/etc/kubernetes/manifests/etcd.yaml": MANIFEST,
    "/etc/kubernetes/manifests/kube-apiserver.yaml": f"""\
spec:
  containers:
  - command:
    - kube-apiserver
    - --advertise-address=127.0.0.1
    - --secure-port=9
    - --oidc-client-secret={CANARY}
    env:
    - name: HTTP_PROXY
      value: {URL}
    image: registry.k8s.io/kube-apiserver:v1.34.4
    name: kube-apiserver
""",
    "/etc/containerd/certs.d/_default/hosts.toml": f'[host."{URL}"]\n  capabilities = ["pull", "resolve"]\n',
}
ARGUMENTS = {"images": "registry.example.com:9/etcd:3.6.5-0", "offers": "v1.35"}


@pytest.fixture
def full_of_secrets(machine: Machine) -> Machine:
    for path, text in FILES.items():
        machine.write(path, text)
    return machine


# manifests and the kubelet's configuration are sent as a whole, to be compared and not printed
@pytest.mark.parametrize("name", sorted(FACTS.keys() - {"rendered", "kubelet-settings"}))
def test_no_fact_prints_a_secret(full_of_secrets: Machine, name: str) -> None:
    full_of_secrets.file("/fact").write_text(node.fact(name))
    environment = f"HTTP_PROXY={URL} TOKEN={CANARY}"
    output = full_of_secrets.run(f"exec env {environment} sh /fact {ARGUMENTS.get(name, '')}").text
    assert CANARY not in redacted(output)
    assert CANARY not in redacted(str(FACTS[name].parse(FactOutput(0, output))))


def test_the_repositorys_password_is_removed_from_apts_output(full_of_secrets: Machine) -> None:
    """Apt names the whole address of a package that it cannot download."""
    output = full_of_secrets.act("apt-fetch-packages", "1.35.4", "v1.35").text
    assert "127.0.0.1:9" in output
    assert CANARY not in redacted(output)


def test_no_reader_of_the_kubelets_journal_shows_the_environment_of_a_pod(bare: Machine) -> None:
    bare.write("/journal", CONTAINER_SPEC.replace("SECRET", CANARY) + "\n")
    bare.write("/pace", "1000")
    programs = {
        "journalctl": "#!/bin/sh\ncat /journal\n",
        "systemctl": '#!/bin/sh\ncase "$*" in *ActiveState*) echo active ;; *NRestarts*) echo 0 ;; esac\n',
        "curl": "#!/bin/sh\necho 'curl: (28) Operation timed out' >&2\nexit 28\n",
        "crictl": "#!/bin/sh\n",
        "kubelet": KUBERNETES.format(version="1.31.14", removed="--nothing"),
    }
    for name, text in (programs | CLOCK).items():
        bare.program(name, text)
    action = UnitStatus("exited", 1, bare.act("restart-kubelet", "v1.31.14", "none").text, 0)
    for output in (str(bare.fact("evidence")), str(bare.fact("kubelet")), action.output):
        assert "example.org/api:7" in output
        assert "ErrImagePull" in output
        assert CANARY not in output


EMPTY_MIRROR = """
import http.server, subprocess, threading
class Empty(http.server.BaseHTTPRequestHandler):
    do_GET = lambda self: self.send_error(404)
    log_message = lambda *_: None
server = http.server.HTTPServer(("127.0.0.1", 0), Empty)
threading.Thread(target=server.serve_forever, daemon=True).start()
with open("/etc/apt/sources.list.d/kubernetes.list", "w") as sources:
    sources.write(f"deb http://127.0.0.1:{server.server_port}/TOKEN/k8s/v1.34/deb/ /\\n")
subprocess.run(["sh", "/fact", "v1.35"], check=True)
"""


def test_a_token_in_the_path_of_a_mirror_is_removed_from_apts_error(machine: Machine) -> None:
    token = made_up_secret("mirror")
    machine.write("/fact", node.fact("offers"))
    machine.write("/mirror.py", EMPTY_MIRROR.replace("TOKEN", token))
    offers = FACTS["offers"].parse(FactOutput(0, machine.must("python3 /mirror.py")))
    assert token not in str(offers)
    assert "127.0.0.1" in offers.refused["v1.35"]
    assert "/k8s/v1.35/deb" in offers.refused["v1.35"]
