"""Upgrade a busy simulated cluster. Healthy upgrades must exit 0, and harmful ones must stop within maxUnavailable.

The rates of churn are assumptions. Each seed runs once without harm and once with one kind of harm, which starts at a
random worker and affects every worker that is upgraded after it. With --add-ons, every node is also rebooted, and a
healthy upgrade must neither kill a runner's job nor take a Rollout down.
"""

from __future__ import annotations

import argparse
import gc
import os
import random
import sys
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from statistics import mean

from bench.figures import print_error, print_figure
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation import loop, objects
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.store import DEPLOYMENTS, PODS, REPLICA_SETS
from tests.support import add_ons, harm
from tests.support.health_gate import crash, pods_of
from tests.support.operator import Operator, when_step_begins
from tests.support.workloads import add_pod, ready, was_evicted

HARMS = (
    harm.taint,
    harm.hugepages,
    harm.label,
    harm.dra_driver,
    harm.daemon_set,
    harm.virtual_machine,
    harm.pending_template,
    harm.idle_operator,
    harm.pressure,
    harm.max_pods,
    harm.fewer_gpus,
)
# these need no new kubelet, so their damage is the number of lost pods of this app
BY_THE_DRAIN = {harm.pending_template: "vault", harm.idle_operator: "kafka"}


@dataclass(frozen=True)
class Setup:
    workers: int
    add_ons: bool

    @property
    def max_unavailable(self):
        return max(2, self.workers // 10)


@dataclass
class Outcome:
    exit_code: int
    message: str
    minutes: float
    requests: int
    damaged: int = 0
    lost_work: bool = False
    wrong: bool = False


class BusyCluster:
    """A cluster whose workloads change by themselves."""

    def __init__(self, seed, setup):
        self.setup, self.workers = setup, tuple(f"w{number + 1}" for number in range(setup.workers))
        self.random = random.Random(seed)  # noqa: S311 - reproducible, no secret
        self.model = sample(1, len(self.workers), seed=seed, pods_per_worker=1)
        self.operator, self.requests = Operator(self.model), 0
        sizes = [self.random.choice((1, 1, 2, 3, 4)) for _ in range(8)]
        self.apps = [
            harm.deploy(self.model, f"app{n}", *[""] * size, space=f"team{n % 4}") for n, size in enumerate(sizes)
        ]
        seconds = {f"app{n}": self.random.uniform(5, 40) for n in range(len(sizes))}
        # one slow starter, which says so with a startup probe if it needs more than the default progress deadline
        harm.deploy(self.model, "search", self.random.choice(self.workers))
        seconds["search"] = self.random.uniform(300, 840)
        probe = {"startupProbe": {"failureThreshold": 90}} if seconds["search"] > 550 else {}
        harm.start_slowly(self.model, seconds, {"search": probe})
        for name in self.workers[-2:]:
            harm.deploy(self.model, f"preview-{name}", name, space="previews")
        self.runners, self.outages = [], []
        if setup.add_ons:
            self._install_add_ons()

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

    def churn(self):
        self._every(90, self._flap)
        self._every(300, self._scale)
        self._every(1800, self._delete_app)
        self._every(300, self._ci_job)

    def fail_elsewhere(self):
        """An app breaks for good on a worker that the run has not reached yet, and somebody releases a bug."""
        crash(self.model, f"preview-{self.random.choice(self.workers[-2:])}")
        self.model.later(self.random.uniform(0, 600), self._release_a_bug)

    def _every(self, seconds, action):
        self.model.later(self.random.expovariate(1 / seconds), lambda: (action(), self._every(seconds, action)))

    def _pods(self, app):
        return [
            pod for pod in pods_of(self.model, app["metadata"]["name"]) if "deletionTimestamp" not in pod["metadata"]
        ]

    def _flap(self):
        for pod in list(filter(objects.is_ready, self._pods(self.random.choice(self.apps))))[:1]:
            objects.set_running(pod, running=False)
            self.model.later(self.random.uniform(15, 90), lambda pod=pod: objects.set_running(pod, running=True))

    def _scale(self):
        app, replicas = self.random.choice(self.apps), self.random.randint(1, 4)
        owner, pods = self.model.workloads.replica_set(app), sorted(self._pods(app), key=objects.is_ready, reverse=True)
        app["spec"]["replicas"] = owner["spec"]["replicas"] = replicas
        for pod in pods[replicas:]:
            harm.delete(self.model, PODS, pod)
        for _ in range(replicas - len(pods)):
            self.model.workloads.start(owner)

    def _retire(self):
        """Remove an app's pods. The churn leaves the app alone from now on."""
        app = self.apps.pop(self.random.randrange(len(self.apps)))
        harm.delete(self.model, REPLICA_SETS, self.model.workloads.replica_set(app))
        for pod in self._pods(app):
            harm.delete(self.model, PODS, pod)
        return app

    def _delete_app(self):
        if len(self.apps) > 4:
            harm.delete(self.model, DEPLOYMENTS, self._retire())

    def _release_a_bug(self):
        app = self._retire()
        app["spec"]["template"]["spec"]["containers"][0]["image"] += "-broken"
        crash(self.model, app["metadata"]["name"])
        for _ in range(app["spec"]["replicas"]):
            self.model.workloads.start(self.model.workloads.replica_set(app))

    def _ci_job(self):
        node = self.random.choice(self.workers)
        if not self.model.node_object(self.model.nodes[node])["spec"].get("unschedulable"):
            name, seconds = f"runner-{self.random.getrandbits(32):x}", self.random.uniform(30, 180)
            add_pod(self.model, name, node, seconds=seconds, restartPolicy="Never")

    async def upgrade(self, *, drains=True):
        options = Options(
            availability_probe=False,
            max_unavailable=str(self.setup.max_unavailable),
            maintenance=Maintenance(reboot="always") if drains and self.setup.add_ons else None,
        )
        plan = await self.operator.plan("v1.35.4" if drains else "v1.34.5", options)
        self.churn()
        self._count_requests()
        began, code, message = self.model.now, 0, ""
        try:
            await self.operator.apply(plan)
        except UpgradeError as error:
            code, message = error.exit_code, error.message
        lost_work = bool(self.outages) or any(map(was_evicted, self.runners))
        return Outcome(code, message, (self.model.now - began) / 60, self.requests, lost_work=lost_work)

    def _count_requests(self):
        world = self.operator.world()
        request = world.cluster._request  # noqa: SLF001 - every request passes through it

        def counted(*arguments):
            self.requests += 1
            return request(*arguments)

        world.cluster._request, self.operator.world = counted, lambda: world  # noqa: SLF001


async def healthy(seed, setup):
    busy = BusyCluster(seed, setup)
    when_step_begins(busy.operator, "w1", "drain-node", busy.fail_elsewhere)
    return await busy.upgrade()


async def harmed(seed, setup):
    busy, kind, damaged = BusyCluster(seed, setup), harm_of(seed), []
    first = busy.random.randrange(len(busy.workers))
    victims = busy.workers[first : first + setup.max_unavailable + 1] if kind in BY_THE_DRAIN else busy.workers[first:]
    damage = kind(busy.model, victims)
    harm.after_new_kubelet(busy.operator, lambda name: name in victims and (damage(name), damaged.append(name)))
    if busy.random.random() < 1 / 3:  # the run would stop with exit code 8 after the first victim
        busy.operator.limits = Limits(only=frozenset(busy.workers[: first + 1]))
    outcome = await busy.upgrade(drains=kind is not harm.virtual_machine)
    outcome.damaged = len(victims) - ready(busy.model, BY_THE_DRAIN[kind]) if kind in BY_THE_DRAIN else len(damaged)
    return outcome


def harm_of(seed):
    return HARMS[seed % len(HARMS)]


def is_contained(outcome, setup):
    return outcome.exit_code == 5 and 1 <= outcome.damaged <= setup.max_unavailable


def run_seed(case):
    scenario, seed, setup = case
    outcome = loop.run(scenario(seed, setup))
    outcome.wrong = (
        bool(outcome.exit_code or outcome.lost_work) if scenario is healthy else not is_contained(outcome, setup)
    )
    if outcome.wrong:
        name = "healthy" if scenario is healthy else harm_of(seed).__name__
        told = " ".join(outcome.message.split())[:300] or ("running work was lost" if outcome.lost_work else "")
        print_error(f"seed {seed}, {name}: exit {outcome.exit_code}, {outcome.damaged} damaged nodes: {told}")
    return outcome


def report(name, outcomes, allowed, setup):
    wrong = sum(one.wrong for one in outcomes)
    print_figure(f"busy-{name}-seeds", len(outcomes), "seeds", "")
    print_figure(f"busy-{name}-wrong", wrong, "seeds", f"<= {allowed}")
    print_figure(f"busy-{name}-duration", mean(one.minutes for one in outcomes), "min", "")
    print_figure(f"busy-{name}-api-requests", mean(one.requests for one in outcomes), "requests", "")
    if name == "harmed":
        print_figure("busy-most-damaged", max(one.damaged for one in outcomes), "nodes", f"<= {setup.max_unavailable}")
    return wrong <= allowed


def main(words):
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.busy", description=__doc__)
    parser.add_argument("--seeds", type=int, default=100)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--only", choices=("healthy", "harmed"))
    parser.add_argument("--workers", type=int, default=6, help="at least 6")
    parser.add_argument("--add-ons", action="store_true", help="install the add-ons, and reboot every node")
    args = parser.parse_args(words)
    setup = Setup(args.workers, args.add_ons)
    seeds, passed = range(args.first, args.first + args.seeds), True
    # the workers need not search the imported modules for garbage
    with ProcessPoolExecutor(os.cpu_count(), initializer=gc.freeze) as pool:
        for scenario, allowed in ((healthy, len(seeds) // 100), (harmed, 0)):
            if args.only in {None, scenario.__name__}:
                outcomes = list(pool.map(run_seed, [(scenario, seed, setup) for seed in seeds]))
                passed &= report(scenario.__name__, outcomes, allowed, setup)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
