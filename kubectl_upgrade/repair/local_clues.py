"""Reads what the kubeconfig and the state directory know about a cluster whose API is down.

The result is a `Leads`: the CA, server and node addresses from which a repair starts its search for nodes.
"""

import ssl
from contextlib import suppress
from dataclasses import replace
from hashlib import sha256
from urllib.parse import urlsplit

from kubectl_upgrade.model.errors import AccessError, UpgradeError
from kubectl_upgrade.planfile.stages.targets import node_targets
from kubectl_upgrade.repair.discovery.find_nodes import Leads
from kubectl_upgrade.repair.execution.apply import stored_plan
from kubectl_upgrade.repair.plans.plan import RepairPlan, is_node_address, state_key
from kubectl_upgrade.repair.plans.plan_file import load_any
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions, read
from kubectl_upgrade.world.api.transport import ca_certificates
from kubectl_upgrade.world.state.directory import DirectoryState, default_root
from kubectl_upgrade.world.state.stored_runs import stored_runs


def from_kubeconfig(options: KubernetesOptions) -> Leads:
    """The cluster's CA and server. Raises AccessError without a CA. The user's credentials may have expired."""
    kubeconfig = read(options)
    fix = "pass the cluster's /etc/kubernetes/pki/ca.crt with --certificate-authority FILE"
    try:
        hashes = {f"sha256:{sha256(ssl.PEM_cert_to_DER_cert(pem)).hexdigest()}" for pem in ca_certificates(kubeconfig)}
        server = urlsplit(kubeconfig.url).hostname or ""
    except (OSError, ValueError) as error:
        raise AccessError(
            f"reading the cluster's CA and server in {kubeconfig.sources}: {parse_failure(error)}", fix
        ) from error
    if not hashes:
        raise AccessError(f"a repair identifies the nodes by the cluster's CA, but {kubeconfig.sources} has none", fix)
    return Leads(
        name=kubeconfig.context or server,
        ca_hashes=frozenset(hashes),
        server=server,
        server_name=str(kubeconfig.server.get("tls-server-name") or server).lower(),
    )


def with_known_nodes(leads: Leads) -> Leads:
    """Return `leads` with the nodes that the last command on this machine has seen.

    The nodes in the plan of any later run are added, because that plan may have been created on another machine.
    """
    state = DirectoryState(default_root())
    for ca_hash in sorted(leads.ca_hashes):
        if saved := state.remembered_nodes(ca_hash):
            nodes, when = saved
            run = _with_last_run(leads, since=when.isoformat())
            control_planes = {machine.name: machine for machine in (*nodes.control_planes, *run.control_planes)}
            valid = tuple(machine for machine in control_planes.values() if is_node_address(machine.address))
            workers = tuple(machine for machine in run.workers or nodes.workers if is_node_address(machine.address))
            return replace(leads, control_planes=valid, workers=workers)
    return _with_last_run(leads)


def _with_last_run(leads: Leads, since: str = "") -> Leads:
    """Add the control planes of the cluster's last run, and the workers of its last upgrade."""
    for run in stored_runs(default_root()):
        if run.last < since or not any(ca_hash in run.plan_text for ca_hash in leads.ca_hashes):
            continue
        with suppress(UpgradeError):
            plan = load_any(run.plan_text.encode(), "the run's plan", checked=False)
            control_planes = tuple(Machine(node.name, node.address) for node in plan.control_planes)
            leads = replace(leads, control_planes=leads.control_planes or control_planes)
            if not isinstance(plan, RepairPlan):
                nodes = (Machine(node.name, node.address) for node in node_targets(plan))
                return replace(leads, workers=tuple(node for node in nodes if node not in control_planes))
    return leads


def unfinished_plan(options: KubernetesOptions) -> RepairPlan | None:
    """The plan of this machine's unfinished repair of the selected cluster."""
    try:
        keys = {state_key(ca_hash) for ca_hash in from_kubeconfig(options).ca_hashes}
    except AccessError:
        return None
    runs = (run for run in stored_runs(default_root()) if run.resumable and run.cluster_uid in keys)
    return next((stored_plan(run.plan_text) for run in runs if run.plan_text), None)
