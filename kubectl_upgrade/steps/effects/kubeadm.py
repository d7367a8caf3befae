"""The effects of running kubeadm, including what node/lib/kubeadm/kubeadm.sh does around it."""

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.steps.effects import NODE, Effects, api, command, file, only, other

ON_A_COPY = "on a copy of the files"
MANIFESTS = file("/etc/kubernetes/manifests/{etcd,kube-*}.yaml")
CERTIFICATES = (file("/etc/kubernetes/pki/", "renews certificates, but no CA"), file("/etc/kubernetes/*.conf"))
# only kubeadm v1.29 does this, in createSuperAdminKubeConfig of cmd/kubeadm/app/phases/upgrade/postupgrade.go
ADMIN_BACKUPS = file("/etc/kubernetes/{admin,super-admin}.conf.backup", "temporary, while kubeadm splits admin.conf")
RENEWAL = (command("kubeadm certs renew all", ON_A_COPY), *CERTIFICATES)
KUBELET_SETTINGS = (
    file("/var/lib/kubelet/{config.yaml,instance-config.yaml,kubeadm-flags.env}"),
    file("/var/lib/kubelet/config.yaml.upgrade-cp-backup", "the previous file"),
)
KUBEADM_BACKUPS = file("/etc/kubernetes/tmp/", "kubeadm's backups")
HEALTH_CHECK = api("{create,delete}", "jobs", "kube-system/upgrade-health-check*")
SOCKET_ANNOTATION = api("patch", "nodes", NODE, "kubeadm's cri-socket annotation")
# lib/node-copy.sh: kubeadm moves the runtime's socket from the Node to this file, so it cannot stay in the copy
SOCKET_MIGRATION = (file("/var/lib/kubelet/instance-config.yaml", "if missing"), SOCKET_ANNOTATION)
CLUSTER_CONFIGURATION = (
    api("{create,update}", "configmaps", "kube-system/{kubeadm,kubelet}-config"),
    api("{create,update}", "{roles,rolebindings}", "kube-{system,public}/kubeadm:*"),
    api("{create,update}", "{clusterroles,clusterrolebindings}", "kubeadm:*"),
)
ETCD_ROLLBACK = tuple(only("if kubeadm restarts etcd, and it fails", file("/var/lib/etcd/", "from kubeadm's backup")))
STALE_PODS = tuple(
    only(
        "if another static pod mounts a renewed certificate",
        other("stops its container, so that the kubelet restarts it"),
    )
)


def upgrade(words: str, patches: str, ignored: tuple[str, ...] = (), note: str = "") -> Effects:
    """`kubeadm upgrade WORDS`. kubeadm gets a copy of the node's patches if keep-settings has added to them."""
    options = ["--patches"] if patches != "none" else []
    if ignored:
        options.append(f"--ignore-preflight-errors={','.join(ignored)}")
    yield command(" ".join(("kubeadm upgrade", words, *options)), note)


def add_ons(configuration: ClusterConfiguration) -> Effects:
    """kubeadm's phase `addon`, and node/lib/kubeadm/kept-settings.sh after it."""
    write = "{create,update}"
    if not configuration.dns_disabled:
        yield api(write, "{deployments,configmaps,serviceaccounts}", "kube-system/coredns")
        yield from only("if kubeadm migrates the Corefile", api("patch", "deployments", "kube-system/coredns"))
        yield api(write, "services", "kube-system/kube-dns")
        yield api(write, "{clusterroles,clusterrolebindings}", "system:coredns")
    if not configuration.proxy_disabled:
        yield api(write, "{daemonsets,configmaps,serviceaccounts,roles,rolebindings}", "kube-system/kube-proxy")
        yield api(write, "clusterrolebindings", "kubeadm:node-proxier")
    yield from only(
        "if keep-settings has recorded settings of an add-on, or that it is absent",
        api("patch", "daemonsets", "kube-system/kube-proxy", "restarts it"),
        api("delete", "{deployments,daemonsets,services}", "kube-system/{coredns,kube-dns,kube-proxy}"),
    )


def speed_ups(*, shortens_grace: bool, nudges: bool) -> Effects:
    """node/lib/restart/apiserver-grace.sh and node/lib/kubeadm/nudge-kubelet.sh."""
    if shortens_grace:
        yield other("sends the old API server a second SIGTERM")
    if nudges:
        yield api("patch", "pods/status", f"kube-system/*-{NODE}", "an annotation")
