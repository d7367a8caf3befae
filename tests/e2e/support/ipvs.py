"""Runs kube-proxy in IPVS mode on the virtual machine m1, and asks that machine's kernel how it serves a Service.

The ConfigMap kube-proxy sets the mode for the whole cluster, and the DaemonSet stays as kubeadm writes it. But cp1 is a
container, and the kernel of the lab's host may have no IPVS. A MutatingAdmissionPolicy therefore gives the pod on cp1 a
copy of the ConfigMap from before the switch, which has iptables mode.
"""

import re
from ipaddress import IPv4Address

import yaml

from tests.e2e.support.applications import SERVICES
from tests.lab import network, service_probe, virtual_machine
from tests.lab.add_ons.images import push_busybox
from tests.lab.api import MERGE
from tests.lab.layouts.base import SYSTEM
from tests.lab.until import until

ADMISSION = "/apis/admissionregistration.k8s.io/v1"
DAEMON_SETS = "/apis/apps/v1/namespaces/default/daemonsets"
COPY = "kube-proxy-iptables"
BACKEND = {"app": "web"}
CURL = "curl --silent --show-error --fail --max-time 30"
# The DaemonSet controller names a new pod's node only in its affinity.
_FOR_CP1 = (
    "has(object.spec.affinity) && object.spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution"
    ".nodeSelectorTerms[0].matchFields[0].values == ['cp1']"
)
_USE_COPY = f"[JSONPatch{{op: 'replace', path: '/spec/volumes/0/configMap/name', value: '{COPY}'}}]"
POLICY = {
    "matchConstraints": {
        "objectSelector": {"matchLabels": {"k8s-app": "kube-proxy"}},
        "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
    },
    "matchConditions": [{"name": "for-cp1", "expression": _FOR_CP1}],
    "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": _USE_COPY}}],
    "reinvocationPolicy": "Never",
}


def switch_to_ipvs(lab):
    """Change the mode in the ConfigMap, and replace kube-proxy's pods."""
    data = lab.api.get(f"{SYSTEM}/configmaps/kube-proxy")["data"]
    named = {"metadata": {"name": COPY}}
    lab.api.must("POST", f"{SYSTEM}/configmaps", {**named, "data": data})
    lab.api.must("POST", f"{ADMISSION}/mutatingadmissionpolicies", {**named, "spec": POLICY})
    lab.api.must("POST", f"{ADMISSION}/mutatingadmissionpolicybindings", {**named, "spec": {"policyName": COPY}})

    def without_copy():
        """A new policy takes effect with a delay, so a pod may have to be replaced more than once."""
        pods = lab.api.get(_kube_proxy_on("cp1"))["items"]
        if [pod["spec"]["volumes"][0]["configMap"]["name"] for pod in pods] == [COPY]:
            return ""
        _delete(lab, pods)
        return "its pod does not mount the copy"

    until("kube-proxy on cp1", virtual_machine.LIMIT, without_copy, every=2)

    config = yaml.safe_load(data["config.conf"])
    config["mode"] = "ipvs"
    config["ipvs"]["syncPeriod"] = "5m0s"  # each sync runs ipset and iptables dozens of times, on an emulated CPU
    configure(lab, config)
    _delete(lab, lab.api.get(_kube_proxy_on("m1"))["items"])

    def other_mode():
        mode, _ = running_kube_proxy(lab)
        return "" if mode == "ipvs" else f"its mode is {mode}"

    until("kube-proxy on m1", virtual_machine.LIMIT, other_mode, every=10)
    lab.wait_settled()


def configure(lab, fields):
    """Replace these fields in kube-proxy's ConfigMap, and restart nothing."""
    path = f"{SYSTEM}/configmaps/kube-proxy"
    config = yaml.safe_load(lab.api.get(path)["data"]["config.conf"]) | fields
    lab.api.must("PATCH", path, {"data": {"config.conf": yaml.safe_dump(config)}}, MERGE)


def running_kube_proxy(lab):
    """The mode and the version that the process on m1 reports."""
    out = lab.run("m1", f"{CURL} 127.0.0.1:10249/proxyMode && echo && {CURL} 127.0.0.1:10249/metrics").out
    (version,) = re.findall(r'^kubernetes_build_info\{.*git_version="([^"]+)"', out, re.MULTILINE)
    return out.split()[0], version


def create_backend(lab):
    """A web server on cp1. It belongs to a DaemonSet, so no drain evicts it, and it does not use the emulated CPU."""
    image = push_busybox(lab.cache)
    script = "mkdir /www; echo ok >/www/index.html; httpd -h /www; trap exit TERM; sleep 1d & wait"
    pod = {
        "containers": [{"name": "app", "image": image, "args": ["sh", "-c", script]}],
        "nodeSelector": {"kubernetes.io/hostname": "cp1"},
        "tolerations": [{"operator": "Exists"}],
    }
    spec = {"selector": {"matchLabels": BACKEND}, "template": {"metadata": {"labels": BACKEND}, "spec": pod}}
    lab.api.must("POST", DAEMON_SETS, {"metadata": {"name": "web"}, "spec": spec})


def create_service(lab, name):
    """A Service of type NodePort for the backend."""
    spec = {"type": "NodePort", "selector": BACKEND, "ports": [{"port": 80}]}
    lab.api.must("POST", SERVICES, {"metadata": {"name": name}, "spec": spec})


def requests_through_m1(lab, name):
    """Send requests from cp1 to the Service's node port on m1, whose kernel forwards them to the backend."""
    _, (address, port) = _addresses(lab, name)
    return service_probe.probing(str(network.NAMESPACES / network.namespace("cp1")), {name: f"{address}:{port}"})


def await_served_by_ipvs(lab, name):
    """Wait until the Service's cluster IP and node port answer on m1, and IPVS has counted connections to both."""
    addresses = _addresses(lab, name)

    def uncounted():
        table = lab.run("m1", f"{_requests(addresses)} && cat /proc/net/ip_vs").out
        return "" if all(connections(table, address, port) for address, port in addresses) else table

    until(f"IPVS on m1 to serve {name}", virtual_machine.LIMIT, uncounted, every=10)


def await_served_without_ipvs(lab, name):
    """Wait until the Service's cluster IP and node port answer on m1, which must have nothing left of IPVS."""
    requests = _requests(_addresses(lab, name))
    until(f"m1 to serve {name}", virtual_machine.LIMIT, lambda: lab.run("m1", requests).out, every=10)
    assert "kube-ipvs0" not in lab.run("m1", "ls /sys/class/net").out
    assert "TCP" not in lab.run("m1", "test ! -e /proc/net/ip_vs || cat /proc/net/ip_vs").out


def connections(table, address, port):
    """The sum of ActiveConn and InActConn over a virtual server's backends, from the text of /proc/net/ip_vs."""
    found = re.search(rf"^TCP +{int(IPv4Address(address)):08X}:{port:04X} .*\n((?: +-> .*\n)*)", table, re.MULTILINE)
    backends = found[1].splitlines() if found else []
    return sum(int(count) for backend in backends for count in backend.split()[-2:])


def _requests(addresses):
    return " && ".join(f"{CURL} --output /dev/null {address}:{port}" for address, port in addresses)


def _addresses(lab, name):
    spec = lab.api.get(f"{SERVICES}/{name}")["spec"]
    return (spec["clusterIP"], 80), (lab.spec.node("m1").address, spec["ports"][0]["nodePort"])


def _kube_proxy_on(node):
    return f"{SYSTEM}/pods?labelSelector=k8s-app%3Dkube-proxy&fieldSelector=spec.nodeName%3D{node}"


def _delete(lab, pods):
    for pod in pods:
        lab.api.must("DELETE", f"{SYSTEM}/pods/{pod['metadata']['name']}")
