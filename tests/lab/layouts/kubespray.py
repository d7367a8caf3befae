"""What kubespray 2.28 to 2.30 creates with its defaults.

- kubeadm, kubelet and kubectl are plain binaries in /usr/local/bin. Nothing on a node says where they came from.
- The kubelet reads its own two files in /etc/kubernetes, and neither of kubeadm's.
- The kubelet listens on the node's address only.
- etcd is a systemd service on the control planes, which kubeadm treats as external. Its certificates are in a
  directory that only the user etcd can enter, and with etcd 3.5 its v2 API is enabled.
- controlPlaneEndpoint is the first control plane, but all clients on nodes connect to localhost. On workers, a
  static pod forwards those connections.
- Certificates are in /etc/kubernetes/ssl, and the user kube owns /etc/kubernetes.
- kubeadm does not manage CoreDNS, whose Service is named coredns, and whose pods have kubespray's annotation.

Unlike kubespray, the static pod runs socat instead of nginx, and there is no IPVS, node-local DNS or Calico.
"""

import re
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import yaml

from tests.lab import authority, binaries, images, kubeadm, registry
from tests.lab.api import MERGE
from tests.lab.kubeadm import Overrides
from tests.lab.layouts.base import CLUSTER_DNS, KUBERNETES, SYSTEM, SYSTEM_APPS, Layout, name_value_list
from tests.lab.spec import API_PORT, GATEWAY, VIRTUAL_IP, Node, Role

CERTIFICATES = f"{KUBERNETES}/ssl"
ETCD_CERTIFICATES = "/etc/ssl/etcd/ssl"
KUBELET_CONFIG = f"{KUBERNETES}/kubelet-config.yaml"
SCHEDULER_CONFIG = f"{KUBERNETES}/kubescheduler-config.yaml"
SERVER = re.compile(r"(?<=server: https://)\S+")
UNIT = """\
[Unit]
{dependencies}
[Service]
{service}
Restart=always
RestartSec=10s

[Install]
WantedBy=multi-user.target
"""
ETCD_UNIT = UNIT.format(
    dependencies="After=network.target\n",
    service="Type=notify\nEnvironmentFile=/etc/etcd.env\nExecStart=/usr/local/bin/etcd",
)
KUBELET_UNIT = UNIT.format(
    dependencies="After=containerd.service\nWants=containerd.service\n",
    service=f"""\
EnvironmentFile=-{KUBERNETES}/kubelet.env
ExecStart=/usr/local/bin/kubelet \\
\t\t$KUBE_LOG_LEVEL \\
\t\t$KUBELET_ADDRESS \\
\t\t$KUBELET_HOSTNAME \\
\t\t$KUBELET_ARGS \\
\t\t$KUBELET_CLOUDPROVIDER""",
)
KUBELET_ENVIRONMENT = """\
KUBE_LOG_LEVEL="--v=2"
KUBELET_ADDRESS="--node-ip={node.address}"
KUBELET_HOSTNAME="--hostname-override={node.name}"
KUBELET_ARGS="--config={config} \\
--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf \\
--kubeconfig=/etc/kubernetes/kubelet.conf \\
 {extra}"
PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
"""
DIRECTORIES = f"""
useradd --system --no-create-home --shell /usr/sbin/nologin kube
install -d -m 755 -o kube {KUBERNETES} {KUBERNETES}/manifests
mkdir {CERTIFICATES}
ln -s {CERTIFICATES} {KUBERNETES}/pki
"""


class Kubespray(Layout):
    def files(self) -> dict[str, bytes]:
        return binaries.curl_files(self.place)

    def prepare(self) -> None:
        for node in self.spec.nodes:
            self._run(node, DIRECTORIES)
            self._configure_kubelet(node)
        members = self.spec.control_plane_nodes
        scheduler = {
            "apiVersion": "kubescheduler.config.k8s.io/v1",
            "kind": "KubeSchedulerConfiguration",
            "clientConnection": {"kubeconfig": f"{KUBERNETES}/scheduler.conf"},
        }
        for node in members:
            self._write(node, SCHEDULER_CONFIG, yaml.safe_dump(scheduler), 0o644)
            self._install_etcd(node)
        # systemctl returns when the member has a quorum, so all have to start together
        with ThreadPoolExecutor(max_workers=len(members)) as pool:
            list(pool.map(partial(self._run, script="systemctl enable --now etcd"), members))

    def install_script(self, node: Node) -> str:
        names = "kubeadm kubelet kubectl" if node.role is Role.CONTROL_PLANE else "kubeadm kubelet"
        url = binaries.MIRROR.format(version=self.spec.version.number, arch="amd64")
        download = f'curl --silent --show-error --fail --remote-name "{url}/$name"; chmod 755 "$name"'
        return f"set -eu\ncd /usr/local/bin\nfor name in {names}; do {download}; done\nsystemctl enable kubelet\n"

    def overrides(self, node: Node) -> Overrides:  # noqa: ARG002 - all nodes have the same settings
        members = self.spec.control_plane_nodes
        etcd = {
            "endpoints": [f"https://{member.address}:2379" for member in members],
            "caFile": f"{ETCD_CERTIFICATES}/ca.pem",
            "certFile": f"{ETCD_CERTIFICATES}/node-{members[0].name}.pem",
            "keyFile": f"{ETCD_CERTIFICATES}/node-{members[0].name}-key.pem",
        }
        common = {"bind-address": "0.0.0.0", "profiling": "False"}  # noqa: S104 - inside the node's network namespace
        api_server = {
            "anonymous-auth": "True",
            "authorization-mode": "Node,RBAC",
            "endpoint-reconciler-type": "lease",
            "request-timeout": "1m0s",
            "storage-backend": "etcd3",
        }
        controller_manager = {
            "configure-cloud-routes": "false",
            "flex-volume-plugin-dir": "/usr/libexec/kubernetes/kubelet-plugins/volume/exec",
            "node-monitor-grace-period": "40s",
        }
        volume = {"hostPath": SCHEDULER_CONFIG, "mountPath": SCHEDULER_CONFIG, "readOnly": True}
        names = ["localhost", "127.0.0.1", GATEWAY, VIRTUAL_IP, *(member.address for member in members)]
        cluster = {
            "certificatesDir": CERTIFICATES,
            "etcd": {"external": etcd},
            "apiServer": {"certSANs": names, "extraArgs": name_value_list(common | api_server)},
            "controllerManager": {"extraArgs": name_value_list(common | controller_manager)},
            "scheduler": {
                "extraArgs": name_value_list(common | {"config": SCHEDULER_CONFIG}),
                "extraVolumes": [{"name": "kubescheduler-config", **volume}],
            },
        }
        return Overrides(cluster)

    def finish(self) -> None:
        socat = images.of_program(self.cache, self.place.rootfs.resolve(), "usr/bin/socat")
        registry.push(socat)
        for node in self.spec.worker_nodes:
            self._start_local_proxy(node, socat)
            self._connect_to(node, "localhost", "kubelet")
        for node in self.spec.control_plane_nodes:
            self._connect_to(node, "127.0.0.1", "admin", "kubelet", "controller-manager", "scheduler")
        self._take_over_coredns()
        path = f"{SYSTEM}/configmaps/kube-proxy"
        kubeconfig = SERVER.sub(f"127.0.0.1:{API_PORT}", self._api.get(path)["data"]["kubeconfig.conf"])
        self._api.must("PATCH", path, {"data": {"kubeconfig.conf": kubeconfig}}, MERGE)
        self._api.must("DELETE", f"{SYSTEM}/pods?labelSelector=k8s-app%3Dkube-proxy")

    def _configure_kubelet(self, node: Node) -> None:
        config = {
            **kubeadm.kubelet_config(self.spec),
            "address": node.address,
            "authentication": {"x509": {"clientCAFile": f"{CERTIFICATES}/ca.crt"}},
            "clusterDNS": [CLUSTER_DNS],
            "clusterDomain": "cluster.local",
            "containerRuntimeEndpoint": f"unix://{self.spec.socket}",
            "kubeReserved": {"cpu": "100m", "memory": "256Mi"},
            "maxPods": 110,
            "podPidsLimit": -1,
            "rotateCertificates": True,
            "staticPodPath": f"{KUBERNETES}/manifests",
        }
        self._write(node, KUBELET_CONFIG, yaml.safe_dump(config))
        # the flags that the lab's containers need
        extra = self._run(node, '. /etc/default/kubelet; rm /etc/default/kubelet; printf %s "$KUBELET_EXTRA_ARGS"')
        environment = KUBELET_ENVIRONMENT.format(node=node, config=KUBELET_CONFIG, extra=extra)
        self._write(node, f"{KUBERNETES}/kubelet.env", environment)
        self._write(node, "/etc/systemd/system/kubelet.service", KUBELET_UNIT, 0o644)

    def _install_etcd(self, node: Node) -> None:
        members = self.spec.control_plane_nodes
        for name in ("etcd", "etcdctl", "etcdutl"):
            self._install_binary(node, self.release.etcd / name, name)
        self._write(node, f"{ETCD_CERTIFICATES}/ca.pem", authority.certificate_of(self.place).read_text())
        # kubeadm-config names the client certificate of the first control plane, so every member has that one too
        for name in {f"member-{node.name}", f"admin-{node.name}", f"node-{node.name}", f"node-{members[0].name}"}:
            pair = authority.pair(self.place, name, f"IP:{node.address}", "IP:127.0.0.1")
            self._write(node, f"{ETCD_CERTIFICATES}/{name}.pem", pair.with_suffix(".crt").read_text())
            self._write(node, f"{ETCD_CERTIFICATES}/{name}-key.pem", pair.with_suffix(".key").read_text())
        self._run(node, f"useradd --system --no-create-home etcd; install -d -m 700 -o etcd {ETCD_CERTIFICATES}")
        tls = {
            "CLIENT_CERT_AUTH": "true",
            "TRUSTED_CA_FILE": f"{ETCD_CERTIFICATES}/ca.pem",
            "CERT_FILE": f"{ETCD_CERTIFICATES}/member-{node.name}.pem",
            "KEY_FILE": f"{ETCD_CERTIFICATES}/member-{node.name}-key.pem",
        }
        settings = {
            "NAME": f"etcd{members.index(node) + 1}",
            "ENABLE_V2": "true",  # etcd 3.6 only warns about it
            "SNAPSHOT_COUNT": "100000",
            "DATA_DIR": "/var/lib/etcd",
            "LISTEN_CLIENT_URLS": f"https://{node.address}:2379,https://127.0.0.1:2379",
            "ADVERTISE_CLIENT_URLS": f"https://{node.address}:2379",
            "LISTEN_PEER_URLS": f"https://{node.address}:2380",
            "INITIAL_ADVERTISE_PEER_URLS": f"https://{node.address}:2380",
            "INITIAL_CLUSTER": ",".join(f"etcd{i}=https://{m.address}:2380" for i, m in enumerate(members, 1)),
            **tls,
            **{f"PEER_{name}": value for name, value in tls.items()},
        }
        self._write(node, "/etc/etcd.env", "".join(f"ETCD_{name}={value}\n" for name, value in settings.items()))
        self._write(node, "/etc/systemd/system/etcd.service", ETCD_UNIT, 0o644)

    def _start_local_proxy(self, node: Node, socat: images.Image) -> None:
        container = {
            "name": "nginx-proxy",
            "image": f"{images.SOURCE_REGISTRY}{socat.name}:{socat.tag}",
            "args": [f"TCP4-LISTEN:{API_PORT},bind=127.0.0.1,fork,reuseaddr", f"TCP4:{self.spec.reachable_endpoint}"],
        }
        pod = {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "nginx-proxy", "namespace": "kube-system", "labels": {"k8s-app": "kube-nginx"}},
            "spec": {"hostNetwork": True, "priorityClassName": "system-node-critical", "containers": [container]},
        }
        self._write(node, f"{KUBERNETES}/manifests/nginx-proxy.yml", yaml.safe_dump(pod))
        self._run(
            node, f"until curl -fs --cacert {CERTIFICATES}/ca.crt https://localhost:{API_PORT}/readyz; do sleep 1; done"
        )

    def _connect_to(self, node: Node, host: str, *kubeconfigs: str) -> None:
        for name in kubeconfigs:
            path = f"{KUBERNETES}/{name}.conf"
            self._write(node, path, SERVER.sub(f"{host}:{API_PORT}", self._path(node, path).read_text()))
        self._run(node, "systemctl restart kubelet")

    def _take_over_coredns(self) -> None:
        """Keep the CoreDNS that kubeadm has installed, and tell kubeadm to leave it alone from now on."""
        path = f"{SYSTEM}/configmaps/kubeadm-config"
        cluster = yaml.safe_load(self._api.get(path)["data"]["ClusterConfiguration"])
        repository, _, tag = next(image for image in self.release.images if "/coredns:" in image).partition("/coredns:")
        cluster["dns"] = {"disabled": True, "imageRepository": repository, "imageTag": tag}
        self._api.must("PATCH", path, {"data": {"ClusterConfiguration": yaml.safe_dump(cluster)}}, MERGE)
        patch = {"spec": {"template": {"metadata": {"annotations": {"createdby": "kubespray"}}}}}
        self._api.must(
            "PATCH", f"{SYSTEM_APPS}/deployments/coredns?fieldManager=kubectl-client-side-apply", patch, MERGE
        )
        self._rename_dns_service()
