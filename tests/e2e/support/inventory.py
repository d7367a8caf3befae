"""Every setting of a cluster that an upgrade could add, change or remove, as one flat mapping that can be compared."""

import yaml

from tests.lab.lab import Lab

COLLECTIONS = {
    "/api/v1": ("configmaps", "namespaces", "nodes", "secrets", "serviceaccounts", "services"),
    "/apis/apps/v1": ("daemonsets", "deployments"),
    "/apis/policy/v1": ("poddisruptionbudgets",),
    "/apis/rbac.authorization.k8s.io/v1": ("clusterrolebindings", "clusterroles", "rolebindings", "roles"),
}
# the API server maintains the objects with this label itself
BUILT_IN = "kubernetes.io/bootstrapping"
LIST_FILES = r"""
find /etc /usr/local /opt /usr/bin/kube* /lib/systemd/system/kubelet* /var/lib/upgrade-cp* \
    /var/lib/kubelet/*.{yaml,env} \
    -printf '%p\t%u:%g %m %l\t' '(' -type f -exec sha256sum {} ';' -o -printf '\n' ')' 2>/dev/null || true
"""
# compared field by field instead of by their checksums
STRUCTURED = ("/etc/kubernetes/", "/var/lib/kubelet/"), (".yaml", ".yml", ".conf")


def inventory(lab: Lab) -> dict[str, object]:
    """Values by keys such as `deployments/coredns .spec.replicas` and `cp1:/etc/etcd.env content`."""
    found = {}
    for group, collections in COLLECTIONS.items():
        for collection in collections:
            for item in lab.api.get(f"{group}/{collection}")["items"]:
                found |= _object(collection, item)
    for node in lab.nodes:
        found |= _files(lab, node.name)
        found[f"{node.name} held packages"] = lab.run(node.name, "apt-mark showhold").out
    return found


def differences(before, after) -> dict[str, tuple[object, object]]:
    """The old and the new value of each key that differs. A missing value is None."""
    pairs = {key: (before.get(key), after.get(key)) for key in sorted({*before, *after})}
    return {key: pair for key, pair in pairs.items() if pair[0] != pair[1]}


def _object(collection, item):
    metadata = item.pop("metadata")
    if BUILT_IN in metadata.get("labels", {}):
        return {}
    item.pop("status", None)
    item["data"] = {key: _parsed(text) for key, text in item.get("data", {}).items()}
    item |= {"exists": True, "labels": metadata.get("labels", {}), "annotations": metadata.get("annotations", {})}
    namespace = metadata.get("namespace", "kube-system")
    prefix = "" if namespace == "kube-system" else f"{namespace}/"
    return dict(_leaves(f"{collection}/{prefix}{metadata['name']} ", item))


def _files(lab, node):
    found = {}
    directories, suffixes = STRUCTURED
    for line in lab.run(node, LIST_FILES).out.splitlines():
        path, attributes, checksum = line.split("\t")
        found[f"{node}:{path} owner and mode"] = attributes
        if checksum and path.startswith(directories) and path.endswith(suffixes):
            found |= _leaves(f"{node}:{path} ", _parsed(lab.run(node, f"cat {path}").out))
        elif checksum:
            found[f"{node}:{path} content"] = checksum[:64]
    return found


def _parsed(text):
    try:
        parsed = yaml.safe_load(text)
    except yaml.YAMLError:
        return text
    return parsed if isinstance(parsed, dict) else text


def _leaves(key, value):
    """Items of lists are keyed by their name or flag, so that an insertion does not shift the others."""
    if isinstance(value, dict):
        for name, inner in value.items():
            yield from _leaves(f"{key}.{name}", inner)
    elif isinstance(value, list):
        for index, inner in enumerate(value):
            name = inner.get("name", index) if isinstance(inner, dict) else str(inner).partition("=")[0]
            yield from _leaves(f"{key}[{name}]", inner)
    else:
        yield key, value
