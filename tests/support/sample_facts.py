"""The facts of a healthy cluster, as `gather` would return them, for tests that change some of them."""

from dataclasses import replace
from typing import Any

from kubectl_upgrade.model.cluster.apiserver import Admission, Apiserver, ApiUse
from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.cluster.etcd import Etcd, EtcdMember
from kubectl_upgrade.model.cluster.kubeadm_config import AddOns, Corefile, CorefilePlugin, KubeadmConfig
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts, Kubeadm, Kubelet, ManifestFiles, StaticPod
from kubectl_upgrade.model.host.certificates import Certificate, CertificateAuthority, Certificates, Identity
from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.host.kubelet_config import KubeletConfig
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.host.system import FreeSpace, Host, System
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Waiver

_FOLDERS = ("/var/lib/upgrade-cp", "/usr/bin", "/var/lib/containerd", "/etc/kubernetes/tmp", "/var/backups/upgrade-cp")
_UID = "00000000-0000-4000-8000-{:012d}"
_NOW, _YEAR = 1_790_000_000, 365 * 86_400


def sample_facts(  # noqa: PLR0913 - each describes the cluster
    *,
    control_planes: int = 3,
    workers: int = 2,
    version: str = "v1.34.4",
    cgroup: str = "v2",
    fail_cgroup_v1: bool = True,
    nodes: dict[str, dict[str, Any]] | None = None,
) -> Facts:
    """Facts of the nodes cp1, cp2, … and w1, w2, …, all at this version. `nodes` changes single Nodes by name."""
    names = [f"cp{i + 1}" for i in range(control_planes)] + [f"w{i + 1}" for i in range(workers)]
    current = Version.parse(version)
    return Facts(
        uid=_UID.format(0),
        ca_hash="sha256:" + "a" * 64,
        kubeadm_config=KubeadmConfig(
            cluster_name="lab",
            kubernetes_version=current,
            control_plane_endpoint="10.0.0.1:6443",
            image_repository="registry.k8s.io",
            etcd="stacked",
            etcd_image_tag="none",
        ),
        fail_cgroup_v1=fail_cgroup_v1,
        kube_proxy=current,
        nodes=tuple(
            replace(_node(number, name, current, control_plane=number < control_planes), **(nodes or {}).get(name, {}))
            for number, name in enumerate(names)
        ),
        static_pods=tuple(
            StaticPod(component=component, node=name, image=f"registry.k8s.io/{component}:{current}", ready=True)
            for name in names[:control_planes]
            for component in CONTROL_PLANE_COMPONENTS
        ),
        hosts={
            name: _host(
                number, name, current, control_planes, cgroup, (nodes or {}).get(name, {}).get("kubelet", current)
            )
            for number, name in enumerate(names)
        },
        add_ons=AddOns(
            kube_proxy="mode: iptables\n",
            corefile=Corefile(plugins=(CorefilePlugin(name="errors", options=()),), closed=True),
            dns_images=("registry.k8s.io/coredns/coredns:v1.12.1",),
        ),
        pods=(),
        budgets=(),
        admission=Admission(),
    )


def _node(number: int, name: str, version: Version, *, control_plane: bool) -> NodeObject:
    return NodeObject(
        name=name,
        uid=_UID.format(number + 1),
        internal_ip=f"10.0.0.{number + 11}",
        labels={},
        annotations={"kubeadm.alpha.kubernetes.io/cri-socket": "unix:///run/containerd/containerd.sock"},
        control_plane=control_plane,
        ready=True,
        cordoned=False,
        kubelet=version,
        runtime="containerd://2.3.0",
        kernel="6.1.0-28-amd64",
    )


def _host(  # noqa: PLR0913, PLR0917 - each describes the node
    number: int, name: str, version: Version, control_planes: int, cgroup: str, kubelet: Version
) -> HostFacts:
    control_plane = number < control_planes
    members = tuple(
        EtcdMember(id=f"{n + 1:x}", name=f"cp{n + 1}", started=True, learner=False) for n in range(control_planes)
    )
    etcd = Etcd(
        member=f"{number + 1:x}",
        version="3.6.5",
        leader="1",
        raft_applied_index=100,
        learner=False,
        db_size=1,
        alarms=(),
        errors=(),
        members=members,
    )
    hashes = dict.fromkeys(("etcd", *CONTROL_PLANE_COMPONENTS), f"sha256:{number:064x}")
    facts = HostFacts(
        host=Host(
            hostname=name,
            os_id="debian",
            os_version="12",
            cgroup="v1" if cgroup == "v1" else "v2",
            host_key="SHA256:" + "k" * 43,
        ),
        packages=Packages(family="apt", repository=version.line, held=("kubelet", "kubeadm"), installed={}),
        kubeadm=Kubeadm(
            initialised=True,
            control_plane=control_plane,
            kubeadm=version,
            kubelet=kubelet,
            patches="none",
            admin_conf=control_plane,
        ),
        run=RunRecord(run="", epoch=0, owner="", units=()),
        kubelet=Kubelet(active=True, restarts=0, healthy=True, last_lines=()),
        kubelet_config=KubeletConfig(),
        kubelet_config_access=True,
        system=System(
            clock=1_700_000_000.5,
            free_space=tuple(FreeSpace(folder=folder, mount="/", mib=40_000) for folder in _FOLDERS),
            write_mib={"packages": 200, "installation": 120, "kube-proxy": 100, "reserve": 256},
            kubelet_seconds=86_400,
        ),
        asked=(1_700_000_000, 1_700_000_001),
        certificates=_certificates(control_plane=control_plane),
        identity=Identity(user=f"system:node:{name}", authorities=("sha256:" + "a" * 64,)),
        flags=(ComponentFlags(component="kubelet", place="/etc/default/kubelet", flags=("node-ip",)),),
    )
    if not control_plane:
        return facts
    return replace(
        facts,
        manifests=ManifestFiles(hashes=hashes, images={}),
        etcd=etcd,
        apiserver=Apiserver(ready=True, version=version, said="ok"),
        deprecated_apis=ApiUse(),
        endpoint=EndpointSeen(
            kubelet=f"10.0.0.{number + 11}:6443", endpoint="10.0.0.1:6443", own=False, ready=True, said=""
        ),
    )


def _certificates(*, control_plane: bool) -> Certificates:
    signed = {"kubelet": ""}
    if control_plane:
        signed |= {
            "apiserver": "ca",
            "admin.conf": "ca",
            "front-proxy-client": "front-proxy-ca",
            "etcd/server": "etcd/ca",
        }
    return Certificates(
        now=_NOW,
        certificates=tuple(
            Certificate(name=name, authority=authority, begins=_NOW - _YEAR // 2, ends=_NOW + _YEAR // 2)
            for name, authority in signed.items()
        ),
        authorities=tuple(
            CertificateAuthority(name=name, key=True, ends=_NOW + 9 * _YEAR)
            for name in ("ca", "front-proxy-ca", "etcd/ca")
            if control_plane
        ),
    )


def waivers(*checks: str, reason: str = "a test's", until: str = "2999-12-31") -> tuple[Waiver, ...]:
    """Waivers of these checks."""
    return tuple(Waiver(check=check, reason=reason, until=until) for check in checks)
