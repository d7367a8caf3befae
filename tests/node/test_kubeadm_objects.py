"""A real kubeadm writes its objects to a real API server, people change their settings, and a plan keeps these."""

import json

import pytest

from kubectl_upgrade.decisions.kept_settings import Names, is_somebodys, settings_to_keep
from kubectl_upgrade.facts.kubeadm.config_maps import settings_of
from kubectl_upgrade.model.host.configuration import Difference
from kubectl_upgrade.model.unknown import Unknown
from tests.lab.spec import DEFAULT_VERSION
from tests.node.manifests import manifest
from tests.support.checks import with_host
from tests.support.lab_cache import cached_files
from tests.support.node.api_objects import APPS, CORE, CURL, Node, url
from tests.support.node.kubeadm_versions import for_version, install_kubeadm
from tests.support.node.rendered import CONFIGURATION, INIT
from tests.support.sample_facts import sample_facts

__all__ = ["url"]  # a fixture

# the range of the API server's own default
SUBNET = ("10.96.0.0/12", "10.0.0.0/24")
ROLES = "/apis/rbac.authorization.k8s.io/v1"
# kubeadm upgrades its add-ons as it installs them
KUBEADM = """\
#!/bin/sh
case "$*" in
    "upgrade node --help") exec /opt/kubeadm/usr/bin/kubeadm "$@" ;;
    upgrade*)
        for add_on in coredns kube-proxy; do
            case "$*" in
                *"addon $add_on"* | *"addon all"*) ;;
                *"addon/$add_on"* | *" phase "*) continue ;;
            esac
            /opt/kubeadm/usr/bin/kubeadm init phase addon $add_on --config /init --kubeconfig /kubeconfig || exit
        done
        ;;
    *) exec /opt/kubeadm/usr/bin/kubeadm "$@" ;;
esac
"""
CONTAINER = {
    "name": "coredns",
    "env": [{"name": "PASSWORD", "value": "hunter2"}],
    "resources": {"limits": {"memory": "1Gi"}},
    "volumeMounts": [{"name": "names", "mountPath": "/etc/names"}],
}
POD = {
    "nodeSelector": {"pool": "dns"},
    "tolerations": [{"key": "dedicated", "value": "dns", "effect": "NoSchedule"}],
    "volumes": [{"name": "names", "configMap": {"name": "own-names"}}],
    "containers": [CONTAINER],
}


@pytest.fixture
def node(bare, url):
    """A control plane whose add-ons kubeadm has just installed."""
    built = cached_files(f"debs-{DEFAULT_VERSION}-*/kubeadm_*.deb")
    node = Node(bare, url)
    address, _, port = url.removeprefix("https://").partition(":")
    endpoint = "metadata:\n  annotations:\n"
    endpoint += "    kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint: 10.99.0.11:6443\n"
    flags = manifest("kube-apiserver", f"--advertise-address={address}", f"--secure-port={port}")
    bare.must(f"rm -rf /etc/kubernetes; dpkg -x {built[0]} /opt/kubeadm")
    bare.write("/usr/local/bin/curl", CURL)
    bare.program("kubeadm", KUBEADM)
    bare.write("/etc/kubernetes/manifests/kube-apiserver.yaml", endpoint + flags)
    bare.write("/etc/kubernetes/admin.conf", "")
    bare.write("/init", INIT.replace(*SUBNET))
    user = {"name": "u", "user": {"token": "admin"}}
    cluster = {"name": "c", "cluster": {"server": url, "insecure-skip-tls-verify": True}}
    context = {"name": "x", "context": {"cluster": "c", "user": "u"}}
    kubeconfig = {"clusters": [cluster], "users": [user], "contexts": [context], "current-context": "x"}
    bare.write("/kubeconfig", json.dumps({"apiVersion": "v1", "kind": "Config", **kubeconfig}))
    data = {"metadata": {"name": "kubeadm-config"}, "data": {"ClusterConfiguration": CONFIGURATION.replace(*SUBNET)}}
    for name in ("kubeadm-config", "coredns"):
        node.ask("DELETE", f"{CORE}/configmaps/{name}")
    node.ask("POST", f"{CORE}/configmaps", data)
    bare.must("kubeadm upgrade node phase addon all")
    return node


def change(node, path, kind, body):
    """Patch an object as `kubectl edit` does."""
    node.machine.write("/body", json.dumps(body))
    words = f"--http1.1 --silent --fail --header 'Content-Type: application/{kind}+json' --data @/body --request PATCH"
    node.machine.must(f"curl {words} '{node.url}{path}?fieldManager=kubectl-edit'")


def edit(node):
    """Change five objects."""
    change(node, f"{APPS}/deployments/coredns", "strategic-merge-patch", {"spec": {"template": {"spec": POD}}})
    change(node, f"{CORE}/services/kube-dns", "merge-patch", {"spec": {"trafficDistribution": "PreferSameZone"}})
    change(node, f"{CORE}/configmaps/coredns", "merge-patch", {"data": {"zones.db": 'a "b"\n\tc\n'}})
    change(node, f"{CORE}/serviceaccounts/coredns", "merge-patch", {"imagePullSecrets": [{"name": "registry"}]})
    rule = {"apiGroups": [""], "resources": ["nodes"], "verbs": ["get"]}
    change(
        node, f"{ROLES}/clusterroles/system:coredns", "json-patch", [{"op": "add", "path": "/rules/-", "value": rule}]
    )


def objects(node):
    """All that an upgrade by kubeadm writes, without the notes of the API server and the order of lists."""
    paths = (
        *(f"{APPS}/{name}" for name in ("deployments/coredns", "daemonsets/kube-proxy")),
        *(f"{CORE}/{name}" for name in ("services/kube-dns", "configmaps/coredns", "serviceaccounts/coredns")),
        f"{ROLES}/clusterroles/system:coredns",
    )
    found = {path: node.ask("GET", path) for path in paths}
    for one in found.values():
        for note in ("managedFields", "resourceVersion", "generation"):
            one["metadata"].pop(note, None)
    return {path: in_order(one) for path, one in found.items()}


def in_order(part):
    if isinstance(part, dict):
        return {key: in_order(value) for key, value in part.items()}
    return sorted(map(in_order, part), key=json.dumps) if isinstance(part, list) else part


def test_an_unchanged_cluster_has_no_differences(node):
    assert node.machine.fact("kubeadm-objects") == ()


def test_changes_are_named_and_kept(node):
    edit(node)
    found = {one.what: one for one in node.machine.fact("kubeadm-objects")}
    pod = "deployments/coredns/spec.template.spec"
    assert found.keys() == {
        f"{pod}.nodeSelector.pool",
        f"{pod}.tolerations",
        f"{pod}.volumes",
        f"{pod}.containers.coredns.env",
        f"{pod}.containers.coredns.resources.limits.memory",
        f"{pod}.containers.coredns.volumeMounts",
        "services/kube-dns/spec.trafficDistribution",
        "configmaps/coredns/data.zones.db",
        "serviceaccounts/coredns/imagePullSecrets",
        "clusterroles/system:coredns/rules",
    }
    memory = found[f"{pod}.containers.coredns.resources.limits.memory"]
    assert memory == Difference(what=memory.what, now="1Gi", later="170Mi", by=memory.by)
    assert memory.by.startswith("kubectl-edit, 2")
    assert "hunter2" not in repr(found)
    # a rollback looks these names up in the Deployment and in its backup
    fields = settings_of("deployments/coredns", node.ask("GET", f"{APPS}/deployments/coredns"))
    assert {f"deployments/coredns/{name}" for name in fields} >= {name for name in found if name.startswith(pod)}
    before = objects(node)
    done = node.machine.act("keep-settings", *found)
    assert (done.code, objects(node)) == (0, before), done.text
    done = node.machine.act("upgrade-add-ons", str(DEFAULT_VERSION), "none")
    assert done.code == 0, done.text
    # kubeadm leaves a ConfigMap alone whose Corefile it does not have to migrate
    assert done.text.count("restored the settings of") == 4
    assert objects(node) == before


def test_what_a_plan_does_not_name_goes(node):
    edit(node)
    assert node.machine.act("keep-settings", "services/kube-dns/spec.trafficDistribution").code == 0
    assert node.machine.act("upgrade-add-ons", str(DEFAULT_VERSION), "none").code == 0
    assert node.ask("GET", f"{CORE}/services/kube-dns")["spec"]["trafficDistribution"] == "PreferSameZone"
    assert "nodeSelector" in node.ask("GET", f"{APPS}/deployments/coredns")["spec"]["template"]["spec"]
    assert "imagePullSecrets" not in node.ask("GET", f"{CORE}/serviceaccounts/coredns")


def test_removed_settings_stay_removed(node):
    resources = [{"op": "remove", "path": "/spec/template/spec/containers/0/resources/limits"}]
    change(node, f"{APPS}/deployments/coredns", "json-patch", resources)
    (found,) = node.machine.fact("kubeadm-objects")
    assert (found.now, found.later) == (None, "170Mi")
    before = objects(node)
    assert node.machine.act("keep-settings", found.what).code == 0
    assert node.machine.act("upgrade-add-ons", str(DEFAULT_VERSION), "none").code == 0
    assert objects(node) == before


def test_a_failure_shows_no_values(node):
    edit(node)
    refuse = "case \"$*\" in *services/*) printf 'busy\\n503'; exit ;; esac\nexec /usr/bin/curl"
    node.machine.write("/usr/local/bin/curl", CURL.replace("exec /usr/bin/curl", refuse))
    assert node.machine.fact("kubeadm-objects") == Unknown("deployments/coredns: busy")


def test_a_kubeadm_of_another_version_still_names_changes(node):
    edit(node)
    exact = {one.what for one in node.machine.fact("kubeadm-objects")}
    install_kubeadm(node.machine, "v1.37.3")
    assert {one.what for one in node.machine.fact("kubeadm-objects") if is_somebodys(one)} == exact


@pytest.mark.before_release
@pytest.mark.parametrize("version", ["v1.29.4", "v1.31.4"])
def test_a_kubeadm_without_print_manifest_names_changes(node, version):
    install_kubeadm(node.machine, version)
    node.machine.write("/init", for_version(INIT, version).replace(*SUBNET))
    data = {"ClusterConfiguration": for_version(CONFIGURATION, version).replace(*SUBNET)}
    change(node, f"{CORE}/configmaps/kubeadm-config", "merge-patch", {"data": data})
    node.ask("DELETE", f"{APPS}/deployments/coredns")
    node.machine.must("kubeadm upgrade node phase addon all")
    assert node.machine.fact("kubeadm-objects") == ()
    change(node, f"{APPS}/deployments/coredns", "strategic-merge-patch", {"spec": {"template": {"spec": POD}}})
    assert "deployments/coredns/spec.template.spec.tolerations" in {
        one.what for one in node.machine.fact("kubeadm-objects")
    }
    node.ask("DELETE", f"{APPS}/deployments/coredns")


@pytest.mark.parametrize(
    "action", [("kubeadm-node", "none", "none"), ("upgrade-add-ons", str(DEFAULT_VERSION), "none")]
)
def test_deleted_objects_stay_deleted(node, action):
    deleted = (f"{APPS}/daemonsets/kube-proxy", f"{CORE}/configmaps/kube-proxy", f"{CORE}/services/kube-dns")
    for path in deleted:
        node.ask("DELETE", path)
    names = settings_to_keep(with_host(sample_facts(), "cp1", kubeadm_objects=node.machine.fact("kubeadm-objects")))
    assert names["cp1"] == Names(("services/kube-dns/absent", "daemonsets/kube-proxy/absent"))
    assert node.machine.act("keep-settings", *names["cp1"].kept).code == 0
    done = node.machine.act(*action)
    assert done.code == 0, done.text
    assert "essential addon: CoreDNS" in done.text
    assert "essential addon: kube-proxy" not in done.text
    assert [node.ask("GET", path).get("code") for path in deleted] == [404, 404, 404]


def test_a_plan_cannot_delete_an_object_that_exists(node):
    assert node.machine.act("keep-settings", "services/kube-dns/absent", "daemonsets/kube-proxy/absent").code == 0
    done = node.machine.act("upgrade-add-ons", str(DEFAULT_VERSION), "none")
    assert "essential addon: kube-proxy" in done.text
    assert node.ask("GET", f"{CORE}/services/kube-dns")["kind"] == "Service"


def test_a_taken_dns_address_is_named(node):
    node.ask("DELETE", f"{CORE}/services/kube-dns")
    spec = {"clusterIP": "10.0.0.10", "ports": [{"port": 53}]}
    node.ask("POST", f"{CORE}/services", {"metadata": {"name": "coredns"}, "spec": spec})
    found = node.machine.fact("kubeadm-objects")
    node.ask("DELETE", f"{CORE}/services/coredns")
    assert found == (Difference(what="services/kube-dns/absent", now=None, later="10.0.0.10"),)


def test_abort_restores_a_setting_that_an_interrupted_kubeadm_has_overwritten(node):
    change(node, f"{CORE}/configmaps/coredns", "merge-patch", {"data": {"zones.db": "own"}})
    assert node.machine.act("keep-settings", "configmaps/coredns/data.zones.db").code == 0
    change(node, f"{CORE}/configmaps/coredns", "merge-patch", {"data": {"zones.db": None}})
    done = node.machine.act("give-settings-back")
    assert done.code == 0, done.text
    assert node.data("coredns")["zones.db"] == "own"


def test_kube_proxy_restarts_after_its_api_server_address_is_restored(node):
    change(node, f"{CORE}/configmaps/kube-proxy", "merge-patch", {"data": {"kubeconfig.conf": "server: localhost"}})
    assert node.machine.act("keep-settings", "configmaps/kube-proxy/data.kubeconfig.conf").code == 0
    done = node.machine.act("upgrade-add-ons", str(DEFAULT_VERSION), "none")
    assert done.code == 0, done.text
    assert node.data("kube-proxy")["kubeconfig.conf"] == "server: localhost"
    template = node.ask("GET", f"{APPS}/daemonsets/kube-proxy")["spec"]["template"]
    assert list(template["metadata"]["annotations"]) == ["kubectl.kubernetes.io/restartedAt"]


@pytest.mark.parametrize(
    "setting",
    [
        "",
        "secrets/x/data.a",
        "deployments/other/spec.replicas",
        "deployments/coredns/spec.template.spec.containers.coredns.image",
        "clusterrolebindings/system:coredns/roleRef.name",
        "services/kube-dns/spec.clusterIP",
        "kubelet/a;reboot",
        "serviceaccounts/coredns/absent",
    ],
)
def test_other_settings_are_refused(bare, setting):
    assert bare.act("keep-settings", f"'{setting}'").code == 2
