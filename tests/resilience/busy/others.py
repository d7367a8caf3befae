"""What people and controllers do during the run. None of it is a reason to stop. The rates are assumptions."""

from kubectl_upgrade.model.names import RUN_LABEL
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.controllers.jobs_and_stateful_sets import update_revision
from kubectl_upgrade.simulation.controllers.node_events import record_node_event
from kubectl_upgrade.simulation.controllers.restarts import join, leave
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.node import new_node
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import NAMESPACES, PODS
from tests.resilience.busy.cluster import BUGGY, ROLLBACK
from tests.resilience.busy.controllers import cron_job, record_restarts
from tests.resilience.busy.mess import release_daemon_set
from tests.support import rollback
from tests.support.add_ons import is_cordoned, repeat
from tests.support.apps import App, fail, live, timestamp
from tests.support.autoscaler import scale_down
from tests.support.workloads import add_pod, add_stateful_set


def churn(busy):
    """Pods fail a probe for a while, autoscalers change replicas, apps are deleted, and CI jobs come and go."""
    model, random = busy.model, busy.random

    def flap():
        for pod in list(filter(objects.is_ready, random.choice(busy.apps).pods))[:1]:
            fail(model, pod, crashes=False)
            model.later(random.uniform(15, 90), lambda pod=pod: recover(pod))

    def recover(pod):
        if not busy.is_failing(pod) and pod["metadata"]["uid"] not in busy.broken_by_others:
            objects.set_running(pod, running=True)

    def scale():
        if (app := random.choice(busy.apps)).desired:
            app.scale(random.randint(1, 4))

    def ci_job():
        if (node := random.choice(busy.workers)) in model.nodes and not is_cordoned(model, node):
            name = f"runner-{random.getrandbits(32):x}"
            add_pod(model, name, node, seconds=random.uniform(30, 180), restartPolicy="Never")

    busy.every(90, flap)
    busy.every(300, scale)
    busy.every(1800, lambda: random.choice(busy.apps).delete())
    busy.every(300, ci_job)


def _release(busy, suffix, seconds):
    """A rollout with Recreate leaves no pod that could show harm, so the victim always gets a rolling update."""
    app = busy.some_app()
    recreate = app is not busy.victim and busy.chance(0.5)

    def release():
        if app.desired and not app.is_rolling_out:
            app.release(suffix, recreate=recreate)

    busy.at_start(lambda: busy.model.later(seconds, release))


def good_release(busy):
    """A release that works, often while the control plane is upgraded."""
    _release(busy, "-next", busy.random.choice((0, busy.random.uniform(0, 400))))


def buggy_release(busy):
    """A release whose pods crash."""
    _release(busy, BUGGY, busy.random.uniform(0, 400))


def daemon_set_release(busy):
    """A release of a DaemonSet, which either reaches every node or crashes on the first one."""
    suffix, nodes = (BUGGY, [busy.random.choice(busy.workers)]) if busy.chance(0.5) else ("-next", [*busy.model.nodes])

    def release():
        # some harms edit these pods instead of their template, and new pods would not need what is lost
        specs = [pod["spec"] for pod in live(busy.model, "log-agent")]
        if not any(word in str(specs) for word in (BUGGY, "nodeSelector", "resources")):
            release_daemon_set(busy, suffix, nodes)

    busy.at_start(lambda: busy.model.later(busy.random.uniform(0, 300), release))


def failure_elsewhere(busy):
    """An app fails for good on a worker that the run has not reached, minutes after the last control plane node."""
    model, began, reached = busy.model, set(), set()

    def fail_an_app():
        for app in busy.apps:
            pods, moved = app.pods, any(pod["metadata"]["uid"] not in began for pod in app.pods)
            if len(pods) == 1 and not moved and app is not busy.victim and pods[0]["spec"]["nodeName"] not in reached:
                busy.failing.append(lambda pod, label=app.label: pod["metadata"]["labels"].get("k8s-app") == label)
                busy.bystanders.append(app.name)
                busy.broken_by_others.add(pods[0]["metadata"]["uid"])
                return fail(model, pods[0])
        return None

    began.update(pod["metadata"]["uid"] for pod in model.store.within(PODS) if objects.is_ready(pod))
    busy.at_step("mark-node", busy.workers, reached.add, ended=False)
    if busy.kind != ROLLBACK:  # which changes the control plane last
        delay = busy.random.uniform(120, 200)
        busy.at_first_step("wait-node", busy.workers, lambda _: model.later(delay, fail_an_app))


def failure_at_any_time(busy):
    """An app fails for good by itself, wherever and whenever. This may look exactly like harm, and stop the run."""
    app = App(busy.model, "unlucky", "", space="team0")

    def fail_app():
        busy.bystanders.append(app.name)
        busy.failing.append(lambda pod: pod["metadata"]["labels"].get("k8s-app") == app.label)
        for pod in filter(objects.is_ready, app.pods):
            fail(busy.model, pod)

    busy.model.later(busy.random.uniform(0, 900), fail_app)


def single_restart(busy):
    """A container is killed once for lack of memory, and is Ready again at once."""

    def kill():
        for pod in list(filter(objects.is_ready, busy.some_app().pods))[:1]:
            record_restarts(busy.model, pod, 1, ran_seconds=86_400, exitCode=137, reason="OOMKilled")

    busy.model.later(busy.random.uniform(0, 400), kill)


def cron_jobs(busy):
    """A CronJob whose Jobs succeed, or sometimes fail by themselves."""
    failure_rate = busy.random.choice((0, 0.3))
    cron_job(busy, "report", 120, lambda: busy.chance(failure_rate))


def slow_pod_shutdown(busy):
    """Somebody releases a StatefulSet, whose old pod flushes its data for many minutes."""
    model = busy.model
    made = add_stateful_set(model, "ingester", busy.random.choice(busy.workers))
    made["status"]["currentRevision"] = update_revision(made)

    def release():
        made["spec"]["template"]["spec"]["containers"][0]["image"] += "-next"
        made["metadata"]["generation"] += 1
        for pod in live(model, "ingester"):
            pod["spec"]["terminationGracePeriodSeconds"] = busy.random.randint(120, 900)
            model.workloads.end(pod)

    busy.at_start(lambda: model.later(busy.random.uniform(0, 300), release))


def slow_namespace_deletion(busy):
    """The namespace controller deletes the pods first, and their owners only when the last pod is gone."""
    model, seconds = busy.model, busy.random.randint(120, 900)
    quick, slow = App(model, "preview", "", "", space="pr-17"), App(model, "consumer", "", space="pr-17")

    def delete():
        start = model.workloads.start

        def start_elsewhere(owner, *rest, **how):
            return None if owner["metadata"]["namespace"] == "pr-17" else start(owner, *rest, **how)

        namespace = model.store.find(NAMESPACES, "pr-17")
        namespace["metadata"]["deletionTimestamp"], namespace["status"]["phase"] = timestamp(model), "Terminating"
        model.workloads.start = start_elsewhere
        message = "unable to create new content in namespace pr-17 because it is being terminated"
        refusal = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": message}
        for pod in slow.pods:
            pod["spec"]["terminationGracePeriodSeconds"] = seconds
        for app in (quick, slow):
            app.replica_sets[0]["status"]["conditions"] = [refusal]
            for pod in app.pods:
                model.workloads.end(pod)
            model.later(seconds + 5, app.delete)

    busy.at_start(lambda: model.later(busy.random.uniform(0, 300), delete))


def _remove(busy, name, how):
    """Spares the canary, and the nodes of workloads that cannot move. The loss of either is a reason to stop."""
    is_needed = (busy.has_canary and name == busy.workers[0]) or name in busy.pinned_nodes
    if name in busy.model.nodes and len(busy.removed) < 2 and not busy.setup.add_ons and not is_needed:
        busy.removed.add(name)
        how(busy.model, name)


def autoscaler_removes_drained_worker(busy):
    """A drained worker looks unneeded, so the cluster autoscaler removes it at some point of its upgrade."""

    def remove(name):
        if name in busy.model.nodes and is_cordoned(busy.model, name):
            _remove(busy, name, scale_down)

    delay = busy.random.uniform(0, 60 if busy.reboots else 12)
    busy.at_step("drain-node", [busy.random.choice(busy.workers)], lambda n: busy.model.later(delay, lambda: remove(n)))


def autoscaler_removes_any_worker(busy):
    """The cluster autoscaler drains and removes a worker, before or after its turn."""
    name = busy.random.choice(busy.workers)
    busy.model.later(busy.random.uniform(200, 800), lambda: _remove(busy, name, scale_down))


def _switch_off_idle_worker(busy, seconds, prepare):
    """Switch off a worker that the run is not working on. Its Node is deleted after this long."""

    def switch_off(model, name):
        node = model.nodes[name]
        prepare(name)
        node.up = node.kubelet.active = False
        model.settle(node)
        model.later(seconds, lambda: name in model.nodes and leave(model, node))

    def choose(name):
        node = busy.model.nodes.get(name)
        if node and RUN_LABEL not in busy.model.node_object(node)["metadata"]["labels"]:
            _remove(busy, name, switch_off)

    busy.model.later(busy.random.uniform(200, 800), lambda: choose(busy.random.choice(busy.workers)))


def spot_interruption(busy):
    """The cloud reclaims a machine without notice. The cloud controller deletes its Node as soon as it is NotReady."""
    _switch_off_idle_worker(busy, 48, lambda _: None)


def slow_spot_interruption(busy):
    """The same for a machine that takes minutes to shut down. Until then, the cloud reports that it exists."""
    model, seconds = busy.model, busy.random.uniform(60, 420)

    def announce_deletion(name):
        model.later(seconds - 1, lambda: name in model.nodes and record_node_event(model, name, "DeletingNode"))

    _switch_off_idle_worker(busy, seconds, announce_deletion)


def worker_is_retired(busy):
    """Somebody drains a worker and switches it off, and deletes its Node some minutes later."""
    model = busy.model

    def drain(name):
        model.node_object(model.nodes[name])["spec"]["unschedulable"] = True
        record_node_event(model, name, "NodeNotSchedulable")
        for pod in model.store.pods_on(name):
            if any(owner["kind"] != "DaemonSet" for owner in pod["metadata"].get("ownerReferences", ())):
                model.workloads.end(pod)

    _switch_off_idle_worker(busy, busy.random.uniform(60, 280), drain)


def node_repair(busy):
    """A controller deletes each worker that has been NotReady for some minutes, and starts a new machine."""
    model, patience = busy.model, busy.random.uniform(150, 400)
    busy.repairs_are_announced |= busy.chance(0.3)

    def replace_broken_workers():
        for node in [*model.nodes.values()]:
            if not node.control_plane and node.heartbeat_lost and model.now - node.heartbeat_lost > patience:
                if busy.repairs_are_announced:
                    record_node_event(model, node.name, "ScaleDown")
                leave(model, node)
                old, number = node.kubelet.reported, int(node.name[1:]) + 100
                if busy.kind == ROLLBACK:  # the operator has reverted the image of new machines
                    old = Version.parse(rollback.FROM)
                join(model, new_node(model.seed, f"w{number}", f"198.18.1.{number % 250}", old, old))
                model.workloads.schedule_pending()

    if not busy.setup.add_ons:  # some of those nodes take longer than that to boot
        busy.at_start(lambda: repeat(model, 20, replace_broken_workers))


def killed_client(busy):
    """The client dies, and the run is resumed or taken over some minutes later."""
    kill = Fault(kind="client-kill", call="cluster.get", nth=busy.random.randint(1, 400))
    busy.at_start(lambda: busy.model.faults.add(kill))


# each with its probability
OTHERS = {
    churn: 1,
    good_release: 0.4,
    buggy_release: 0.4,
    daemon_set_release: 0.2,
    failure_elsewhere: 0.5,
    failure_at_any_time: 0.005,
    single_restart: 0.2,
    cron_jobs: 0.2,
    slow_pod_shutdown: 0.05,
    slow_namespace_deletion: 0.05,
    autoscaler_removes_drained_worker: 0.25,
    autoscaler_removes_any_worker: 0.2,
    spot_interruption: 0.1,
    slow_spot_interruption: 0.05,
    worker_is_retired: 0.05,
    node_repair: 0.5,
    killed_client: 0.15,
}
