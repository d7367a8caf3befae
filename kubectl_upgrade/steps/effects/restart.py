"""The effects of restarting a kubelet or a control plane's components. Each entry names the script that causes them."""

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.steps.effects import Effect, Effects, api, command, file, only, other
from kubectl_upgrade.steps.effects.images import SANDBOX_IMAGE, TRIAL_EFFECTS
from kubectl_upgrade.steps.effects.kubeadm import STALE_PODS

RESTART_KUBELET = command("systemctl restart kubelet")
# node/lib/restart/other-containers.sh
STOP_OTHER_CONTAINERS = other("stops the containers of other static pods and sidecars that the kubelet will recreate")
# node/lib/restart/confirm-configuration.sh
CONFIRMATION = tuple(only("if a manifest or a configuration file has changed", *TRIAL_EFFECTS))
# node/lib/restart/virtual-ip-move.sh
VIRTUAL_IP = tuple(
    only(
        "if this node holds the endpoint's virtual IP",
        file("/etc/kubernetes/manifests/*{vip,keepalived}*", "hidden meanwhile"),
        command("systemctl {stop,start} keepalived"),
        command("systemctl daemon-reload"),
        file("/etc/systemd/system/keepalived.service.d/99-upgrade-cp.conf"),
    )
)
# node/lib/restart/connection-hold.sh
CONNECTION_HOLD = (
    command("nft *upgrade-cp-hold*", "a table of that name, which delays new connections to the API"),
    command("nft delete table inet upgrade-cp-hold"),
    *only(
        "if nft is missing or does not work",
        command("{iptables,ip6tables} -t mangle {-I,-D} INPUT * upgrade-cp-hold", "delays new connections to the API"),
        command("{iptables,ip6tables} -t filter {-I,-D} OUTPUT * upgrade-cp-hold", "refuses the node's own, via NAT"),
    ),
    command("etcdctl del */masterleases/*", "this API server's lease"),
)


def kubelet_binary(family: str) -> Effect:
    """The file that the kubelet's unit starts."""
    return file("*/kubelet{,-*}", "where it is installed") if family == "binary" else file("/usr/bin/kubelet")


def before_stop(configuration: ClusterConfiguration, *, restarts_components: bool = True) -> Effects:
    """node/lib/restart/before-stop.sh, on a control plane."""
    yield from SANDBOX_IMAGE
    if restarts_components:
        yield from CONFIRMATION
    if configuration.etcd == "stacked":
        yield command("etcdctl move-leader *", "if it leads")
    yield from VIRTUAL_IP


def kubelet_replacement() -> Effects:
    """node/lib/restart/one-restart.sh, on any node."""
    yield from SANDBOX_IMAGE
    yield file("/etc/systemd/system/kubelet.service.d/99-upgrade-cp.conf", "temporary")
    yield command("systemctl daemon-reload")
    yield command("systemctl {stop,reset-failed,start} kubelet")
    yield STOP_OTHER_CONTAINERS
    yield from only("if the step is interrupted", command("systemctl kill --signal=CONT kubelet"))


def one_restart(configuration: ClusterConfiguration, *, hold: bool) -> Effects:
    """node/lib/restart/one-restart.sh, on a control plane."""
    yield from before_stop(configuration)
    if hold:
        yield from CONNECTION_HOLD
    yield from kubelet_replacement()
    yield other("stops the old components with SIGTERM, or SIGKILL if they hang")
    pause = command("systemctl kill --signal={STOP,CONT} kubelet", "pauses it until the API server authorizes it")
    yield from only("if pods with volumes keep running", pause)
    yield api("update", "leases", "kube-system/kube-{controller-manager,scheduler}", "releases those of this node")
    yield from STALE_PODS
