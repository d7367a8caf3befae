"""The rule for local data, measured on the volumes of public workloads in tests/data/volumes.tsv.

The table has one row for each volume, from the manifest or chart that `source` names, or from memory where `provenance`
says so. Its labels are model-labelled, and no cluster was observed. `mounts` has KIND:PATH:ro|rw, where KIND is the
default container, another regular one, or an init container. Run pytest with -s to see the figures.
"""

import csv
import sys
from collections import defaultdict
from pathlib import Path

from kubectl_upgrade.facts.pods.read import moving_pod
from kubectl_upgrade.model.cluster.placement import PersistentVolume
from kubectl_upgrade.workloads.evictions.local_data import LocalData
from tests.support.sample_facts import sample_facts

TABLE = Path(__file__).parents[1] / "data/volumes.tsv"


def workloads():
    rows = defaultdict(list)
    with TABLE.open(newline="") as table:
        for row in csv.DictReader(table, delimiter="\t"):
            rows[f"{row['source']}: {row['workload']}"].append(row)
    return rows


def pod_of(rows):
    containers = {kind: {"name": kind, "volumeMounts": []} for kind in ("default", "regular", "init")}
    volumes = []
    for row in rows:
        source = {
            "emptyDir": {"emptyDir": {"medium": "Memory"} if row["medium"] == "Memory" else {}},
            "hostPath": {"hostPath": {"path": row["host_path"], "type": row["host_type"]}},
            "hostPathPV": {"persistentVolumeClaim": {"claimName": row["volume"]}},
        }
        volumes.append({"name": row["volume"], **source[row["type"]]})
        for kind, path, mode in (mount.split(":") for mount in row["mounts"].split(",")):
            containers[kind]["volumeMounts"].append(
                {"name": row["volume"], "mountPath": path, "readOnly": mode == "ro"}
            )
    first = rows[0]
    if first["has_claim"] == "yes":
        volumes.append({"name": "claimed", "persistentVolumeClaim": {"claimName": "on-the-network"}})
    spec = {"nodeName": "w1", "volumes": volumes, "initContainers": [containers.pop("init")]}
    spec["containers"] = list(containers.values())
    if first["pinned"] == "yes":
        spec["nodeSelector"] = {"kubernetes.io/hostname": "w1"}
    owner = {"apiVersion": "apps/v1", "kind": first["owner"], "name": "app", "controller": True}
    metadata = {"namespace": "shop", "name": "app", "ownerReferences": [] if first["owner"] == "none" else [owner]}
    return moving_pod({"metadata": metadata, "spec": spec}, ())


def is_blocked(rows):
    volumes = {
        f"shop/{row['volume']}": PersistentVolume("pv", f"shop/{row['volume']}", host_path=row["host_path"])
        for row in rows
        if row["type"] == "hostPathPV"
    }
    return any(loss.is_state for loss in LocalData([pod_of(rows)], sample_facts().nodes, volumes).losses({"w1"}))


def at_stake(rows):
    """A pinned pod returns to its hostPath."""
    labels = {row["label"] for row in rows if row["type"] == "emptyDir" or row["pinned"] == "no"}
    return next((label for label in ("data", "unclear") if label in labels), "nothing")


def test_no_data_is_missed_and_few_workloads_are_blocked_needlessly():
    names = defaultdict(list)
    for name, rows in workloads().items():
        names[at_stake(rows), is_blocked(rows)].append(name.partition(": ")[2])
    for (stake, blocked), found in sorted(names.items()):
        sys.stdout.write(
            f"loses {stake}, {'blocked' if blocked else 'passes'}: {len(found)} {found if blocked else ''}\n"
        )
    assert (len(names["data", True]), names["data", False], names["unclear", False]) == (7, [], [])
    assert sorted(names["nothing", True]) == [
        "alertmanager-main",
        "catalog-mysql, MySQL enabled",
        "keycloak",
        "kibana",
        "redis",
        "sidecar example",
        "traefik",
        "virt-operator",
    ]
