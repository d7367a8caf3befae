"""Harm that has to stop the run that causes it: through the control plane, a kubelet, a reboot or a drain."""

from functools import partial

from kubectl_upgrade.simulation.cluster import NOT_READY_AFTER
from kubectl_upgrade.simulation.controllers.restarts import leave
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import API_SERVICES, CSI_NODES, PODS
from tests.resilience.busy.cluster import BUGGY
from tests.support import harm
from tests.support.apps import fail, image_of, live
from tests.support.workloads import ready

_AGENT = "monitoring/log-agent"


def _after_control_plane(busy, action):
    """Probes and leases take up to a minute and a half to expire, so the harm may show late."""
    delay = busy.random.choice((0, busy.random.uniform(0, 90)))
    node = busy.random.choice(busy.model.control_planes).name
    busy.at_step(busy.control_plane_step, [node], lambda _: busy.model.later(delay, action))


def _victims(busy):
    """A fault of a pool begins at some worker, and hits all later ones."""
    return busy.workers[busy.random.choice((0, busy.random.randrange(len(busy.workers)))) :]


def _has_failed_pod(pods, matches):
    return any(matches(pod) and BUGGY not in image_of(pod) and not objects.is_ready(pod) for pod in pods)


def _harm_victim(busy, lasts, *, undecidable=False):
    app = busy.victim
    was_unhealthy = app.ready < min(app.desired, max(busy.ready_before[app], 1)) or not busy.ready_before[app]
    busy.record(app.name, lambda: lasts() and busy.lacks_more_pods(app), undecidable=undecidable or was_unhealthy)


def api_breaks_app(busy):
    """The new API server lacks something that an app needs. Somebody may restart the app, which does not help."""
    app, crashes = busy.victim, busy.chance(0.5)

    def break_app():
        hides_rollout = "list deployments" in busy.model.denied and "-next" in str(app.deployment["spec"])
        _harm_victim(busy, lambda: _has_failed_pod(app.pods, bool), undecidable=hides_rollout)
        busy.failing.append(lambda pod: pod["metadata"]["labels"].get("k8s-app") == app.label)
        for pod in filter(lambda pod: pod["status"]["phase"] == "Running", app.pods):
            fail(busy.model, pod, crashes=crashes)

    def restart():
        if app.desired and not app.is_rolling_out:
            app.release("-restarted", recreate=True)

    def read_log(line):
        if busy.harms and app.name in line and "waiting for workloads" in line:
            busy.on_note = lambda _: None
            busy.model.later(busy.random.uniform(60, 240), restart)

    _after_control_plane(busy, break_app)
    if busy.chance(0.5):
        busy.on_note = read_log


def api_breaks_daemon_set(busy):
    """The same for all pods of a DaemonSet."""

    def break_agents():
        pods = list(filter(objects.is_ready, live(busy.model, "log-agent")))
        busy.record(_AGENT, lambda: any(busy.model.store.holds(PODS, pod) for pod in pods))
        for pod in pods:
            fail(busy.model, pod)

    _after_control_plane(busy, break_agents)


def add_api_service(busy):
    """Returns the function that breaks it."""
    name, available = "v1beta1.metrics.k8s.io", {"type": "Available", "status": "True"}
    service = {"metadata": {"name": name}, "spec": {"service": {"name": "m"}}, "status": {"conditions": [available]}}
    busy.model.store.add(API_SERVICES, service)

    def break_service():
        available.update(status="False", reason="FailedDiscoveryCheck")
        hidden = "list apiservices" in busy.model.denied
        busy.record("APIService" if hidden else name, lambda: True, undecidable=hidden)

    return break_service


def api_breaks_api_service(busy):
    """The new API server cannot reach an aggregated API."""
    _after_control_plane(busy, add_api_service(busy))


def _hides_lost_nodes(busy):
    """Whether a broken Node that is deleted looks like one that an autoscaler did not need."""
    return "list events" in busy.model.denied or busy.repairs_are_announced


def silence(busy, name, **more):
    """The worker's kubelet stops reporting. Deleting the Node does not undo the harm."""
    model = busy.model
    if name in model.nodes and name not in busy.removed:
        node = model.nodes[name]
        node.kubelet.active = False
        model.settle(node)

        def lasts():
            return name not in busy.removed and not node.kubelet.active

        busy.record(name, lasts, visible_in=NOT_READY_AFTER, node=name, undecidable=_hides_lost_nodes(busy), **more)


def api_cuts_off_worker(busy):
    """The new API server rejects a worker's kubelet."""
    name = busy.random.choice(busy.workers[1:])
    node = busy.random.choice(busy.model.control_planes).name
    busy.at_step(busy.control_plane_step, [node], lambda _: silence(busy, name))


def kubelet_dies(busy):
    """The new kubelet hangs right after its start."""
    busy.at_step(busy.worker_step, _victims(busy), partial(silence, busy, before_finish=True))


def kubelet_dies_later(busy):
    """The new kubelet hangs some time after the run has finished its node."""
    delay = busy.random.uniform(10, 120)
    busy.at_step("unmark-node", _victims(busy), lambda name: busy.model.later(delay, lambda: silence(busy, name)))


def kubelet_breaks_pod_network(busy):
    """No new pod gets a sandbox."""

    def break_network(name):
        busy.model.nodes[name].pod_network_faults = {"pod": "failed to find plugin bridge"}
        busy.record(name, lambda: name in busy.model.nodes, node=name, before_finish=True)

    busy.at_step(busy.worker_step, _victims(busy), break_network)


def crash_agent(busy, name, **more):
    for pod in live(busy.model, "log-agent"):
        if pod["spec"]["nodeName"] == name and objects.is_ready(pod):
            fail(busy.model, pod)
            busy.record(_AGENT, partial(busy.model.store.holds, PODS, pod), node=name, **more)


def kubelet_breaks_daemon_set(busy):
    """A DaemonSet's pod crashes with the new kubelet, at once or some time after its node is finished."""
    delay = busy.random.choice((0, busy.random.uniform(10, 120)))
    crash = partial(crash_agent, busy, before_finish=not delay)
    busy.at_step("unmark-node", _victims(busy), lambda name: busy.model.later(delay, lambda: crash(name)))


def kubelet_breaks_node_that_is_deleted(busy):
    """A controller deletes Nodes whose agent fails, although they are Ready."""
    model = busy.model

    def break_node(name):
        agents = [pod for pod in live(model, "log-agent") if pod["spec"]["nodeName"] == name and objects.is_ready(pod)]
        if agents and name not in busy.removed:
            fail(model, agents[0])
            hidden = "list events" in model.denied

            def lasts():
                return name not in busy.removed and (name not in model.nodes or model.store.holds(PODS, agents[0]))

            busy.record(name, lasts, node=name, before_finish=True, undecidable=hidden)
            model.later(120, lambda: name in model.nodes and lasts() and leave(model, model.nodes[name]))

    busy.at_step("unmark-node", _victims(busy), break_node)


def _on_each_worker(prepare, name, *, may_be_late=False):
    """Turn a harm of tests/support/harm.py into one of the new kubelet."""

    def add(busy):
        victims = _victims(busy)
        busy.drains &= prepare is not harm.virtual_machine
        damage, delay = prepare(busy.model, victims), may_be_late and busy.random.choice((0, 60))

        def damage_node(node):
            if node in busy.model.nodes:
                damage(node)
                busy.record(name, lambda: node in busy.model.nodes, node=node, before_finish=not delay)

        busy.at_step("unmark-node", victims, lambda node: busy.model.later(delay, lambda: damage_node(node)))

    add.__name__ = f"kubelet_{prepare.__name__}"
    return add


def reboot_fails(busy):
    """The new kernel does not boot."""

    def stay_down(name):
        node = busy.model.nodes[name]
        node.boot_seconds = 10**6
        busy.record(
            name,
            lambda: name not in busy.removed and not node.up,
            node=name,
            before_finish=True,
            undecidable=_hides_lost_nodes(busy),
        )

    busy.reboots = True
    busy.at_step("reboot-node", _victims(busy), stay_down, ended=False)


def reboot_loses_driver(busy):
    """A CSI driver does not register with the new kernel."""
    drivers = {name: [{"name": "disk.example.org"}] for name in busy.workers}
    for name, registered in drivers.items():
        busy.model.store.add(CSI_NODES, {"metadata": {"name": name}, "spec": {"drivers": registered}})

    def lose_driver(name):
        drivers[name].clear()
        hidden = "list csinodes" in busy.model.denied
        what, lasts = "CSI driver" if hidden else "disk.example.org", lambda: name in busy.model.nodes
        busy.record(what, lasts, node=name, undecidable=hidden, before_finish=not hidden)

    busy.reboots = True
    busy.at_step("reboot-node", _victims(busy), lose_driver)


def _when_victim_is_evicted(busy, action):
    def check(node):
        if not busy.harmed_app and any(pod["spec"].get("nodeName") == node for pod in busy.victim.pods):
            action()

    busy.drains = True
    busy.at_step("drain-node", busy.workers, check, ended=False)


def drain_needs_lost_image(busy):
    """An app's image was deleted from its registry, so its evicted pods do not come back."""
    app = busy.victim

    def lose_image():
        running = {pod["metadata"]["uid"] for pod in app.pods if pod["status"]["phase"] == "Running"}
        image = image_of(app.replica_sets[0]["spec"]["template"])

        def matches(pod):
            return image_of(pod) == image and pod["metadata"]["uid"] not in running

        busy.failing.append(matches)
        _harm_victim(busy, lambda: _has_failed_pod(app.pods, matches))

    _when_victim_is_evicted(busy, lose_image)


def drain_meets_admission(busy):
    """A new admission policy rejects an app's pods, so its evicted pods are not recreated."""
    app, workloads = busy.victim, busy.model.workloads

    def reject_pods():
        start = workloads.start
        workloads.start = lambda owner, *rest, **how: None if owner in app.replica_sets else start(owner, *rest, **how)
        _harm_victim(busy, lambda: len(app.pods) < app.desired, undecidable="list replicasets" in busy.model.denied)

    _when_victim_is_evicted(busy, reject_pods)


def _by_the_drain(prepare, app, permission):
    """Turn a harm of tests/support/harm.py that needs only an eviction into one with a pod on several workers."""

    def add(busy):
        victims = _victims(busy)[: busy.max_unavailable + busy.max_failures + 1]
        prepare(busy.model, victims)

        def lose_pod(node):
            def lasts():
                return ready(busy.model, app) < len(victims)

            hidden = permission in busy.model.denied
            busy.record(f"shop/{app}", lasts, node=node, undecidable=hidden, before_finish=not hidden)

        busy.drains = True
        busy.at_step("drain-node", victims, lose_pod)

    add.__name__ = f"drain_{prepare.__name__}"
    return add


HARMS = (
    *[api_breaks_app] * 4,
    api_breaks_daemon_set,
    api_breaks_api_service,
    api_cuts_off_worker,
    kubelet_dies,
    kubelet_dies_later,
    kubelet_breaks_pod_network,
    *[kubelet_breaks_daemon_set] * 2,
    kubelet_breaks_node_that_is_deleted,
    _on_each_worker(harm.taint, "disk-pressure"),
    _on_each_worker(harm.pressure, "DiskPressure", may_be_late=True),
    _on_each_worker(harm.hugepages, "hugepages-2Mi", may_be_late=True),
    _on_each_worker(harm.dra_driver, "gpu.example.org", may_be_late=True),
    _on_each_worker(harm.label, "example.org/storage"),
    _on_each_worker(harm.max_pods, "resource pods"),
    _on_each_worker(harm.fewer_gpus, "example.org/gpu"),
    _on_each_worker(harm.virtual_machine, "shop/vm"),
    *[reboot_fails] * 2,
    reboot_loses_driver,
    *[drain_needs_lost_image] * 2,
    drain_meets_admission,
    _by_the_drain(harm.pending_template, "vault", "list statefulsets"),
    _by_the_drain(harm.idle_operator, "kafka", "get kafka"),
)
