"""What kubeadm has left on a node: its files, and the paths that its configuration names."""

from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.model.cluster.endpoint import host_and_port, join_host_port
from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.facts import Kubeadm
from kubectl_upgrade.model.host.configuration import ConfiguredPaths
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.world.nodes.bundle import ARGUMENT


@parser
def kubeadm(lines: Lines) -> Kubeadm:
    """The files and the version of kubeadm on a node."""
    return Kubeadm(
        initialised=lines.yes("initialised"),
        control_plane=lines.yes("control-plane"),
        kubeadm=_binary(lines.one("kubeadm")),
        kubelet=_binary(lines.one("kubelet")),
        patches=lines.one_of("patches", "none", "standard"),
        admin_conf=lines.yes("admin-conf"),
        instance_config="yes" in lines.all("instance-config"),
    )


def _binary(text: str) -> Version | None:
    return None if text == "none" else Version.parse(text)


def configured_paths_question(config: KubeadmConfig) -> tuple[str, ...]:
    """The fact's name with its arguments. Paths with characters that no argument may contain are left out."""
    words = [f"needs={path}" for path in config.needed_paths]
    endpoint = host_and_port(config.control_plane_endpoint)
    if endpoint:
        words.append(f"endpoint={join_host_port(*endpoint)}")
    if config.etcd == "stacked":
        words.append(f"etcd-data={config.etcd_data}")
    asked = [word for word in words if ARGUMENT.fullmatch(word)]
    return (" ".join(("configured-paths", *asked)),) if asked else ()


@parser
def configured_paths(lines: Lines) -> ConfiguredPaths:
    """Whether a control plane has the files and directories that kubeadm-config refers to."""
    lines.one("asked")
    return ConfiguredPaths(
        etcd_data="".join(lines.all("etcd-data")),
        missing=lines.all("missing"),
        endpoint="".join(lines.all("endpoint")),
    )
