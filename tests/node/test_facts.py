"""Fact scripts run by dash on healthy, broken and unusual nodes, and the tool's parsers."""

import json
import re
from pathlib import Path
from typing import Literal

import pytest

from kubectl_upgrade.model.cluster.apiserver import Apiserver, ApiUse, DeprecatedApi
from kubectl_upgrade.model.cluster.etcd import Etcd
from kubectl_upgrade.model.facts import Components, Kubeadm, ManifestFiles, StaticPod
from kubectl_upgrade.model.host.certificates import Certificates
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.host.system import Host
from kubectl_upgrade.model.run.node_records import RunRecord, UnitRecord
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from tests.node.manifests import manifest
from tests.support.node.etcd_member import MANIFEST, SIDECAR, URL, etcd, running
from tests.support.node.kubeconfigs import kubeconfig
from tests.support.node.machine import PORT_1_REFUSED, Machine
from tests.support.output import lines_with

__all__ = ["etcd"]  # a fixture


SYSTEMCTL = """\
#!/bin/sh
[ ! -e /no-systemd ] || exit 1
case "$2" in *-running-*) echo active ;; *) echo inactive && exit 3 ;; esac
"""


def test_the_host_fact_prefers_an_ed25519_key(bare: Machine) -> None:
    bare.must(
        "mkdir -p /etc/ssh && rm -f /etc/ssh/ssh_host_* && ssh-keygen -q -t rsa -N '' -f /etc/ssh/ssh_host_rsa_key"
    )
    rsa = bare.fact("host")
    bare.must("ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key")
    ed25519 = bare.fact("host")
    assert isinstance(rsa, Host)
    assert isinstance(ed25519, Host)
    assert bare.must("ssh-keygen -l -f /etc/ssh/ssh_host_ed25519_key.pub").split()[1] == ed25519.host_key
    assert rsa.host_key != ed25519.host_key
    assert ed25519.hostname == bare.must("uname -n").strip()


def test_a_host_without_an_ssh_key_is_known(bare: Machine) -> None:
    bare.must("rm -rf /etc/ssh")
    assert bare.fact("host").host_key == "none"


def test_installed_packages_and_holds_are_read(machine: Machine) -> None:
    assert machine.fact("packages") == Packages(
        family="apt",
        repository="v1.34",
        held=("kubeadm", "kubelet"),
        installed=dict.fromkeys(("kubeadm", "kubectl", "kubelet"), "1.34.4-1.1"),
    )


def test_a_kubelet_of_no_package_is_a_plain_binary(bare: Machine) -> None:
    bare.write("/usr/bin/kubelet", "#!/bin/sh\necho Kubernetes v1.34.4\n")
    found = bare.fact("packages")
    assert isinstance(found, Packages)
    assert (found.family, found.repository, found.held, found.installed) == (
        "binary",
        "none",
        (),
        {"kubelet": "1.34.4"},
    )


def test_versions_and_files_of_kubeadm_are_read(bare: Machine) -> None:
    bare.write("/usr/bin/kubelet", "#!/bin/sh\necho Kubernetes v1.34.4\n")
    bare.write("/etc/kubernetes/kubelet.conf", "")
    bare.write("/etc/kubernetes/patches/etcd.yaml", "")
    bare.write("/var/lib/kubelet/instance-config.yaml", "")
    assert bare.fact("kubeadm") == Kubeadm(
        initialised=True,
        control_plane=False,
        kubeadm=None,
        kubelet=Version(1, 34, 4),
        patches="standard",
        admin_conf=False,
        instance_config=True,
    )


@pytest.mark.parametrize(
    "text",
    [
        MANIFEST,
        MANIFEST.replace("  containers:\n", SIDECAR),
        MANIFEST.replace("  hostNetwork", f"{SIDECAR[14:]}  hostNetwork"),
    ],
)
def test_images_are_read_from_manifests(bare: Machine, text: str) -> None:
    bare.write("/etc/kubernetes/manifests/etcd.yaml", text)
    bare.write("/etc/kubernetes/manifests/other.yaml", text)
    found = bare.fact("manifests")
    assert isinstance(found, ManifestFiles)
    assert found.images == {"etcd": "registry.example.com:5000/k8s/etcd:3.6.5-0"}
    assert found.hashes == {"etcd": f"sha256:{bare.must('sha256sum /etc/kubernetes/manifests/etcd.yaml').split()[0]}"}


def test_other_files_beside_the_manifests_are_listed(bare: Machine) -> None:
    folder = "/etc/kubernetes/manifests"
    bare.write(f"{folder}/etcd.yaml", MANIFEST)
    bare.write(f"{folder}/etcd.yaml.bak", MANIFEST)
    bare.write(f"{folder}/.etcd.yaml.swp", MANIFEST)
    bare.write(f"{folder}/notes of mine", "name: etcd\n")
    bare.write(f"{folder}/vip.yaml", "metadata:\n    labels:\n        name: x\n    name: 'kube-vip'\nspec: {}\n")
    bare.must(f"mkdir {folder}/folder")
    found = bare.fact("manifests")
    assert isinstance(found, ManifestFiles)
    assert found.others == {"etcd.yaml.bak": "etcd", "notes of mine": "", "vip.yaml": "kube-vip"}


PKI = "/etc/kubernetes/ssl"
# as kubeadm writes it with certificatesDir: /etc/kubernetes/ssl
APISERVER = f"""\
spec:
  containers:
  - name: kube-apiserver
    command:
    - --advertise-address=127.0.0.1
    - --secure-port=1
    - --tls-cert-file=/elsewhere/public.crt
    volumeMounts:
    - mountPath: /etc/ssl/certs
      name: ca-certs
      readOnly: true
    - mountPath: {PKI}
      name: k8s-certs
      readOnly: true
"""


def test_a_damaged_certificate_file_reveals_no_key(bare: Machine) -> None:
    torn = "-----BEGIN CERTIFICATE-----\nAAAA\n-----BEGIN EC PRIVATE KEY-----\nSECRET\n-----END EC PRIVATE KEY-----\n"
    bare.must("mkdir -p /var/lib/kubelet/pki")
    bare.write("/var/lib/kubelet/pki/kubelet-client-current.pem", torn)
    found = bare.fact("certificates")
    assert isinstance(found, Unknown)
    assert lines_with(found.reason, "no certificate", "file of kubelet"), found.reason
    assert "SECRET" not in found.reason


def test_certificates_are_read_with_their_expiry(bare: Machine) -> None:
    bare.must(f"mkdir -p {PKI}/etcd /var/lib/kubelet/pki /etc/kubernetes/manifests")
    bare.write("/etc/kubernetes/manifests/kube-apiserver.yaml", APISERVER)
    make = "openssl req -x509 -nodes -subj /CN=x -newkey"
    bare.must(f"{make} rsa:2048 -days 3650 -keyout {PKI}/ca.key -out {PKI}/ca.crt")
    bare.must(f"{make} ed25519 -days 20000 -keyout /key -out {PKI}/etcd/ca.crt")
    bare.must(f"{make} ed25519 -days 365 -keyout /key -out {PKI}/apiserver.crt")
    bare.must(f"cat {PKI}/apiserver.crt /key > /var/lib/kubelet/pki/kubelet-client-current.pem")
    bare.must(
        f'printf "users:\\n- user:\\n    client-certificate-data: %s\\n" "$(base64 -w 0 {PKI}/apiserver.crt)" '
        "> /etc/kubernetes/admin.conf"
    )
    bare.write("/etc/kubernetes/scheduler.conf", kubeconfig(client_certificate="/somewhere/else.crt"))
    found = bare.fact("certificates")
    assert isinstance(found, Certificates)
    assert [(one.name, one.authority) for one in found.certificates] == [
        ("apiserver", "ca"),
        ("admin.conf", "ca"),
        ("kubelet", ""),
    ]
    assert {round((one.ends - found.now) / 86_400) for one in found.certificates} == {365}
    assert {(one.name, one.key): round((one.ends - found.now) / 86_400) for one in found.authorities} == {
        ("ca", True): 3650,
        ("etcd/ca", False): 20000,
    }
    assert "PRIVATE" not in bare.must("sh /fact")


def test_damaged_certificates_are_unknown_and_missing_ones_are_left_out(bare: Machine) -> None:
    found = bare.fact("certificates")
    assert isinstance(found, Certificates)
    assert (found.certificates, found.authorities) == ((), ())
    bare.write("/var/lib/kubelet/pki/kubelet-client-current.pem", "")
    found = bare.fact("certificates")
    assert isinstance(found, Unknown)
    assert lines_with(found.reason, "no certificate", "file of kubelet"), found.reason


def test_the_etcd_of_the_manifest_is_asked(etcd: Machine) -> None:
    with running(etcd, URL):
        found = etcd.fact("etcd")
    assert isinstance(found, Etcd)
    assert (found.member, found.leader, found.version, found.quota) == ("a", "a", "3.6.5", 0)


def test_the_etcd_quota_is_the_running_members(etcd: Machine) -> None:
    with running(etcd, URL, "--quota-backend-bytes=8589934592"):
        found = etcd.fact("etcd")
    assert isinstance(found, Etcd)
    assert found.quota == 8589934592


def test_etcd_that_does_not_run_is_unknown(etcd: Machine) -> None:
    assert etcd.fact("etcd") == Unknown(f"etcd is not running: no process advertises {URL}")


def test_etcd_that_does_not_answer_is_unknown(etcd: Machine) -> None:
    etcd.program("timeout", '#!/bin/sh\nshift\nexec /usr/bin/timeout 0.2 "$@"\n')
    etcd.write("/etcd-hangs", "")
    with running(etcd, URL):
        found = etcd.fact("etcd")
    assert isinstance(found, Unknown)
    assert found.reason.startswith("etcdctl endpoint status")


@pytest.mark.parametrize("name", ["etcd", "apiserver", "deprecated-apis", "kubelet-config-access"])
def test_facts_that_a_node_lacks_are_unknown(bare: Machine, name: str) -> None:
    found = bare.fact(name)
    assert isinstance(found, Unknown)
    assert found.reason.startswith("no /etc/kubernetes/")


def test_an_api_server_that_does_not_answer_is_not_ready(bare: Machine) -> None:
    flags = manifest("kube-apiserver", "--advertise-address=127.0.0.1", "--secure-port=1")
    bare.write("/etc/kubernetes/manifests/kube-apiserver.yaml", flags)
    pki = "/etc/kubernetes/pki"
    bare.must(
        f"mkdir -p {pki} && openssl req -x509 -newkey ed25519 -nodes -subj /CN=x -keyout {pki}/ca.key -out {pki}/ca.crt"
        f" && cp {pki}/ca.crt {pki}/apiserver-kubelet-client.crt && cp {pki}/ca.key {pki}/apiserver-kubelet-client.key"
    )
    found = bare.fact("apiserver")
    assert isinstance(found, Apiserver)
    assert (found.ready, found.version) == (False, None)
    assert re.search(PORT_1_REFUSED, found.said)


METRICS = """\
# HELP apiserver_requested_deprecated_apis [STABLE] Gauge of deprecated APIs that have been requested
# TYPE apiserver_requested_deprecated_apis gauge
apiserver_requested_deprecated_apis{group="",removed_release="",resource="endpoints",subresource="",version="v1"} 1
apiserver_requested_deprecated_apis{group="a.b",removed_release="1.36",resource="c",subresource="d",version="v1beta1"} 1
apiserver_request_total{code="200",group="a.k8s.io",resource="c",scope="",subresource="",verb="GET",version="v1beta2"} 7
apiserver_request_total{code="201",group="a.k8s.io",resource="c",scope="",subresource="",verb="PUT",version="v1beta2"} 1
apiserver_request_total{code="404",group="a.k8s.io",resource="d",scope="",subresource="",verb="GET",version="v1beta2"} 7
apiserver_request_total{code="200",group="a.k8s.io",resource="",scope="",subresource="",verb="GET",version="v1beta2"} 7
apiserver_request_total{code="200",group="a.k8s.io",resource="c",scope="",subresource="",verb="GET",version="v1"} 7
apiserver_resource_objects{group="scheduling.k8s.io",resource="workloads"} 2
apiserver_storage_objects{resource="workloads.scheduling.k8s.io"} 2
apiserver_storage_objects{resource="podgroups.scheduling.k8s.io"} 0
apiserver_storage_objects{resource="pods"} 70
"""


def test_requests_for_deprecated_apis_are_read(bare: Machine) -> None:
    assert bare.fact("deprecated-apis") == Unknown("no /etc/kubernetes/manifests/kube-apiserver.yaml on this node")
    bare.write(
        "/etc/kubernetes/manifests/kube-apiserver.yaml", manifest("kube-apiserver", "--advertise-address=fd00::5")
    )
    bare.write("/metrics", METRICS)
    answers = "#!/bin/sh\nfor url; do :; done\n[ $url = 'https://[fd00::5]:6443/metrics' ] && cat /metrics && echo && "
    bare.program("curl", f"{answers}printf 200\n")
    core = DeprecatedApi(group="", version="v1", resource="endpoints", subresource="", removed_release="")
    other = DeprecatedApi(group="a.b", version="v1beta1", resource="c", subresource="d", removed_release="1.36")
    beta = DeprecatedApi(group="a.k8s.io", version="v1beta2", resource="c", subresource="", removed_release="")
    assert bare.fact("deprecated-apis") == ApiUse(
        deprecated=(core, other), requested=(beta,), stored=("workloads.scheduling.k8s.io",)
    )
    bare.program("curl", f"{answers}printf 403\n")
    assert bare.fact("deprecated-apis") == Unknown("https://[fd00::5]:6443/metrics answered 403, curl exited with 0")
    bare.must("rm /usr/local/bin/curl")
    found = bare.fact("deprecated-apis")
    assert isinstance(found, Unknown)
    assert found.reason.startswith("https://[fd00::5]:6443/metrics answered ")


CURL = """#!/bin/sh
for url; do :; done
case $url in
    https://127.0.0.1:10257/healthz) printf '[+]ping ok\\n[-]leaderElection failed\\nhealthz check failed\\n' ;;
    https://127.0.0.1:10257/readyz) echo '404 page not found' ;;
    "https://[fd00::5]:7/readyz") printf '[-]sched-handler-sync failed\\nreadyz check failed\\n' ;;
    "https://[fd00::5]:7/healthz") printf ok ;;
    https://127.0.0.1:10251/pods) cat /pods; printf '\\n200' ;;
    *) exit 7 ;;
esac
"""


def kubelets_pod(component: str, uid: str, *, tier: str = "control-plane", space: str = "kube-system") -> object:
    """A pod as listed by a kubelet. Quotes within its own texts are escaped."""
    metadata = {
        "name": f"{component}-cp1",
        "namespace": space,
        "uid": uid,
        "labels": {"component": component, "kubernetes.io/config.source": "file", "tier": tier},
        "annotations": {"kubernetes.io/config.source": "file"},
    }
    liar = json.dumps({"metadata": {"name": "x", "namespace": "kube-system", "uid": STATIC}}, separators=(",", ":"))
    return {"metadata": metadata, "spec": {"containers": [{"name": "c", "image": "x/c:v1", "args": [liar]}]}}


STATIC, FROM_THE_API = "0123456789abcdef" * 2, "01234567-89ab-cdef-0123-456789abcdef"


def test_the_health_of_components_is_read(bare: Machine) -> None:
    found = bare.fact("components")
    assert isinstance(found, Components)
    names = ("kube-controller-manager", "kube-scheduler")
    assert found.health == {name: f"no /etc/kubernetes/manifests/{name}.yaml on this node" for name in names}
    assert isinstance(found.pods, Unknown)
    for name, flags in zip(names, ("--bind-address=::", "--bind-address=fd00::5 --secure-port=7"), strict=True):
        bare.write(f"/etc/kubernetes/manifests/{name}.yaml", manifest(name, *flags.split()))
    bare.write("/var/lib/kubelet/config.yaml", "address: 0.0.0.0\nport: 10251\n")
    bare.program("curl", CURL)
    pods = [
        kubelets_pod("kube-scheduler", FROM_THE_API),
        kubelets_pod("kube-apiserver", FROM_THE_API),
        kubelets_pod("kube-apiserver", STATIC, space="web"),
        kubelets_pod("kube-controller-manager", STATIC, tier="mine"),
        kubelets_pod("kube-vip", STATIC),
        kubelets_pod("etcd", STATIC),
    ]
    bare.write("/pods", json.dumps({"kind": "PodList", "metadata": {}, "items": pods}, separators=(",", ":")))
    assert bare.fact("components") == Components(
        health={
            "kube-controller-manager": "[+]ping ok [-]leaderElection failed healthz check failed",
            "kube-scheduler": "[-]sched-handler-sync failed readyz check failed",
        },
        pods=(StaticPod(component="etcd", node="", image="", ready=False, running=False),),
    )
    bare.write("/pods", '{"kind":"PodList","metadata":{},"items":null}')
    found = bare.fact("components")
    assert isinstance(found, Components)
    reason = "the kubelet did not report its pods: 200 with no static pod of the control plane"
    assert found.pods == Unknown(reason)


def test_the_record_of_a_run_is_read(bare: Machine) -> None:
    bare.program("systemctl", SYSTEMCTL)
    assert bare.fact("run") == RunRecord(run="", epoch=0, owner="", units=())
    run, owner = "0123456789abcdef0123456789abcdef", "0123456789abcdef"
    bare.write("/var/lib/upgrade-cp/fence", f"{run} 3 {owner}\n")
    bare.write(f"/var/lib/upgrade-cp/keep-{run}/manifests", "etcd sha256:ab\nkube-apiserver sha256:cd\n")
    bare.write(f"/var/lib/upgrade-cp/keep-{run}/stepped-back", "kubelet\n")
    now = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    boots = {"u-running-1": now, "u-exited-1": now, "u-lost-1": now, "u-running-2": "an-earlier-boot"}
    for unit, boot in boots.items():
        start = f"boot-id {boot}\nstarted 1700000000\nfence {run} 3 {owner}\naction kubeadm-node none all-of-it\n"
        bare.write(f"/var/lib/upgrade-cp/units/{unit}/start", start)
    bare.write("/var/lib/upgrade-cp/units/u-exited-1/exit", "5       \n")
    bare.must("mkdir /var/lib/upgrade-cp/units/u-never-began-1")
    assert bare.fact("run") == RunRecord(
        run="0123456789abcdef0123456789abcdef",
        epoch=3,
        owner=owner,
        units=(
            _unit("u-exited-1", "exited", 5),
            _unit("u-lost-1", "interrupted", None),
            _unit("u-running-1", "running", None),
            _unit("u-running-2", "interrupted", None),
        ),
        manifests={"etcd": "sha256:ab", "kube-apiserver": "sha256:cd"},
        stepped_back=("kubelet",),
    )
    bare.write("/no-systemd", "")
    found = bare.fact("run")
    assert isinstance(found, Unknown)
    assert found.reason.endswith("systemd does not say whether u-lost-1 runs")


def _unit(name: str, state: Literal["running", "exited", "interrupted"], code: int | None) -> UnitRecord:
    action = ("kubeadm-node", "none", "all-of-it")
    return UnitRecord(unit=name, state=state, exit_code=code, started=1700000000, action=action)


def test_the_end_of_the_last_output_is_read(bare: Machine) -> None:
    assert bare.fact("last-output") == ()
    for number, unit in enumerate(("u-b-1", "u-a-1")):
        bare.write(f"/var/lib/upgrade-cp/units/{unit}/start", f"boot-id x\nstarted {1700000000 + number}\n")
    bare.write("/var/lib/upgrade-cp/units/u-a-1/output", "".join(f"line {n}\n" for n in range(30)) + "\x1b[31mred\n")
    found = bare.fact("last-output")
    assert isinstance(found, tuple)
    assert found[0] == "line 11"
    assert len(found) == 20
    assert "\x1b" not in found[-1]
    assert "red" in found[-1]


def test_evidence_is_collected_on_a_broken_node(bare: Machine) -> None:
    bare.program("crictl", "#!/bin/sh\nexit 1\n")
    bare.write("/var/lib/upgrade-cp/units/u-1/start", "boot-id x\nstarted 1\naction kubeadm-node none none\n")
    bare.write("/var/lib/upgrade-cp/units/u-1/output", "what it said last\n")
    found = bare.fact("evidence")
    assert isinstance(found, str)
    assert "what it said last" in found
    headings = [line for line in found.splitlines() if line.startswith("## ")]
    assert headings == [
        "## unit u-1",
        "## its output",
        "## journal of u-1",
        "## containers of the control plane",
        "## manifests",
        "## kubelet",
        "## packages",
        "## disks",
        "## memory",
    ]
    assert "MemTotal" in found


def test_evidence_has_the_cause_of_a_crash_after_the_container_has_restarted(bare: Machine) -> None:
    logs = "/var/log/pods/kube-system_kube-apiserver-cp1_0123/kube-apiserver"
    for restart, text in enumerate(("long ago\n", "unknown flag: --typo\n", "")):
        bare.write(f"{logs}/{restart}.log", text)
        bare.must(f"touch -d @{restart} {logs}/{restart}.log")
    found = bare.fact("evidence")
    assert ("--typo" in found, "long ago" in found) == (True, False)


def test_evidence_has_the_logs_in_the_kubelets_own_directory(bare: Machine) -> None:
    bare.write("/var/lib/kubelet/config.yaml", "podLogsDir: /data/logs\n")
    bare.write("/kubelet.service", "[Service]\nExecStart=/usr/bin/kubelet --config=/var/lib/kubelet/config.yaml\n")
    bare.program("systemctl", "#!/bin/sh\ncase $* in *FragmentPath*) echo /kubelet.service ;; esac\n")
    bare.write("/data/logs/kube-system_etcd-cp1_0123/etcd/0.log", "no space left\n")
    assert "no space left" in bare.fact("evidence")


def test_external_etcd_that_does_not_answer(bare: Machine) -> None:
    assert isinstance(bare.fact("external-etcd"), Unknown)
    servers = "--etcd-servers=https://127.0.0.1:1,https://127.0.0.1:2"
    pod = f"spec:\n  containers:\n  - name: kube-apiserver\n    args: [{servers!r}]\n"
    bare.write("/etc/kubernetes/manifests/kube-apiserver.yaml", pod)
    endpoints = bare.fact("external-etcd")
    assert isinstance(endpoints, tuple)
    assert [(end.url, end.healthy, end.version) for end in endpoints] == [
        ("https://127.0.0.1:1", False, ""),
        ("https://127.0.0.1:2", False, ""),
    ]
    assert "curl" in endpoints[0].said
