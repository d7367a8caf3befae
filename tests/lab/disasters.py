"""Breaks control planes for good. Unlike the faults in faults.py, these need a repair."""

from concurrent.futures import ThreadPoolExecutor

from tests.lab import faults

ETCDCTL = (
    "/proc/$(pgrep -xo etcd)/root/usr/local/bin/etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt "
    "--cert /etc/kubernetes/pki/etcd/peer.crt --key /etc/kubernetes/pki/etcd/peer.key"
)
DATABASE = "/var/lib/etcd/member/snap/db"
DAMAGE = {
    "database": f"dd if=/dev/urandom of={DATABASE} bs=4k count=64 conv=notrunc status=none",
    "log": "for wal in /var/lib/etcd/member/wal/*.wal; do dd if=/dev/urandom of=$wal count=8 conv=notrunc; done",
    "wiped": "rm -r /var/lib/etcd/member",
}
_BACKDATE = "openssl x509 -req -CA /etc/kubernetes/pki/ca.crt -CAkey /etc/kubernetes/pki/ca.key -days -1"
_KUBELET = "/var/lib/kubelet/pki/kubelet-client-current.pem"
_SHORT_LIVED = """
printf '%s\\n' 'apiVersion: kubeadm.k8s.io/v1beta4' 'kind: ClusterConfiguration' 'certificateValidityPeriod: 1s' \
    "kubernetesVersion: $(kubeadm version -o short)" >/run/short-lived.yaml
kubeadm certs renew all --config /run/short-lived.yaml
"""


def on_each(names, do):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(do, names))


def damage_etcd(lab, **kinds):
    """Damage the data of these nodes, each in one of the ways in DAMAGE. Their kubelets keep restarting etcd."""
    on_each(kinds, lambda name: lab.run(name, "systemctl stop kubelet; pkill -KILL -x etcd; sleep 0.5"))
    on_each(kinds, lambda name: lab.run(name, f"{DAMAGE[kinds[name]]} && systemctl start kubelet"))


def expire_certificates(lab, reboot):
    """Let all certificates except the CAs expire. The nodes in `reboot` then start no static pods."""

    def expire(node):
        request = lab.run(node.name, f"openssl x509 -x509toreq -in {_KUBELET} -key {_KUBELET}").out
        expired = lab.run("cp1", f"echo '{request}' | {_BACKDATE}").out
        lab.run(node.name, f"key=$(openssl pkey -in {_KUBELET}) && printf '%s\\n' '{expired}' \"$key\" >{_KUBELET}")
        if node in lab.spec.control_plane_nodes:
            lab.run(node.name, _SHORT_LIVED)

    on_each(lab.nodes, expire)
    for node in lab.nodes:
        if node.name in reboot:
            faults.reboot(lab, node.name)
        else:
            lab.run(node.name, "systemctl restart kubelet; pkill -KILL -x kube-apiserver; true")


def fill_etcd(lab):
    """Overwrite one key until its old revisions fill the quota, which must be small."""
    put = f"head -c 1000000 /dev/zero | {ETCDCTL} put /filler"
    lab.run("cp1", f"for _ in $(seq 200); do {put} || ! {ETCDCTL} alarm list | grep NOSPACE || exit 0; done; exit 1")


def add_flag(lab, component, flag):
    """Add a flag to a component's manifest on every control plane, and reboot them."""
    edit_manifests(lab, component, f"s,^    - {component}$,&\\n    - {flag},")


def edit_manifests(lab, component, script):
    """Run sed on a component's manifest on every control plane, and reboot them together."""

    def edit(node):
        lab.run(node.name, f"sed -i '{script}' /etc/kubernetes/manifests/{component}.yaml")
        faults.reboot(lab, node.name)

    on_each(lab.spec.control_plane_nodes, edit)
    lab.wait_ready()
