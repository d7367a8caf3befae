"""The action renew-files, with stand-ins for systemd and kubelets, and with the real kubeadm that the lab has built."""

from collections.abc import Iterator
from hashlib import sha256

import pytest

from tests.support.node.machine import CLOCK, KEEP, KUBERNETES, Machine, Overlays, Result
from tests.support.node.rendered import CONFIGURATION, INIT, MANIFESTS, VERSION, configure, layers
from tests.support.node.replace_kubelet import JOURNAL, LEFT, PROGRAM, SETTINGS, SYSTEMCTL, UNIT
from tests.support.node.restart_kubelet import healthz
from tests.support.output import lines_with

__all__ = ["layers"]  # a fixture

# it writes the kubelet's settings, as kubelet-config has them by now
KUBEADM = f"""\
#!/bin/sh
case "$*" in
    "version -o short") echo {VERSION} ;;
    "upgrade node --skip-phases=preflight,control-plane,addon"*) echo 'maxPods: 200' >>{SETTINGS} ;;
    *) exit 9 ;;
esac
"""


@pytest.fixture
def worker(bare: Machine) -> Iterator[Machine]:
    for name, text in {"systemctl": SYSTEMCTL, "journalctl": JOURNAL, "kubeadm": KUBEADM, **CLOCK}.items():
        bare.program(name, text)
    bare.write(PROGRAM, KUBERNETES.format(version="1.36.3", removed="--nothing"))
    bare.write("/unit", UNIT, 0o644)
    bare.write("/etc/kubernetes/pki/ca.crt", "CA", 0o644)
    bare.write("/var/lib/kubelet/pki/kubelet-client-current.pem", "KEY", 0o600)
    bare.write(SETTINGS, "kind: K\n", 0o644)
    with healthz(bare, "ok"):
        yield bare


def settings(machine: Machine) -> str:
    return machine.file(SETTINGS).read_text()


def test_a_worker_starts_its_kubelet_with_new_settings(worker: Machine) -> None:
    done = worker.act("renew-files", "none", "kubelet")
    assert done.code == 0, done.text
    assert settings(worker).endswith("maxPods: 200\n")
    assert worker.must("cat /calls").count("start kubelet") == 1
    assert worker.must(LEFT) == ""


def test_a_worker_whose_settings_stay_is_not_restarted(worker: Machine) -> None:
    worker.program("kubeadm", KUBEADM.replace("echo 'maxPods: 200'", "printf ''"))
    done = worker.act("renew-files", "none", "kubelet")
    assert done.code == 0
    assert lines_with(done.text, "every file", "up to date"), done.text
    assert not worker.file("/calls").exists()


def test_settings_that_the_kubelet_refuses_are_put_back(worker: Machine) -> None:
    worker.program("systemctl", SYSTEMCTL.replace("grep -q v1.36.3", "grep -q maxPods").replace(PROGRAM, SETTINGS))
    worker.must("touch /refuses")
    done = worker.act("renew-files", "none", "kubelet")
    assert done.code == 1
    assert "Failed: kubelet does not stay up:" in done.text
    assert "This node runs v1.36.3 again" in done.text
    assert "maxPods" not in settings(worker)


# With the new settings, the kubelet is healthy for 3 s and exits. systemd starts it again 10 s later.
EXITS_LATE = f"""\
#!/bin/sh
age=0
! grep -q maxPods {SETTINGS} || age=$(cat /slept)
case "$*" in
    *ActiveState*) [ $((age % 13)) -ge 3 ] && echo activating || echo active ;;
    *SubState*) [ $((age % 13)) -ge 3 ] && echo auto-restart || echo running ;;
    *NRestarts*) echo $((age / 13)) ;;
esac
"""


@pytest.mark.before_release
@pytest.mark.parametrize("role", ["worker", "control plane"])
def test_a_kubelet_that_exits_after_healthz_gets_its_settings_back(worker: Machine, role: str) -> None:
    worker.program("systemctl", EXITS_LATE)
    # its container manager never starts
    worker.must("echo 0 >/slept; cd /var/lib/kubelet; mv plugins_registry watched; mkdir plugins_registry")
    if role == "control plane":
        worker.write(f"{MANIFESTS}/kube-scheduler.yaml", "")
    script = f"""
        UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; . $lib/one-restart.sh
        _serves_healthz() {{ true; }}
        mkdir -p /new/var/lib/kubelet && echo 'maxPods: 200' | cat {SETTINGS} - >/new{SETTINGS}
        replace_files /new
    """
    done = worker.run(script)
    assert done.code == 1
    assert "Failed: kubelet does not stay up:" in done.text
    assert "maxPods" not in settings(worker)


@pytest.mark.parametrize("file", ["all", "kube-apiserver=sha256:12", "kube-proxy=sha256:" + 64 * "0", "--kubelet"])
def test_other_files_are_refused(worker: Machine, file: str) -> None:
    assert worker.act("renew-files", "none", file).code == 2


# what the action would put in place, without the restart
WRITTEN = f"""
UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; kubeadm=kubeadm
. $lib/action.sh; include manifest-hashes node-copy
begin_node_copy
"""


@pytest.fixture
def control_plane(overlays: Overlays, layers: str, request: pytest.FixtureRequest) -> Iterator[Machine]:
    """A control plane with certificates, and a change in kubeadm-config that is not rolled out yet."""
    with overlays.boot(f"renewed-{id(request)}", layers) as machine:
        machine.write("/init", INIT)
        machine.must("mkdir -p /var/lib/kubelet/pki && kubeadm init phase certs all --config /init")
        configure(
            machine, CONFIGURATION.replace('"false"', '"true"').replace("controllerManager: {}", "controllerManager:")
        )
        yield machine


def _written(machine: Machine, script: str) -> Result:
    return machine.run(f"{WRITTEN}{script}")


def _hash(text: str) -> str:
    return f"sha256:{sha256(text.encode()).hexdigest()}"


def test_only_reviewed_manifests_change(control_plane: Machine) -> None:
    """The others stay as they are, byte for byte: nobody wants a restart of etcd for another order of its flags."""
    own = control_plane.file(f"{MANIFESTS}/etcd.yaml")
    own.write_text(own.read_text().replace("--snapshot-count=10000", "--snapshot-count=5000"))
    old = control_plane.file(f"{MANIFESTS}/kube-apiserver.yaml").read_text()
    new = old.replace("--profiling=false", "--profiling=true")
    write = f'write_manifests {VERSION} "$node_copy$manifests"'
    done = _written(control_plane, f"reviewed='kube-apiserver={_hash(new)}'; {write}")
    assert done.code == 0, done.text
    folder = f"{KEEP}/next{MANIFESTS}"
    assert control_plane.file(f"{folder}/kube-apiserver.yaml").read_text() == new
    assert control_plane.file(f"{folder}/etcd.yaml").read_text() == own.read_text()
    done = _written(control_plane, f"reviewed='kube-apiserver={_hash(old)}'; {write}")
    assert done.code == 1
    assert lines_with(done.text, "Failed: ", "kube-apiserver.yaml", "differs", "plan"), done.text


def test_the_api_servers_certificate_gets_new_names(control_plane: Machine) -> None:
    """`kubeadm certs renew` keeps the old ones."""
    configure(control_plane, CONFIGURATION.replace("apiServer:\n", "apiServer:\n  certSANs: [api.example.org]\n"))
    show = f"openssl x509 -noout -ext subjectAltName -in {KEEP}/next/etc/kubernetes/pki/apiserver.crt"
    done = _written(control_plane, f"renew_certificates; {show}; renew_apiserver_names {VERSION}; {show}")
    assert done.code == 0, done.text
    assert done.text.count("DNS:api.example.org") == 1
    assert done.text.count("DNS:cp1, DNS:kubernetes") == 2
    assert "api.example.org" not in control_plane.must(f"cat {MANIFESTS}/*")


def test_a_new_certificate_keeps_the_names_of_the_old_one(control_plane: Machine) -> None:
    """With an external etcd, no manifest has the node's name."""
    extra = "--apiserver-advertise-address 10.99.0.11 --apiserver-cert-extra-sans vpn.example.org,2001:db8::7"
    control_plane.must(f"rm {MANIFESTS}/etcd.yaml /etc/kubernetes/pki/apiserver.*")
    control_plane.must(f"kubeadm init phase certs apiserver {extra} --kubernetes-version {VERSION}")
    configure(control_plane, CONFIGURATION.replace("apiServer:\n", "apiServer:\n  certSANs: [api.example.org]\n"))
    done = _written(control_plane, f"renew_apiserver_names {VERSION}")
    assert done.code == 0, done.text

    def names(root: str) -> set[str]:
        shown = control_plane.must(
            f"openssl x509 -noout -ext subjectAltName -in {root}/etc/kubernetes/pki/apiserver.crt"
        )
        return set(shown.splitlines()[1].strip().split(", "))

    assert names(f"{KEEP}/next") == names("") | {"DNS:api.example.org", "IP Address:10.99.0.1"}


def test_certificates_in_another_directory_are_renewed(control_plane: Machine) -> None:
    control_plane.must(f"mv /etc/kubernetes/pki /etc/own-pki; sed -i s,/etc/kubernetes/pki,/etc/own-pki, {MANIFESTS}/*")
    done = _written(control_plane, "renew_certificates; finish_node_copy; cd $node_copy; find . -type f")
    assert done.code == 0, done.text
    assert "./etc/own-pki/apiserver.crt" in done.text.split()
    assert "./etc/own-pki/ca.crt" not in done.text.split()


@pytest.mark.parametrize("linked", [MANIFESTS, f"{MANIFESTS}/etcd.yaml", "/etc/kubernetes/pki", "/etc/kubernetes"])
def test_nothing_is_written_through_a_link(control_plane: Machine, linked: str) -> None:
    control_plane.must(f"mkdir -p /data && mv {linked} /data/linked && ln -s /data/linked {linked}")
    control_plane.must(f"echo '# edited' >>{MANIFESTS}/etcd.yaml")
    hashes = "find -L /etc/kubernetes -type f | sort | xargs sha256sum"
    before = control_plane.must(hashes)
    done = _written(control_plane, f"write_control_plane_files {VERSION} none; cd $node_copy; find . -type f")
    assert done.code == 0, done.text
    assert control_plane.must(hashes) == before
    assert {"etcd.yaml", "apiserver.crt"} <= {path.rpartition("/")[2] for path in done.text.split()}


def test_a_linked_kubelet_configuration_is_put_back(worker: Machine) -> None:
    worker.must(f"mv {SETTINGS} /linked && ln -s /linked {SETTINGS}")
    worker.program("systemctl", SYSTEMCTL.replace("grep -q v1.36.3", "grep -q maxPods").replace(PROGRAM, SETTINGS))
    worker.must("touch /refuses")
    assert worker.act("renew-files", "none", "kubelet").code == 1
    assert worker.must(f"readlink {SETTINGS}") == "/linked\n"
    assert "maxPods" not in worker.must("cat /linked")


def test_a_file_that_changes_meanwhile_is_not_replaced(worker: Machine) -> None:
    worker.write("/etc/kubernetes/audit.log", "first\n")
    done = _written(worker, "echo second >>/etc/kubernetes/audit.log; finish_node_copy; find $node_copy -type f")
    assert (done.code, done.text) == (0, "")
