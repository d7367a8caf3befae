"""Applies each step of a two-step upgrade, or rolls back the first one, and checks what runs afterwards."""

from __future__ import annotations

import json

import yaml

from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import WAIVER
from tests.lab.spec import API_PORT
from tests.support.output import lines_with

CONFIG_MAPS = "/api/v1/namespaces/kube-system/configmaps"
CONFIGURATION = f"{CONFIG_MAPS}/kubeadm-config"
KUBECTL = "kubectl --kubeconfig /etc/kubernetes/admin.conf"


def api_server_versions(lab):
    """The versions of the API servers, each with the minor that it emulates."""
    found = set()
    for node in lab.spec.control_plane_nodes:
        request = f"{KUBECTL} --server https://{node.address}:{API_PORT} get --raw /version"
        version = json.loads(lab.run(node.name, request).out)
        found.add((version["gitVersion"], int(version.get("emulationMinor", version["minor"]))))
    return found


def proxy_version(lab):
    proxy = lab.api.get("/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy")
    return proxy["spec"]["template"]["spec"]["containers"][0]["image"].rpartition(":")[2]


def configured(lab, flag):
    """The values of this flag in the extraArgs of kubeadm-config."""
    configuration = yaml.safe_load(lab.api.get(CONFIGURATION)["data"]["ClusterConfiguration"])
    sections = [configuration.get(name) or {} for name in ("apiServer", "controllerManager", "scheduler")]
    arguments = [argument for section in sections for argument in section.get("extraArgs") or ()]
    return [argument["value"] for argument in arguments if argument["name"] == flag]


def emulating(lab):
    """How many processes emulate the old minor on each control plane node, as a set."""
    argument = f"--emulated-version=kube=1.{lab.spec.version.minor}"
    command = f"cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' '\\n' | grep -c '^{argument}$' || true"
    return {int(lab.run(node.name, command).out) for node in lab.spec.control_plane_nodes}


def apply_first_step(operator, plan):
    lab = operator.lab
    old, new = lab.spec.versions
    stopped = operator.run("apply", str(plan), "--yes", code=8).stderr
    assert lines_with(stopped, "behave as", new, old.minor_name), stopped
    assert (api_server_versions(lab), emulating(lab)) == ({(str(new), old.minor)}, {3})
    assert {proxy_version(lab), *kubelet_versions(lab).values()} == {str(old)}
    assert configured(lab, "emulated-version") == [f"kube=1.{old.minor}"] * 3
    first = json.loads(operator.run("status", "-o", "json").stdout)["first_step"]
    assert (first["runs"], first["behaves_as"]) == (str(new), old.minor_name)
    assert first["since"] < first["until"]


def apply_second_step(operator, plan):
    lab = operator.lab
    old, new = lab.spec.versions
    operator.run("apply", str(plan), "--yes", "--pause-after", "final-control-planes", code=8)
    assert (api_server_versions(lab), emulating(lab)) == ({(str(new), new.minor)}, {0})
    # the restart that ends the emulation also replaces the kubelet; kube-proxy follows later
    kubelets = kubelet_versions(lab)
    assert {kubelets[node.name] for node in lab.spec.control_plane_nodes} == {str(new)}
    assert proxy_version(lab) == str(old)

    assert f"is at {new}" in operator.run("apply", str(plan), "--yes").stderr
    assert proxy_version(lab) == str(new)
    assert configured(lab, "emulated-version") == []
    metadata = lab.api.get(CONFIGURATION)["metadata"]
    del metadata["managedFields"]  # upgrade-cp stays the field manager of the data, which it wrote last
    assert "upgrade-cp" not in str(metadata)
    assert json.loads(operator.run("status", "-o", "json").stdout)["first_step"] is None


def roll_back_first_step(operator, directory):
    lab = operator.lab
    old = lab.spec.version
    lab.api.must("POST", CONFIG_MAPS, {"metadata": {"name": "written-in-the-pause"}})
    assert f"keep emulating {old.minor_name}" in operator.run("abort").stderr
    assert configured(lab, "emulated-version") == []
    rollback = directory / "rollback.yaml"
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)
    operator.run("apply", str(rollback), "--yes")
    assert (api_server_versions(lab), emulating(lab)) == ({(str(old), old.minor)}, {0})
    assert {proxy_version(lab), *kubelet_versions(lab).values()} == {str(old)}
    assert configured(lab, "emulated-version") == []
    assert lab.api.get(f"{CONFIG_MAPS}/written-in-the-pause")
