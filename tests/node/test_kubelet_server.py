"""The actions that switch the kubelet to the cluster's endpoint and back, with stand-ins for all programs."""

from collections.abc import Iterator

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.components.kubelet import RESTORE_SERVER_BY_HAND
from tests.support.node.machine import CLOCK, Machine, Result
from tests.support.node.restart_kubelet import healthz

CONF = "/etc/kubernetes/kubelet.conf"
OWN, ENDPOINT = "https://10.99.0.11:6443", "https://192.0.2.1:6443"
SAVED = "/var/lib/upgrade-cp/keep-0123/kubelet-server"
KUBECONFIG = """\
apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: LS0tLS1CRUdJTg==
    {line}
  name: kubernetes
contexts:
- context: {{cluster: kubernetes, user: system:node:cp1}}
  name: system:node:cp1@kubernetes
current-context: system:node:cp1@kubernetes
kind: Config
users:
- name: system:node:cp1
  user: {{client-certificate: /var/lib/kubelet/pki/kubelet-client-current.pem}}
"""
# systemctl answers with the files in /unit; a kubelet whose kubeconfig contains the text in /unit/hates never starts
SYSTEMCTL = f"""\
#!/bin/sh
case "$*" in
    *ActiveState*) cat /unit/state ;;
    *NRestarts*) echo 0 ;;
    *ExecStart* | *MainPID* | *FragmentPath* | *DropInPaths*) ;;
    *)
        echo "$* $(sed -n 's/.*server: *//p' {CONF})" >>/unit/calls
        echo active >/unit/state
        ! grep -q "$(cat /unit/hates)" {CONF} || echo activating >/unit/state
        ;;
esac
"""
# the kubelet is healthy; API servers are ready at the addresses in /unit/ready
CURL = """\
#!/bin/sh
for url; do :; done
case $url in
    http://127.0.0.1:*) echo ok ;;
    *)
        case "$*" in *"--cacert /etc/kubernetes/pki/ca.crt "*) ;; *) exit 60 ;; esac
        grep -qxF "${url%/readyz}" /unit/ready && echo ok && exit
        echo "curl: (7) Failed to connect" && exit 7
        ;;
esac
"""
IP = """\
#!/bin/sh
[ "$2" = route ] || exit 0
grep -qxF "$4" /unit/addresses && echo "local $4 dev lo src $4 uid 0" && exit
case $4 in 127.*) echo "local $4 dev lo" ;; *) echo "$4 via 10.99.0.254 dev eth0" ;; esac
"""
STUBS = {
    "systemctl": SYSTEMCTL,
    "journalctl": "#!/bin/sh\necho 'connection refused'\n",
    "curl": CURL,
    "ip": IP,
    **CLOCK,
}


@pytest.fixture
def control_plane(bare: Machine) -> Iterator[Machine]:
    for name, text in STUBS.items():
        bare.program(name, text)
    bare.must(
        "mkdir -p /unit /etc/kubernetes && echo active >/unit/state && echo nothing >/unit/hates && "
        f"echo 10.99.0.11 >/unit/addresses && echo {ENDPOINT} >/unit/ready && echo {OWN} >>/unit/ready"
    )
    _write(bare, CONF, f"server: {OWN}")
    _write(bare, "/etc/kubernetes/admin.conf", f"server: {ENDPOINT}")
    with healthz(bare, "ok"):  # without an initialized kubelet, every restart would be watched for 30 s
        yield bare


def _write(machine: Machine, path: str, line: str) -> None:
    machine.file(path).write_text(KUBECONFIG.format(line=line))
    machine.file(path).chmod(0o600)


def _conf(machine: Machine) -> str:
    return machine.file(CONF).read_text()


def _calls(machine: Machine) -> list[str]:
    file = machine.file("/unit/calls")
    return file.read_text().splitlines() if file.exists() else []


def _to_endpoint(machine: Machine, host: str = "192.0.2.1") -> Result:
    return machine.act("kubelet-via-endpoint", host, "6443")


def _to_own(machine: Machine) -> Result:
    return machine.act("kubelet-via-own-apiserver")


def test_the_kubelet_goes_to_the_endpoint_and_back(control_plane: Machine) -> None:
    done = _to_endpoint(control_plane)
    assert done.code == 0, done.text
    assert _conf(control_plane) == KUBECONFIG.format(line=f"server: {ENDPOINT}")
    assert control_plane.file(SAVED).read_text() == f"{OWN}\n{ENDPOINT}\n"
    back = _to_own(control_plane)
    assert back.code == 0, back.text
    assert back.text.splitlines()[-1] == f"the kubelet uses {OWN}"
    assert _conf(control_plane) == KUBECONFIG.format(line=f"server: {OWN}")
    assert _calls(control_plane) == [f"restart kubelet {ENDPOINT}", f"restart kubelet {OWN}"]
    assert not control_plane.file(SAVED).exists()
    assert control_plane.must("ls /etc/kubernetes").split() == ["admin.conf", "kubelet.conf"]


@pytest.mark.parametrize(
    "line",
    [
        "server: '{}'",
        'server: "{}"',
        "server:   {}   ",
        "server: {} # its own, since 1.33",
        "server: {}\n    tls-server-name: cp1",
    ],
)
def test_nothing_but_the_address_changes(control_plane: Machine, line: str) -> None:
    _write(control_plane, CONF, line.format(OWN))
    assert _to_endpoint(control_plane).code == 0
    assert _conf(control_plane) == KUBECONFIG.format(line=line.format(ENDPOINT))
    assert _to_own(control_plane).code == 0
    assert _conf(control_plane) == KUBECONFIG.format(line=line.format(OWN))


def test_only_the_cluster_of_the_current_context_changes(control_plane: Machine) -> None:
    text = _conf(control_plane).replace("clusters:\n", f"clusters:\n- {{name: dev, cluster: {{server: '{OWN}'}}}}\n")
    control_plane.file(CONF).write_text(text)
    assert _to_endpoint(control_plane).code == 0
    assert _conf(control_plane) == text.replace(f"server: {OWN}", f"server: {ENDPOINT}")


@pytest.mark.parametrize(("own", "host"), [(OWN, "192.0.2.1"), ("https://[fd00::1]:6443", "2001:db8::1")])
def test_the_command_that_abort_suggests_restores_only_this_server(control_plane: Machine, own: str, host: str) -> None:
    text = KUBECONFIG.format(line=f"server: '{own}'")
    text = text.replace("clusters:\n", "clusters:\n- name: dev\n  cluster:\n    server: https://dev:6443\n")
    control_plane.file(CONF).write_text(text)
    control_plane.must("echo 'https://[2001:db8::1]:6443' >>/unit/ready")
    assert _to_endpoint(control_plane, host).code == 0
    assert host in _conf(control_plane)
    control_plane.must(RESTORE_SERVER_BY_HAND.removeprefix("sudo "))
    assert _conf(control_plane) == text


def test_mode_owner_and_a_link_stay(control_plane: Machine) -> None:
    other = "/etc/other/kubelet.conf"
    control_plane.must(f"mkdir /etc/other && mv {CONF} {other} && ln -s {other} {CONF}")
    control_plane.must(f"chown 7:8 {other} && chmod 640 {other}")
    assert _to_endpoint(control_plane).code == 0
    assert control_plane.must(f"stat -c '%u %g %a' {other}").strip() == "7 8 640"
    assert control_plane.must(f"readlink {CONF}").strip() == other
    assert ENDPOINT in control_plane.file(other).read_text()


@pytest.mark.parametrize(
    "text",
    [
        KUBECONFIG.format(line=f"server: &own {OWN}\n    proxy-url: *own"),
        KUBECONFIG.format(line=f"server: {OWN}/prefix"),
        KUBECONFIG.format(line="server: http://10.99.0.11:8080"),
        "clusters: []\n",
    ],
    ids=["an anchor", "a path", "no https", "none"],
)
def test_an_unusual_kubeconfig_stays_unchanged(control_plane: Machine, text: str) -> None:
    control_plane.file(CONF).write_bytes(text.encode())
    done = _to_endpoint(control_plane)
    assert done.code == 0
    assert "kubelet.conf is left unchanged" in done.text
    assert control_plane.file(CONF).read_bytes() == text.encode()
    assert _calls(control_plane) == []
    assert not control_plane.file(SAVED).exists()


@pytest.mark.parametrize(
    ("prepare", "host", "message"),
    [
        ("echo 192.0.2.1 >>/unit/addresses", "192.0.2.1", "192.0.2.1 is an address of this node"),
        ("echo '127.0.1.1 k8s.example' >>/etc/hosts", "k8s.example", "k8s.example is an address of this node"),
        (
            "echo '192.0.2.7 k8s.example' >>/etc/hosts && echo '10.99.0.11 k8s.example' >>/etc/hosts",
            "k8s.example",
            "k8s.example is an address of this node",
        ),
        (
            "true",
            "none.invalid",
            "it is unknown whether none.invalid is an address of this node",
        ),
        (
            ": >/unit/ready",
            "192.0.2.1",
            f"{ENDPOINT} is not ready when queried from this node (curl: (7) Failed to connect)",
        ),
        (f"sed -i s/10.99.0.11/192.0.2.1/ {CONF}", "192.0.2.1", f"the kubelet already uses {ENDPOINT}"),
    ],
)
def test_nothing_changes_where_the_endpoint_does_not_help(
    control_plane: Machine, prepare: str, host: str, message: str
) -> None:
    control_plane.must(prepare)
    before = _conf(control_plane)
    done = _to_endpoint(control_plane, host)
    assert done.code == 0
    assert f"{message}: kubelet.conf is left unchanged" in done.text
    assert (_conf(control_plane), _calls(control_plane)) == (before, [])
    back = _to_own(control_plane)
    assert back.code == 0
    assert "nothing to restore" in back.text
    assert (_conf(control_plane), _calls(control_plane)) == (before, [])


def test_the_endpoint_may_be_a_host_name_or_an_ipv6_address(control_plane: Machine) -> None:
    control_plane.must("echo '192.0.2.7 k8s.example' >>/etc/hosts && echo https://k8s.example:6443 >>/unit/ready")
    assert _to_endpoint(control_plane, "k8s.example").code == 0
    assert "server: https://k8s.example:6443\n" in _conf(control_plane)
    assert _to_own(control_plane).code == 0
    control_plane.must("echo 'https://[2001:db8::1]:6443' >>/unit/ready")
    assert _to_endpoint(control_plane, "2001:db8::1").code == 0
    assert "server: https://[2001:db8::1]:6443\n" in _conf(control_plane)
    assert _to_own(control_plane).code == 0
    assert f"server: {OWN}\n" in _conf(control_plane)


def test_the_first_saved_server_stays(control_plane: Machine) -> None:
    """The earlier attempt was ended by a reboot after it had rewritten the file."""
    assert _to_endpoint(control_plane).code == 0
    again = _to_endpoint(control_plane)
    assert again.code == 0
    assert control_plane.file(SAVED).read_text() == f"{OWN}\n{ENDPOINT}\n"
    assert _to_own(control_plane).code == 0
    assert f"server: {OWN}\n" in _conf(control_plane)
    assert _to_own(control_plane).code == 0
    assert len(_calls(control_plane)) == 3


def test_a_server_written_by_kubeadm_stays(control_plane: Machine) -> None:
    assert _to_endpoint(control_plane).code == 0
    _write(control_plane, CONF, "server: https://10.99.0.12:6443")
    done = _to_own(control_plane)
    assert done.code == 0
    assert "kubelet.conf now points to https://10.99.0.12:6443, so it is left unchanged" in done.text
    assert "https://10.99.0.12:6443 is not ready yet" in done.text
    assert _calls(control_plane)[-1] == "restart kubelet https://10.99.0.12:6443"
    assert not control_plane.file(SAVED).exists()


def test_a_kubelet_that_does_not_become_healthy_gets_its_old_server_back(control_plane: Machine) -> None:
    control_plane.must("echo 192.0.2.1 >/unit/hates; echo 50 >/pace")
    done = _to_endpoint(control_plane)
    assert done.code == 1
    assert (
        f"Failed: the kubelet did not become healthy with {ENDPOINT}: activating, 0 restarts, healthz: ok" in done.text
    )
    assert "connection refused" in done.text
    assert f"server: {OWN}\n" in _conf(control_plane)
    assert _calls(control_plane)[-1] == f"restart kubelet {OWN}"
    assert not control_plane.file(SAVED).exists()


def test_switching_back_can_be_tried_again(control_plane: Machine) -> None:
    assert _to_endpoint(control_plane).code == 0
    control_plane.must("echo 10.99.0.11 >/unit/hates; echo 50 >/pace")
    done = _to_own(control_plane)
    assert done.code == 1
    assert "Failed: the kubelet did not become healthy: activating" in done.text
    control_plane.must("echo nothing >/unit/hates")
    assert _to_own(control_plane).code == 0
    assert not control_plane.file(SAVED).exists()


def test_a_full_disk_does_not_damage_the_file(control_plane: Machine) -> None:
    control_plane.must("printf '#!/bin/sh\\nexit 1\\n' >/usr/local/bin/sync && chmod +x /usr/local/bin/sync")
    done = _to_endpoint(control_plane)
    assert done.code == 1
    assert "Failed: cannot write " in done.text
    assert (_conf(control_plane), _calls(control_plane)) == (KUBECONFIG.format(line=f"server: {OWN}"), [])


@pytest.mark.parametrize(("host", "port"), [("-x", "6443"), ("a;b", "6443"), ("[2001:db8::1]", "6443"), ("a", "0")])
def test_invalid_arguments_are_refused(control_plane: Machine, host: str, port: str) -> None:
    done = control_plane.act("kubelet-via-endpoint", f"'{host}'", port)
    assert (done.code, done.text.startswith("Refused: ")) == (2, True)


def test_a_failed_kubeadm_names_the_kubelets_server(control_plane: Machine) -> None:
    assert _to_endpoint(control_plane).code == 0
    control_plane.program("kubeadm", "#!/bin/sh\nexit 1\n")
    done = control_plane.act("kubeadm-node", "none", "none")
    assert done.code == 1
    last = done.text.splitlines()[-1]
    assert last == f"Until then this node's kubelet uses {ENDPOINT}; abort reverts that."


def test_the_endpoint_fact_says_whether_it_answers(control_plane: Machine) -> None:
    seen = EndpointSeen(kubelet="10.99.0.11:6443", endpoint="192.0.2.1:6443", own=False, ready=True, said="")
    assert control_plane.fact("endpoint") == seen
    control_plane.must("echo 192.0.2.1 >>/unit/addresses && : >/unit/ready")
    found = control_plane.fact("endpoint")
    assert isinstance(found, EndpointSeen)
    assert (found.own, found.ready, found.said) == (True, False, "curl: (7) Failed to connect")
    _write(control_plane, "/etc/kubernetes/admin.conf", "server: https://[2001:db8::1]:6443")
    found = control_plane.fact("endpoint")
    assert isinstance(found, EndpointSeen)
    assert (found.endpoint, found.own) == ("[2001:db8::1]:6443", False)


def test_an_endpoint_that_cannot_be_asked_is_unknown(control_plane: Machine) -> None:
    _write(control_plane, "/etc/kubernetes/admin.conf", "server: https://no-such-name.invalid:6443")
    unknown = control_plane.fact("endpoint")
    assert isinstance(unknown, Unknown)
    assert unknown.reason.startswith("it is unknown whether https://no-such-name.invalid:6443 is on this node")
    control_plane.must("rm /etc/kubernetes/admin.conf")
    missing = control_plane.fact("endpoint")
    assert isinstance(missing, Unknown)
    assert "no /etc/kubernetes/admin.conf" in missing.reason


def test_the_kernel_knows_its_own_addresses(bare: Machine) -> None:
    """With the real `ip`: addresses of this machine, and one that nobody has."""
    bare.file("/ask").write_text(node.inline_libraries("include endpoint\n") + 'is_local_address "$1"; echo $?\n')
    for host, answer in {"127.0.0.1": "0", "127.0.1.1": "0", "::1": "0", "localhost": "0", "192.0.2.1": "1"}.items():
        assert bare.must(f"sh /ask {host}").strip() == answer, host
