"""A simulated cluster with many applications, which remembers who has broken what."""

import random
from collections.abc import Callable
from dataclasses import dataclass

from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.sample import sample
from tests.resilience.busy.census import Observer
from tests.resilience.busy.controllers import record_restarts
from tests.resilience.busy.judge import Damage, Truth, Worse
from tests.support import add_ons, harm, rollback
from tests.support.apps import App, fail, image_of
from tests.support.workloads import add_stateful_set, local_volume, pinned

BUGGY = "-buggy"
UPGRADE, MAINTENANCE, ROLLBACK = "upgrade", "maintenance", "rollback"
# for each kind of plan, the steps that change a control plane node and a worker
_CHANGES = {
    UPGRADE: ("replace-control-plane", "replace-kubelet"),
    MAINTENANCE: ("reboot-node", "reboot-node"),
    ROLLBACK: ("restore-control-plane", "replace-kubelet"),
}
# harm that shows this shortly before the end need not stop the run. The result still has to name it
_TOO_RECENT_SECONDS = 30


@dataclass(frozen=True)
class Setup:
    workers: int
    add_ons: bool
    pinned: bool = False
    data: bool = False


@dataclass(frozen=True)
class Harm:
    """Something that the run has done. It is damage for as long as `lasts` says so."""

    name: str
    lasts: Callable[[], bool]
    visible_at: float
    node: str = ""
    undecidable: bool = False
    """the API cannot tell who did it: a permission is missing, or somebody else had already broken the workload"""
    before_finish: bool = False
    """it showed on `node` before the run had finished that node"""


class BusyCluster:
    """The cluster, and the settings of the upgrade that the generator has chosen so far."""

    def __init__(self, seed, setup, kind):
        self.setup, self.workers = setup, tuple(f"w{number + 1}" for number in range(setup.workers))
        self.kind, (self.control_plane_step, self.worker_step) = kind, _CHANGES[kind]
        self.random = random.Random(seed)  # noqa: S311 - reproducible, no secret
        version = {"version": rollback.FROM} if kind == ROLLBACK else {}
        self.model = sample(3 if self.chance(0.1) else 1, len(self.workers), seed=seed, pods_per_worker=1, **version)
        self.observer = Observer(self.model, self.is_failing)
        self.max_unavailable = max(self.random.choice((1, 2, 2)), setup.workers // 10)
        self.max_failures = int(self.chance(0.2))
        self.drains, self.excluded = setup.add_ons or self.chance(0.9), ()
        self.reboots = setup.add_ons or kind == MAINTENANCE
        self.soak_seconds, self.pause_seconds, self.takeover_seconds = None, None, None
        self.harms, self.story, self.removed, self.ready_before, self.lacking_before = [], [], set(), {}, {}
        self.must_stop = True
        """whether the run has to stop for this seed's kind of harm"""
        self.inevitable = set()
        """what will be worse once its probe has had its turn"""
        self.failing = [lambda pod: BUGGY in image_of(pod)]
        """a pod that matches one of these crash-loops"""
        self.on_pod_start = {}
        """by the label k8s-app"""
        self.broken_by_others = set()
        """uids of pods that have failed for good by themselves"""
        self.bystanders = []
        """the names of their workloads"""
        self.listeners, self.start_actions, self.on_note = [], [], lambda _: None
        self.cleanup_began = float("inf")
        self.repairs_are_announced = False
        """whatever deletes broken Nodes records the same Event as for a scale-down"""
        self.events_have_expired = False
        self.runners, self.outages, self.pinned_nodes = [], [], ()

    def install_apps(self):
        sizes = [self.random.choice((1, 1, 2, 3, 4)) for _ in range(8)]
        self.apps = [App(self.model, f"app{n}", *[""] * size, space=f"team{n % 4}") for n, size in enumerate(sizes)]
        self.victim = self.random.choice(self.apps)
        """the app that most harm to an app hits. The mess and the others prefer it, too"""
        self._slow_down_pods()
        self.at_step("reboot-node", self.workers, self._restart_containers)
        if self.setup.add_ons:
            self._install_add_ons()
        if self.setup.pinned:
            self._install_pinned_workloads()

    def _install_pinned_workloads(self):
        """Workloads that cannot move: with a local volume, with a node selector, and with both replicas on one node."""
        model, nodes = self.model, self.random.choices(self.workers, k=3)
        self.pinned_nodes = nodes
        add_stateful_set(model, "orders-db", nodes[0], pod=local_volume(model, "orders", nodes[0]))
        add_ons.with_local_volume(model, "files", nodes[1])
        add_stateful_set(model, "sessions", nodes[2], nodes[2], pod=pinned(nodes[2]))

    def _restart_containers(self, node):
        """After a reboot, the kubelet counts a restart for each container that was running."""
        for pod in filter(objects.is_ready, self.model.store.pods_on(node)):
            if "restartPolicy" not in pod["spec"]:
                record_restarts(self.model, pod, 1, ran_seconds=86_400, exitCode=255, reason="Unknown")
                self.observer.reboot_restarts[pod["metadata"]["uid"]] += 1

    def _slow_down_pods(self):
        model, run = self.model, self.model.workloads.run_pod

        def run_or_fail(pod):
            run(pod)
            if objects.is_ready(pod) and self.is_failing(pod):
                fail(model, pod)
            elif objects.is_ready(pod) and (action := self.on_pod_start.get(pod["metadata"]["labels"].get("k8s-app"))):
                action(pod)

        model.workloads.run_pod = run_or_fail
        seconds, probe = {app.label: self.random.uniform(5, 40) for app in self.apps}, {}
        if self.setup.add_ons or self.chance(0.2):
            # a slow starter, which says so with a startup probe if it needs more than the default progress deadline
            harm.deploy(model, "search", self.random.choice(self.workers))
            seconds["search"] = self.random.uniform(300, 840)
            probe = {"startupProbe": {"failureThreshold": 90}} if seconds["search"] > 550 else {}
        harm.start_slowly(model, seconds, {"search": probe})

    def _install_add_ons(self):
        model, between = self.model, self.random.uniform

        def neighbours(count):
            """Workers that are likely to be in one batch."""
            first = self.random.randrange(len(self.workers) - count + 1)
            return self.workers[first : first + count]

        for name in self.workers:
            model.nodes[name].boot_seconds = between(300, 660) if self.random.random() < 0.1 else between(30, 90)
        add_ons.longhorn(model, neighbours(5))
        add_ons.rook(model, neighbours(4), self.random.randint(1, 2), between(30, 180))
        add_ons.gitlab_manager(model, *neighbours(1), between(600, 3500))
        add_ons.gpu_driver(model, *neighbours(1), between(180, 1200))
        add_ons.precompiled_driver(model, *neighbours(1))
        add_ons.airflow_worker(model, *neighbours(1))
        add_ons.database_client(model, *self.random.choices(neighbours(2), k=2))
        add_ons.github_runner(model, *neighbours(1))
        self.runners = [add_ons.github_runner(model, name, between(60, 840)) for name in neighbours(2)]
        self.outages = add_ons.blue_green_rollout(model, *self.random.choices(self.workers, k=2))

    @property
    def has_canary(self):
        return bool(self.soak_seconds or self.pause_seconds)

    def chance(self, probability):
        return self.random.random() < probability

    def some_app(self):
        return self.victim if self.chance(0.4) else self.random.choice(self.apps)

    def is_failing(self, pod):
        return any(matches(pod) for matches in self.failing)

    def every(self, seconds, action):
        """Call `action` at random intervals with this mean."""
        self.model.later(self.random.expovariate(1 / seconds), lambda: (action(), self.every(seconds, action)))

    def at_step(self, step, nodes, action, *, ended=True):
        """Call `action` with the name of each of these nodes, the first time that this step ends or begins there."""
        left = set(nodes)

        def listen(name, node, has_ended):
            if (name, has_ended) == (step, ended) and node in left and node in self.model.nodes:
                left.remove(node)
                action(node)

        self.listeners.append(listen)

    def at_first_step(self, step, nodes, action, *, ended=True):
        """The same for only the first of the nodes."""
        once = [action]
        self.at_step(step, nodes, lambda node: once and once.pop()(node), ended=ended)

    def at_start(self, action):
        """Call `action` just before the run's first change."""
        self.start_actions.append(action)

    def record(self, name, lasts, *, visible_in=0, **more):
        self.harms.append(Harm(name, lasts, self.model.now + visible_in, **more))

    def break_app(self, app, *, crashes=True, only_new_pods=False, **more):
        """Let the run break an app that nobody else touches."""
        self.failing.append(lambda pod: pod["metadata"]["labels"].get("k8s-app") == app.label)
        for pod in app.pods:
            if pod["status"]["phase"] == "Running" and not only_new_pods:
                fail(self.model, pod, crashes=crashes)
        self.record(app.name, lambda: app.ready < app.desired, **more)

    def count_ready(self, *, again):
        """Note the state before the run. With `again`, keep the worse one."""
        for app in self.apps:
            ready, lacking = app.ready, max(app.desired - app.ready, 0)
            self.ready_before[app] = min(ready, self.ready_before[app]) if again else ready
            self.lacking_before[app] = max(lacking, self.lacking_before[app]) if again else lacking

    def lacks_more_pods(self, app):
        return app.desired - app.ready > self.lacking_before[app]

    def truth(self, *, pauses):
        """What is known at this moment, for the judge."""
        settled = min(self.model.now, self.cleanup_began) - _TOO_RECENT_SECONDS
        lasting = [one for one in self.harms if one.visible_at <= self.model.now and one.lasts()]
        # the run may continue after somebody else's release has repaired a node, or an autoscaler has removed it
        early = (one for one in self.harms if one.before_finish and one.node not in self.removed)
        damaged = {one.node for one in early if one.node not in self.model.nodes or one.lasts()}
        worse = self.observer.worse()
        noteworthy = self.observer.noteworthy()
        worse = Worse(worse.certain | self.inevitable, worse.borderline - self.inevitable)
        return Truth(
            harmless=not self.harms,
            pauses=pauses,
            damage=tuple(Damage(one.name, one.visible_at <= settled and self._must_stop(one)) for one in lasting),
            causes=tuple(filter(None, (name for one in self.harms for name in (one.name, one.node)))),
            bystanders=tuple(self.bystanders),
            worse=worse,
            noteworthy=noteworthy,
            down=self.observer.down(),
            hidden=self.observer.hidden(worse.certain | noteworthy),
            damaged_nodes=len(damaged),
            vanished_nodes=len(damaged - self.model.nodes.keys()),
            limit=self.max_unavailable + self.max_failures,
        )

    def _must_stop(self, one):
        """Some damage amounts to a subtle harm: the loss of an app's growth, or of a Node whose Events have expired."""
        if one.name == self.victim.name and self.victim.ready >= self.ready_before[self.victim]:
            return False
        if self.events_have_expired and one.node and one.node not in self.model.nodes:
            return False
        return self.must_stop and not one.undecidable

    @property
    def harmed_app(self):
        return self.victim if any(one.name == self.victim.name for one in self.harms) else None
