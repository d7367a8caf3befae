"""What runs on a control plane: its etcd member, API server and other components."""

import json
import re
from http import HTTPStatus

from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.facts.pods.read import MIRROR, static_pod
from kubectl_upgrade.model.cluster.apiserver import Apiserver, ApiUse, ConnectionHold, DeprecatedApi, KubeletAnswer
from kubectl_upgrade.model.cluster.etcd import Etcd, EtcdEndpoint, EtcdMember, EtcdService
from kubectl_upgrade.model.facts import Components, StaticPod
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.text.parse_errors import ParseError
from kubectl_upgrade.world import Json

# etcdserverpb.AlarmType
_ALARMS = {1: "NOSPACE", 2: "CORRUPT"}


@parser
def etcd(lines: Lines) -> Etcd:
    """The etcd member on a node, from etcdctl's JSON, where ids are decimal numbers."""
    (endpoint,) = json.loads(lines.one("status"))
    status = endpoint["Status"]
    alarms = json.loads(lines.one("alarms")).get("alarms", [])
    # etcdctl leaves out fields that are false, zero or empty
    return Etcd(
        member=_id(status["header"]["member_id"]),
        version=str(status["version"]),
        leader=_id(status.get("leader", 0)),
        raft_applied_index=_number(status, "raftAppliedIndex"),
        learner=bool(status.get("isLearner")),
        db_size=_number(status, "dbSize"),
        alarms=tuple(f"{_ALARMS.get(a.get('alarm'), a.get('alarm'))} on {_id(a['memberID'])}" for a in alarms),
        errors=tuple(map(str, status.get("errors", []))),
        members=tuple(_member(raw) for raw in json.loads(lines.one("members"))["members"]),
        # like Go, accept a hexadecimal number too
        quota=int(lines.one("quota"), 0) if lines.all("quota") else 0,
    )


def _member(raw: Json) -> EtcdMember:
    # a member that was added and has not joined yet has no name
    name = str(raw.get("name", ""))
    return EtcdMember(id=_id(raw["ID"]), name=name, started=name != "", learner=bool(raw.get("isLearner")))


def _number(status: Json, key: str) -> int:
    if not isinstance(status[key], int):
        raise TypeError(f"{key} is {status[key]!r}, not a number")
    return int(status[key])


def _id(number: int) -> str:
    return format(number, "x")


@parser
def external_etcd(lines: Lines) -> tuple[EtcdEndpoint, ...]:
    """Health and version of an external etcd, as a control plane node reaches it."""
    asked = zip(lines.all("endpoint"), lines.all("health"), lines.all("version"), strict=True)
    return tuple(
        # etcd's /health says {"health":"true","reason":""}, its /version {"etcdserver":"3.6.5",…}
        EtcdEndpoint(
            url=url,
            healthy=_field(health, "health") == "true",
            version=_field(version, "etcdserver"),
            said=health,
            authenticates=url in lines.all("authenticates"),
            has_tools=url in lines.all("tools"),
        )
        for url, health, version in asked
    )


@parser
def etcd_services(lines: Lines) -> tuple[EtcdService, ...]:
    """The etcd members that run on a node outside Kubernetes."""
    services = (line.split(" ") for line in lines.all("service"))
    return tuple(EtcdService(peer_url=url, voting=int(voting)) for voting, url in services)


@parser
def connection_hold(lines: Lines) -> ConnectionHold:
    """Whether a node can hold connections."""
    obstacle = lines.one("obstacle")
    return ConnectionHold("" if obstacle == "none" else obstacle)


def _field(answer: str, name: str) -> str:
    """Empty unless the answer is a JSON object with this field."""
    try:
        return str(json.loads(answer)[name])
    except ValueError, KeyError, TypeError:
        return ""


@parser
def apiserver(lines: Lines) -> Apiserver:
    """The API server on a node."""
    code, _, said = lines.one("readyz").partition(" ")
    versions = lines.all("version")
    ready = int(code) == HTTPStatus.OK
    return Apiserver(
        ready=ready,
        version=Version.parse(versions[0]) if versions else None,
        said="" if ready else said or f"HTTP {code}",
    )


@parser
def kubelet_access(lines: Lines) -> tuple[KubeletAnswer, ...]:
    """What kubelets answer through a node's API server. Its own errors are Status objects; a kubelet's are text."""
    answers = []
    for line in lines.all("kubelet"):
        node, status, *words = line.split(" ")
        body = " ".join(words)
        answers.append(KubeletAnswer(node=node, status=int(status), message=_field(body, "message") or body))
    return tuple(answers)


# a label in Prometheus' text format; none of these values contains a quote
_LABEL = re.compile(r'(\w+)="([^"]*)"')


@parser
def deprecated_apis(lines: Lines) -> ApiUse:
    """Deprecated APIs that clients have requested from a node's API server, and resources that etcd stores."""
    if lines.one("code") != "200":
        raise ParseError(f"HTTP {lines.one('code')}")
    return ApiUse(
        deprecated=tuple(sorted(map(_api, lines.all("api")))),
        requested=tuple(sorted(set(map(_requested, lines.all("requested"))))),
        stored=tuple(sorted(set(map(_resource, lines.all("stored"))))),
    )


def _api(series: str) -> DeprecatedApi:
    """Parse the labels of a metric, such as `group="apps",removed_release="1.16",resource="deployments",…`."""
    labels = dict(_LABEL.findall(series))
    return DeprecatedApi(
        group=labels["group"],
        version=labels["version"],
        resource=labels["resource"],
        subresource=labels["subresource"],
        removed_release=labels["removed_release"],
    )


def _requested(series: str) -> DeprecatedApi:
    return _api(f'{series},removed_release=""')


def _resource(series: str) -> str:
    """Return `resource.group` from the labels of a metric.

    They are `resource="workloads.scheduling.k8s.io"`, or since 1.34 `group="scheduling.k8s.io",resource="workloads"`.
    """
    labels = dict(_LABEL.findall(series))
    return ".".join(part for part in (labels["resource"], labels.get("group", "")) if part)


_COMPONENTS = ("etcd", *CONTROL_PLANE_COMPONENTS)


@parser
def components(lines: Lines) -> Components:
    """Health of a node's control plane components, and the static pods that its kubelet runs."""
    said = lines.pairs("health")
    kubelet = lines.one("kubelet")
    # static pods of other components are ignored
    pods = tuple(pod for pod in map(_pod, lines.all("static-pod")) if pod.component in _COMPONENTS)
    return Components(
        health={name: said[name] or "no answer" for name in CONTROL_PLANE_COMPONENTS[1:]},
        pods=pods if kubelet == "answers" else Unknown(f"the kubelet did not report its pods: {kubelet}"),
    )


@parser
def static_pods(lines: Lines) -> tuple[Json, ...]:
    """The static pods that kubelets report, in the form of mirror pods."""
    pods = []
    for line in lines.all("static-pod"):
        # `NODE NAMESPACE NAME JSON`. The JSON is the pod's status, and any text after it is ignored
        node, namespace, name, text = line.split(" ", 3)
        status, _ = json.JSONDecoder().raw_decode(text)
        metadata = {"namespace": namespace, "name": name, "uid": name, "annotations": {MIRROR: ""}}
        pods.append({"metadata": metadata, "spec": {"nodeName": node}, "status": status})
    return tuple(pods)


def _pod(line: str) -> StaticPod:
    pod, _ = json.JSONDecoder().raw_decode(line)
    return static_pod(pod)
