"""What an earlier API server would lose, asked of a real one. The earlier one is the same, but hides a field."""

import json
from pathlib import Path

import pytest

from tests.world.real_api import api_server

GATE = "--feature-gates=H2CContainerProbe=true"
# the API server knows its administrator by a token, not by a certificate
CURL = """\
#!/bin/sh
for word; do
    shift
    case $skip$word in
        --cacert | --cert | --key) skip=yes ;;
        yes*) skip= ;;
        *) set -- "$@" "$word" ;;
    esac
done
case $* in *urls-earlier*) hidden='"protocol": "HTTP' ;; *) hidden='nothing of it' ;; esac
/usr/bin/curl --insecure --header 'Authorization: Bearer admin' "$@" | sed "/$hidden/d"
"""
FIND = """
lib=/srv/lib; trial_dir=/trial; may_lose={may_lose}; version=v1.36.3
UPGRADE_CP_KEEP=/keep; . $lib/action.sh; include trial-losses
rm -rf $trial_dir; mkdir $trial_dir
printf '%s' '{kept_apart}' >$trial_dir/kept-apart
url={url} current_url={url}
kinds_of $url >$trial_dir/new-kinds
url={asked}
find_losses {revision}
sort $trial_dir/lost; sed 's/^/unknown: /' $trial_dir/unknown
"""
FIELD = "spec.containers.livenessProbe.httpGet.protocol"


def probed(name, **more):
    """A pod whose second container has a liveness probe."""
    probe = {"httpGet": {"port": 80, **more}}
    containers = [{"name": "first", "image": "i"}, {"name": "second", "image": "i", "livenessProbe": probe}]
    return {"metadata": {"name": name}, "spec": {"containers": containers}}


class Cluster:
    """A node with the scripts, and its API server."""

    def __init__(self, machine, url):
        self.machine, self.url = machine, url
        machine.write("/usr/local/bin/curl", CURL)

    def ask(self, method, path, body=None):
        """Send a request that has to succeed."""
        self.machine.write("/body", json.dumps(body or {}))
        words = "--http1.1 --silent --header 'Content-Type: application/json' --data @/body"
        answer = json.loads(self.machine.must(f"curl {words} --request {method} {self.url}{path}"))
        assert answer.get("status") != "Failure", answer["message"]
        return answer

    def revision(self):
        return self.ask("GET", "/api/v1/namespaces")["metadata"]["resourceVersion"]

    def losses(self, revision, may_lose="", kept_apart="", asked=""):
        """What would be lost of the data at this revision. `asked`: another address of the earlier API server."""
        more = {"may_lose": may_lose, "kept_apart": kept_apart, "asked": asked or self.url}
        return self.machine.must(FIND.format(revision=revision, url=self.url, **more)).splitlines()


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    with api_server(tmp_path_factory.mktemp("api"), GATE) as access:
        kubeconfig = json.loads(Path(access("admin").kubeconfig).read_text())
        yield kubeconfig["clusters"][0]["cluster"]["server"]


@pytest.fixture
def cluster(bare, url):
    return Cluster(bare, url)


def test_defaults_are_kept_and_choices_are_lost(cluster):
    pods = "/api/v1/namespaces/default/pods"
    cluster.ask("POST", pods, probed("by-default"))
    cluster.ask("POST", pods, probed("by-choice", protocol="HTTP2"))
    revision = cluster.revision()
    lost = [f"pods.core {FIELD} default/by-choice"]
    assert cluster.losses(revision) == lost
    for name in ("by-default", "by-choice"):
        pod = cluster.ask("GET", f"{pods}/{name}")
        pod["metadata"]["labels"] = {"written": "meanwhile"}
        cluster.ask("PUT", f"{pods}/{name}", pod)
    assert cluster.losses(revision) == lost
    cluster.ask("DELETE", f"{pods}/by-choice?gracePeriodSeconds=0")
    assert cluster.losses(revision) == lost
    assert cluster.losses(revision, may_lose="secrets.core,pods.core") == []
    assert cluster.losses(cluster.revision()) == []


def test_an_object_that_a_component_recreates_is_no_loss_whoever_writes_its_status(cluster):
    """Such as the default ServiceCIDR, which a rollback to v1.32 takes away."""
    pods = "/api/v1/namespaces/default/pods"
    for name, manager in (("recreated", "kube-controller-manager"), ("written", "kubectl")):
        pod = cluster.ask("POST", f"{pods}?fieldManager={manager}", probed(name, protocol="HTTP2"))
        pod["status"]["message"] = "seen"
        cluster.ask("PUT", f"{pods}/{name}/status?fieldManager=some-controller", pod)
    assert cluster.losses(cluster.revision()) == [f"pods.core {FIELD} default/written"]
    for name in ("recreated", "written"):
        cluster.ask("DELETE", f"{pods}/{name}?gracePeriodSeconds=0")


def test_every_page_of_a_long_list_is_compared(cluster):
    templates = "/api/v1/namespaces/default/podtemplates"
    for number in range(105):
        more = {"protocol": "HTTP2"} if number in {7, 104} else {}
        template = {"spec": probed("", **more)["spec"]}
        cluster.ask("POST", templates, {"metadata": {"name": f"t-{number:03}"}, "template": template})
    lost = [f"podtemplates.core template.{FIELD} default/t-{number}" for number in ("007", "104")]
    assert cluster.losses(cluster.revision()) == lost


def test_what_does_not_answer_is_unknown_and_not_empty(cluster):
    found = cluster.losses(cluster.revision(), kept_apart="events\napps/deployments\n", asked="https://127.0.0.1:1")
    assert "unknown: secrets.core: the two API servers answered 000 and 200" in found
    assert "unknown: deployments.apps: it has an etcd of its own" in found
    assert not any("events." in line for line in found)
