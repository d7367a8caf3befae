"""How common add-ons behave in drains and reboots. Each is modelled on its source code; none of them really runs."""

from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import (
    BUDGETS,
    DAEMON_SETS,
    DEPLOYMENTS,
    PODS,
    REPLICA_SETS,
    RUNNERS,
)
from tests.support import harm
from tests.support.health_gate import pods_of
from tests.support.workloads import DO_NOT_EVICT, add_pod, add_stateful_set, pinned, succeed_after, was_evicted

DEFAULTS = Options(availability_probe=False)
REBOOTS = Options(availability_probe=False, same_version=True, maintenance=Maintenance(reboot="always"))
KERNEL_LABEL = "feature.node.kubernetes.io/kernel-version.full"


def repeat(model, seconds, action):
    """Call `action` now and then periodically, until it returns True."""
    if not action():
        model.later(seconds, lambda: repeat(model, seconds, action))


def is_cordoned(model, node):
    return bool(model.node_object(model.nodes[node])["spec"].get("unschedulable"))


def is_serving(model, app, node):
    return any(
        pod["metadata"]["labels"].get("k8s-app") == app and objects.is_ready(pod) for pod in model.store.pods_on(node)
    )


def on_cordon(model, node, action):
    changed = model.workloads.cordon_changed

    def watch(name):
        changed(name)
        if name == node and is_cordoned(model, node):
            action()

    model.workloads.cordon_changed = watch


def add_pdb(model, name, labels, *, owner="", space="shop", **rule):
    owners = [{"kind": owner, "name": "main", "controller": True}] if owner else []
    metadata = {"name": name, "namespace": space, "ownerReferences": owners}
    return model.store.add(BUDGETS, {"metadata": metadata, "spec": {"selector": {"matchLabels": labels}, **rule}})


def with_local_volume(model, app, node, space="shop", **labels):
    made = objects.workload("Deployment", app, space, "example.org/db:1", labels={"k8s-app": app, **labels}, replicas=1)
    made["spec"]["template"]["spec"] |= pinned(node)
    model.workloads.start(model.workloads.replica_set(model.store.add(DEPLOYMENTS, made)), node, at_once=True)


def daemon_set(model, app, nodes, selector):
    """Returns its pods."""
    made = objects.workload("DaemonSet", app, "drivers", "example.org/driver:1", labels={"k8s-app": app})
    made["spec"]["template"]["spec"]["nodeSelector"] = selector
    owner = model.store.add(DAEMON_SETS, made)
    for node in nodes:
        model.node_object(model.nodes[node])["metadata"]["labels"] |= selector
    return [model.workloads.start(owner, node, at_once=True) for node in nodes]


def github_runner(model, node, job_seconds=None, status=None):
    """A runner whose job ends this long after the cordon, or an idle one. Returns its pod."""
    name = f"arc-{node}-{'busy' if job_seconds else 'idle'}"
    status = (status or {"jobId": "7"}) if job_seconds else {}
    model.store.add(RUNNERS, {"metadata": {"name": name, "namespace": "shop"}, "status": status})
    pod = add_pod(model, name, node, owner=("actions.github.com/v1alpha1", "EphemeralRunner"), restartPolicy="Never")
    on_cordon(model, node, lambda: succeed_after(model, pod, job_seconds))
    return pod


def gitlab_manager(model, node, job_seconds):
    """After its eviction, it exits when its last job has ended. Returns its pod."""
    harm.deploy(model, "gitlab-runner", node, space="gitlab")
    (pod,) = pods_of(model, "gitlab-runner")
    pod["spec"]["terminationGracePeriodSeconds"] = 3600

    def shut_down():
        if was_evicted(pod):
            model.later(job_seconds, lambda: harm.delete(model, PODS, pod))
        return was_evicted(pod)

    on_cordon(model, node, lambda: repeat(model, 10, shut_down))
    return pod


def airflow_worker(model, node):
    add_stateful_set(model, "airflow", node)
    pods_of(model, "airflow")[0]["metadata"]["annotations"] = dict(DO_NOT_EVICT)


def after_boot(model, node, action):
    boot_id = model.nodes[node].boot_id

    def has_booted():
        booted = model.nodes[node].boot_id != boot_id
        if booted:
            action()
        return booted

    on_cordon(model, node, lambda: repeat(model, 1, has_booted))


def gpu_driver(model, node, build_seconds):
    """The GPU Operator builds its driver at each boot. Its startup probe allows 1260 s."""
    (pod,) = daemon_set(model, f"gpu-driver-{node}", [node], {})
    pod["spec"]["containers"][0]["startupProbe"] = {"initialDelaySeconds": 60, "failureThreshold": 120}

    def build():
        objects.set_running(pod, running=False)
        model.later(build_seconds, lambda: objects.set_running(pod, running=True))

    after_boot(model, node, build)


def precompiled_driver(model, node):
    """There is a DaemonSet for each kernel, and the node boots a new one."""
    (pod,) = daemon_set(model, "driver-old", [node], {KERNEL_LABEL: "old"})

    def replace_driver():
        harm.delete(model, PODS, pod)
        harm.delete(model, DAEMON_SETS, model.store.find(DAEMON_SETS, "driver-old", "drivers"))
        daemon_set(model, "driver-new", [node], {KERNEL_LABEL: "new"})

    after_boot(model, node, replace_driver)


def database_client(model, node, database_node):
    """It exits at its start while its database is down. The kubelet's back-off doubles from 10 to 300 s."""
    with_local_volume(model, "database", database_node, "crm")
    harm.deploy(model, "client", node, space="crm")
    run = model.workloads.run_pod

    def attempt(pod, failures=0):
        if pod["metadata"]["labels"].get("k8s-app") == "client" and not is_serving(model, "database", database_node):
            objects.set_crash_looping(pod)
            model.later(2 + min(10 * 2**failures, 300), lambda: attempt(pod, failures + 1))
        else:
            run(pod)

    model.workloads.run_pod = attempt


def blue_green_rollout(model, active, preview):
    """An Argo Rollout before its promotion, with two pods on each node. Returns a list of the times of its outages."""
    for revision, node in (("active", active), ("preview", preview)):
        labels = {"k8s-app": revision, "rollouts-pod-template-hash": revision}
        made = objects.workload(
            "ReplicaSet", f"cart-{revision}", "cart", "example.org/cart:1", labels=labels, replicas=2
        )
        made["metadata"]["labels"] = labels
        model.store.add(REPLICA_SETS, made)
        for _ in range(2):
            model.workloads.start(made, node, at_once=True)
    harm.start_slowly(model, {"active": 30})
    end, outages = model.workloads.end, []

    def observe(pod):
        end(pod)
        if pod["metadata"]["namespace"] == "cart" and not any(map(objects.is_ready, pods_of(model, "active"))):
            outages.append(model.now)

    model.workloads.end = observe
    return outages


def longhorn(model, nodes):
    """Each two neighbours have the replicas of a volume. The PDB of a cordoned node's instance manager is deleted only
    if those volumes have a replica on a node that is not cordoned.
    """
    pdbs, pods = {}, {}

    def reconcile():
        for place, node in enumerate(nodes):
            name = f"instance-manager-{node}"
            if is_cordoned(model, node):
                partners = {*nodes[max(place - 1, 0) : place + 2]} - {node}
                if node in pdbs and all(one in pdbs and not is_cordoned(model, one) for one in partners):
                    harm.delete(model, BUDGETS, pdbs.pop(node))
            elif node not in pdbs:
                if node not in pods or was_evicted(pods[node]):
                    owner = ("longhorn.io/v1beta2", "InstanceManager")
                    pods[node] = add_pod(model, name, node, owner=owner, restartPolicy="Never")
                pdbs[node] = add_pdb(model, name, {"k8s-app": name}, minAvailable=1)

    repeat(model, 10, reconcile)


def rook(model, hosts, osds=1, recovery_seconds=60):
    """One PDB covers all OSDs. While a host is down or Ceph recovers, each other host has a blocking PDB instead."""
    apps = [(f"osd-{host}-{number}", host) for host in hosts for number in range(osds)]
    for app, host in apps:
        with_local_volume(model, app, host, "rook", role="osd", host=host)
    for host in hosts[:3]:
        with_local_volume(model, f"mon-{host}", host, "rook", role="mon")

    def pdb(name, labels, most):
        return add_pdb(model, name, labels, owner="CephCluster", space="rook", maxUnavailable=most)

    pdb("mon", {"role": "mon"}, 1)
    pdbs, recovered_at = [pdb("osd", {"role": "osd"}, 1)], None

    def switch_to(new):
        for old in pdbs:
            harm.delete(model, BUDGETS, old)
        pdbs[:] = new

    def reconcile():
        nonlocal recovered_at
        if down := next((host for app, host in apps if not is_serving(model, app, host)), None):
            if recovered_at is None:
                switch_to([pdb(f"osd-host-{host}", {"host": host}, 0) for host in hosts if host != down])
            recovered_at = model.now + recovery_seconds
        elif recovered_at is not None and model.now >= recovered_at:
            recovered_at = None
            switch_to([pdb("osd", {"role": "osd"}, 1)])

    repeat(model, 10, reconcile)
