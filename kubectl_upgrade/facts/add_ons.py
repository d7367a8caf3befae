"""Reads add-ons: kube-proxy and CoreDNS, which kubeadm upgrades, and those that it does not upgrade."""

import asyncio
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from kubectl_upgrade.documents.guarded_yaml import all_documents, first_document, only_document
from kubectl_upgrade.facts.forbidden import if_there
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.raw_objects import annotations_of, labels_of, namespaced_name
from kubectl_upgrade.model.cluster.kubeadm_config import AddOns, Broken, Corefile, CorefilePlugin
from kubectl_upgrade.model.errors import NotFoundError
from kubectl_upgrade.model.host.configuration import ComponentFlags, component_flags, settings
from kubectl_upgrade.model.host.containerd import containerd_version
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.text.formatting import several
from kubectl_upgrade.text.parse_errors import ParseError, parse_failure
from kubectl_upgrade.world import Cluster, Json

CONFIG_MAPS = "/api/v1/namespaces/kube-system/configmaps"
_KUBE_PROXY = "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy"
DEPLOYMENTS = "/apis/apps/v1/namespaces/kube-system/deployments"
# the label by which kubeadm finds the cluster's DNS (phases/addons/dns/dns.go, DeployedDNSAddon)
DNS_LABEL = "k8s-app=kube-dns"
# constants.KubeProxyConfigMapKey
_PROXY_KEY, _DNS_KEY = "config.conf", "Corefile"


async def read_add_ons(cluster: Cluster) -> AddOns:
    """Read the configuration of kube-proxy and CoreDNS.

    Raises ApiError when the API does not answer; objects that may not be read are Unknown.
    """
    proxy, dns, deployments = await asyncio.gather(
        if_there(cluster.get(f"{CONFIG_MAPS}/kube-proxy"), "get the ConfigMap kube-proxy"),
        if_there(cluster.get(f"{CONFIG_MAPS}/coredns"), "get the ConfigMap coredns"),
        if_there(cluster.list(DEPLOYMENTS, labels=DNS_LABEL), "list Deployments in kube-system"),
    )
    configuration, text = _parsable(_value(proxy, _PROXY_KEY)), _value(dns, _DNS_KEY)
    return AddOns(
        kube_proxy=configuration,
        kube_proxy_mode=_mode(configuration),
        kube_proxy_server=_server(_value(proxy, "kubeconfig.conf")),
        corefile=corefile(text) if isinstance(text, str) else text,
        dns_images=deployments if isinstance(deployments, Unknown) else tuple(map(_image, deployments or ())),
        dns_creators=() if isinstance(deployments, Unknown) else tuple(filter(None, map(_creator, deployments or ()))),
    )


def _value(config_map: Maybe[Json | None], key: str) -> Maybe[str | Broken | None]:
    """The text under a key: None without the ConfigMap, Unknown if that cannot be read, and Broken without the key."""
    if config_map is None or isinstance(config_map, Unknown):
        return config_map
    value = (config_map.get("data") or {}).get(key)
    return value if isinstance(value, str) else Broken(why=f"it has no key {key}")


def _mode(configuration: Maybe[str | Broken | None]) -> str | None:
    """kube-proxy's `mode`: empty if none is set, and None if there is no readable configuration."""
    return str(_proxy_configuration(configuration).get("mode") or "") if isinstance(configuration, str) else None


def _server(kubeconfig: Maybe[str | Broken | None]) -> str:
    """The `host:port` of the only cluster in a kubeconfig; empty if that cannot be read."""
    if not isinstance(kubeconfig, str):
        return ""
    try:
        (cluster,) = first_document(kubeconfig)["clusters"]
        return str(cluster["cluster"]["server"]).removeprefix("https://")
    except ValueError, KeyError, TypeError:
        return ""


def _parsable(text: Maybe[str | Broken | None]) -> Maybe[str | Broken | None]:
    """The text of kube-proxy's configuration, or Broken if it cannot be parsed."""
    if isinstance(text, str):
        try:
            _proxy_configuration(text)
        except ParseError as error:
            return Broken(why=str(error))
    return text


def _proxy_configuration(text: str) -> Json:
    try:
        mappings = [document for document in all_documents(text) if isinstance(document, dict)]
    except ParseError as error:
        raise ParseError(f"its {_PROXY_KEY} is not valid YAML: {error}") from error
    if not mappings:
        raise ParseError(f"its {_PROXY_KEY} is empty")
    return mappings[0]


def _image(deployment: Json) -> str:
    containers = deployment["spec"]["template"]["spec"].get("containers") or [{}]
    return str(containers[0].get("image", ""))


def _creator(deployment: Json) -> str:
    return annotations_of(deployment["spec"]["template"]).get("createdby", "")


async def read_kube_proxy(cluster: Cluster) -> Maybe[Version]:
    """The version of kube-proxy's DaemonSet."""
    try:
        return _kube_proxy_version(await cluster.get(_KUBE_PROXY))
    except NotFoundError:
        return Unknown("no DaemonSet kube-system/kube-proxy", needed=False)


def kube_proxy_gates(add_ons: AddOns) -> dict[str, Maybe[ComponentFlags]]:
    """Feature gates in kube-proxy's ConfigMap, which kubeadm keeps when it upgrades the add-on; empty if there is none,
    as kubeadm then leaves kube-proxy alone.
    """
    config = add_ons.kube_proxy
    if config is None:
        return {}
    if isinstance(config, Broken):
        return {"kube-proxy": Unknown(config.why)}
    return {"kube-proxy": config if isinstance(config, Unknown) else proxy_gates(config)}


def _kube_proxy_version(daemon_set: Json) -> Version | Unknown:
    """The version in the tag of its image."""
    containers = daemon_set["spec"]["template"]["spec"]["containers"]
    image = next((c["image"] for c in containers if c["name"] == "kube-proxy"), "")
    return image_version(image) or Unknown(f"the DaemonSet kube-proxy runs {image or 'no container kube-proxy'}")


def proxy_gates(text: str) -> ComponentFlags | Unknown:
    """Feature gates in a KubeProxyConfiguration."""
    try:
        configuration = only_document(text)
        return component_flags("kube-proxy", "featureGates", (), settings(configuration.get("featureGates") or {}))
    except (TypeError, ValueError, AttributeError) as error:
        return Unknown(f"its config.conf could not be parsed: {parse_failure(error)}")


# https://github.com/coredns/corefile-migration, migration/corefile: a word that begins with # ends the line
_WORD = re.compile(r'"(?:\\.|[^"\\])*"|\S+')
# how many blocks surround each: in `.:53 { cache { prefetch 10 } }`, cache is a plugin and prefetch is its option
_PLUGIN, _OPTION = 1, 2


def corefile(text: str) -> Corefile:
    """The plugins and options of a Corefile, read as simply as kubeadm's migration library does: server blocks contain
    plugins, and blocks of plugins contain options. Deeper blocks are ignored.
    """
    plugins: list[tuple[str, list[str]]] = []
    depth = 0
    for depth, words in _statements(text):
        if words and depth == _PLUGIN:
            plugins.append((words[0], []))
        elif words and depth == _OPTION and plugins:
            plugins[-1][1].append(words[0])
    return Corefile(
        plugins=tuple(CorefilePlugin(name=name, options=tuple(options)) for name, options in plugins),
        closed=depth == 0,
    )


def corefile_settings(text: str) -> Iterator[tuple[str, str]]:
    """Place and arguments of each statement, such as `.:53 forward` and `. /etc/resolv.conf`."""
    place: list[str] = []
    for depth, words in _statements(text):
        if words:
            place[depth:] = [words[0]]
            yield " ".join(place), " ".join(words[1:])


def _statements(text: str) -> Iterator[tuple[int, list[str]]]:
    """The words of each statement, and how many blocks are around it. The last one has no words: that many blocks are
    still open.
    """
    depth = 0
    for line in text.splitlines():
        words: list[str] = []
        for word in _WORD.findall(line):
            if word.startswith("#"):
                break
            if word in {"{", "}"}:
                yield depth, words
                words = []
                depth += 1 if word == "{" else -1
            else:
                words.append(word.strip('"'))
        yield depth, words
        if depth < 0:
            break
    yield depth, []


DAEMON_SETS = "/apis/apps/v1/daemonsets"
# on every object that KubeOne deploys (its pkg/addons)
_KUBEONE = "kubeone.io/addon"
# images of network plugins, as their projects publish them
_NETWORK = re.compile(
    r"(calico/node|calico-node|cilium/cilium|flannel|weave-kube|antrea-agent|antrea-ubuntu|kube-router|kube-ovn|"
    r"amazon-k8s-cni|azure-cni|ovn-kubernetes|multus-cni)(-[a-z0-9]+)?[:@]"
)
# CSI's own sidecar, which every driver's DaemonSet runs to register with the kubelet
_STORAGE = re.compile(r"csi-node-driver-registrar[:@]")
_CLOUD = re.compile(r"cloud-controller-manager|cloud-provider-|openstack-ccm")


async def read_unmanaged_add_ons(cluster: Cluster, new_containerd: str = "") -> journal_event.Neighbours:
    """Find the container runtimes, and the network, storage and cloud add-ons, which kubeadm does not upgrade.

    The runtimes exclude `new_containerd`, the version that the run has installed. Raises ApiError when the API does not
    answer, or refuses to list DaemonSets or kube-system's Deployments.
    """
    workloads = [
        *await cluster.list_mapped(DAEMON_SETS, lambda obj: _Workload.of("DaemonSet", obj)),
        *await cluster.list_mapped(DEPLOYMENTS, lambda obj: _Workload.of("Deployment", obj)),
    ]
    runtimes = Counter(
        node.runtime.replace("://", " ")
        for node in await read_nodes(cluster)
        if node.runtime and containerd_version(node.runtime) != new_containerd
    )
    return journal_event.Neighbours(
        runtimes=tuple(f"{runtime} ({several(count, 'node')})" for runtime, count in sorted(runtimes.items())),
        network=tuple(_describe(workloads, _NETWORK, "DaemonSet")),
        storage=tuple(str(workload) for workload in workloads if any(map(_STORAGE.search, workload.images))),
        cloud=tuple(_describe(workloads, _CLOUD)),
        kubeone=any(workload.kubeone for workload in workloads),
    )


@dataclass(frozen=True, slots=True)
class _Workload:
    kind: str
    name: str
    images: tuple[str, ...]
    kubeone: bool

    @classmethod
    def of(cls, kind: str, obj: Json) -> _Workload:
        pod = obj["spec"]["template"]["spec"]
        images = tuple(str(container.get("image", "")) for container in pod.get("containers") or ())
        return cls(kind, namespaced_name(obj), images, _KUBEONE in labels_of(obj))

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


def is_network_plugin(daemon_set: Json) -> bool:
    """Whether it runs the image of a known CNI plugin."""
    return any(_describe([_Workload.of("DaemonSet", daemon_set)], _NETWORK))


def _names_of(image: str, workload: _Workload) -> tuple[str, str]:
    """The image's own name, and the name that it may have had before it was mirrored.

    A mirror with one namespace drops the project from `calico/node`, but the workload's name begins with it.
    """
    project = workload.name.partition("/")[2].partition("-")[0]
    return image, f"{project}/{image.rpartition('/')[2]}"


def _describe(workloads: Sequence[_Workload], known: re.Pattern[str], kind: str = "") -> Iterator[str]:
    """The workloads that run such an image, with the image."""
    for workload in workloads:
        image = next((image for image in workload.images if any(map(known.search, _names_of(image, workload)))), "")
        if image and kind in {"", workload.kind}:
            yield f"{'/'.join(image.partition('@')[0].split('/')[-2:])} ({workload})"
