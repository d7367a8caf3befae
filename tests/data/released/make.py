"""Writes the samples of a release with that release's own code.

Run it in a checkout of the release:

    PYTHONPATH=. python CHECKOUT/tests/data/released/make.py CHECKOUT/tests/data/released/COMMIT KIND...

Name only the kinds that the release stores in a new form, and delete the files that no test needs. Never edit a sample.
"""

import argparse
import asyncio
import json
import os
import shutil
import signal
import subprocess
from contextlib import chdir, suppress
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from kubectl_upgrade.cli.settings import SETTINGS, Settings
from kubectl_upgrade.cli.views.run_report import format_report
from kubectl_upgrade.downloader.files import Files, writing
from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.campaign_state import Campaign
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model import names
from kubectl_upgrade.model.errors import StoppedError, UpgradeError
from kubectl_upgrade.model.host.download_index import INDEX_FILE, KUBERNETES_BINARIES, DownloadIndex, image_path
from kubectl_upgrade.model.names import PROBE_PATH
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade, plan_rollback, plan_upgrade
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions
from kubectl_upgrade.repair.plans.plan_file import load_any, write_repair
from kubectl_upgrade.rules import images_with
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world.downloads_directory import DownloadsDirectory
from kubectl_upgrade.world.state.directory import DirectoryState
from kubectl_upgrade.world.state.stored_runs import stored_runs
from tests.repair.matrix import SCENARIOS
from tests.repair.world import Site
from tests.support.label_pools import labelled, policy_choices
from tests.world.stubs import stubbed

FROM, TO = "v1.36.3", "v1.37.3"
KILL = Fault(kind="client-kill", call="nodes.start", node="w1", action="replace-kubelet", moment="after")


class Recorded:
    """Notes what a client changes on nodes and in the API, and passes everything on."""

    def __init__(self, inner, calls):
        self._inner, self._calls = inner, calls

    def __getattr__(self, name):
        method = getattr(self._inner, name)
        if name not in {"install", "raise_fence", "start", "ask", "release", "create", "patch", "delete"}:
            return method

        async def call(*words, **named):
            noted = [name, *map(plain, words)]
            self._calls.append(noted)
            try:
                return await method(*words, **named)
            except UpgradeError:
                self._calls.remove(noted)
                raise

        return call


def leaves_nothing(call):
    """The availability probe's heartbeat, evictions and test pods."""
    return call[1] == PROBE_PATH or "/pods" in str(call[1])


def plain(word):
    if isinstance(word, (str, dict)):
        return word
    if isinstance(word, bytes):
        return word.decode()
    if isinstance(word, (list, tuple)):
        return list(word)
    return {name: getattr(word, name) for name in type(word).__slots__}


async def applied(world, plan, campaign=None):
    with suppress(ClientKilled, StoppedError):
        ready = await preflight(world, plan, "", campaign)
        options = ApplyOptions(who="ops@example", stop=Stop(), watch=lambda _: None, campaign=campaign)
        await execute(world, ready, options)


async def planned(control_planes, workers, options=None, hooks=None):
    """A cluster, and a plan for it."""
    model = sample(control_planes, workers, FROM)
    world = simulated_world(model, hooks=hooks)
    return model, plan_upgrade(await check_upgrade(world, RequestedVersion.parse(TO), options or Options()))


async def rollback_plan(control_planes, workers):
    model, plan = await planned(control_planes, workers)
    await applied(simulated_world(model), plan)
    return (await plan_rollback(simulated_world(model), Options())).plan


def more_plans(folder):
    """Plans of shapes that the release's examples lack."""
    hooks = dict.fromkeys(("before-drain", "after-drain", "before-uncordon", "after-uncordon"), f"sha256:{'0' * 64}")
    shapes = {
        "with-surge": (Options(surge=True), None),
        "by-kubeadm": (Options(one_restart=False), None),
        "with-reboots-and-hooks": (Options(maintenance=Maintenance(updates="all", reboot="always")), hooks),
    }
    for name, (options, with_hooks) in shapes.items():
        (folder / f"{name}.yaml").write_text(write(loop.run(planned(3, 2, options, with_hooks))[1]))
    (folder / "rollback-of-one.yaml").write_text(write(loop.run(rollback_plan(1, 1))))


async def at_once(function, *words):
    """In place of asyncio.to_thread: virtual time knows no threads."""
    return function(*words)


def upgrade_into(folder, *faults, options=None, campaign=None):
    """The state folder of an upgrade, its plan, and what was sent to the cluster and its nodes."""
    model, plan = loop.run(planned(1, 2, options))
    model.faults.add(*faults)
    seen, calls = simulated_world(model), []
    world = replace(
        seen,
        nodes=Recorded(seen.nodes, calls),
        cluster=Recorded(seen.cluster, calls),
        state=DirectoryState(folder / "state"),
    )
    loop.run(applied(world, plan, campaign))
    (folder / "plan.yaml").write_text(write(plan))
    sent = ",\n".join(json.dumps(call) for call in calls if not leaves_nothing(call))
    (folder / "sent.json").write_text(f"[\n{sent}\n]\n")
    (run,) = stored_runs(folder / "state")
    (folder / "report.json").write_text(format_report(run.run, run.entries, "json"))


def marks(out):
    """What a run writes on Nodes, ConfigMaps and rollouts, and what its lock is called."""
    found = {name: value for name, value in vars(names).items() if name.isupper() and isinstance(value, str)}
    (out / "names.json").write_text(json.dumps(found, indent=2) + "\n")


RUN, OWNER = "0123456789abcdef" * 2, "0" * 16
ENDED, CUT_OFF = "upgrade-cp-01234567-0123456789ab-1", "upgrade-cp-01234567-ba9876543210-1"


def on_a_node(out):
    """What the helper keeps of a run on a node: an action that ended, and one that was cut off. As root."""
    actions = {"backup-etcd.sh": "echo saved\n", "restore-manifests.sh": "echo begun; sleep 60\n"}
    with TemporaryDirectory() as folder:
        base, stubs = Path(folder, "node"), Path(folder, "stubs")
        stubs.mkdir()
        bundle = stubbed(stubs, actions)
        subprocess.run(["dash", "-s"], input=bundle.installation(str(base)), check=True, capture_output=True)

        def call(*words):
            subprocess.run(["dash", base / bundle.name / "helper.sh", *words], check=True, capture_output=True)

        call("fence", RUN, "1", OWNER)
        call("start", RUN, "1", OWNER, ENDED, "backup-etcd", FROM)
        call("wait", ENDED, "20", "0")
        call("start", RUN, "1", OWNER, CUT_OFF, "restore-manifests", "1a2b3c4d-v1.37.3", FROM)
        call("wait", CUT_OFF, "2", "0")
        os.killpg(int((stubs / f"{CUT_OFF}.pid").read_text()), signal.SIGKILL)
        shutil.copytree(base, out / "node", ignore=shutil.ignore_patterns(f"{bundle.name}*"))


NEW_SETTINGS = """binariesUrl: https://mirror.example/v{version}/{arch}
containerdUrl: https://mirror.example/containerd-{version}-{arch}.tar.gz
hooks: /etc/upgrade-cp/hooks
osUpdates: security
reboot: never
sudoPasswordFile: /etc/upgrade-cp/sudo-password
"""


def settings(out):
    """A file with every setting, and how the release reads it."""
    file = out / "config.yaml"
    file.write_text((Path(__file__).parent / "5705a85/config.yaml").read_text() + NEW_SETTINGS)
    read = Settings(file)
    said = {key: str(read.chosen(key).value) for key in SETTINGS}
    (out / "config.json").write_text(json.dumps(said, indent=2) + "\n")


class RecordedSite(Site):
    """A simulated cluster whose repair uses a real state directory."""

    def __init__(self, cluster, folder):
        super().__init__(cluster)
        self.state, self.calls = DirectoryState(folder / "state"), []

    def world(self):
        seen = super().world()
        return replace(seen, nodes=Recorded(seen.nodes, self.calls), state=self.state)


async def interrupted_repair(folder):
    """A repair of lost quorum whose client is killed while the survivor's data is restored."""
    site = RecordedSite(SCENARIOS["quorum"][0](), folder)
    plan = await site.plan()
    site.on_point = lambda point: site.kill_clients() if point.startswith("action restore-etcd") else None
    with suppress(ClientKilled):
        await site.apply(plan)
    (folder / "plan.yaml").write_text(write_repair(plan))
    sent = ",\n".join(map(json.dumps, site.calls))
    (folder / "sent.json").write_text(f"[\n{sent}\n]\n")


def repairs(out):
    """A plan for each simulated disaster, and an interrupted repair."""
    folder = shutil.copytree("plans/repair", out / "repair-plans")
    for name, (build, choices) in SCENARIOS.items():
        (folder / f"{name}.yaml").write_text(write_repair(loop.run(Site(build()).plan(**choices))))
    digests = {file.name: digest(load_any(file.read_bytes(), str(file))) for file in sorted(folder.iterdir())}
    (out / "repair-digests.json").write_text(json.dumps(digests, indent=2) + "\n")
    loop.run(interrupted_repair(out / "repair-broken-off"))


FURTHER_CHOICES = """\
apiVersion: upgrade-cp/v1
kind: UpgradePolicy
to: v1.37.3
window: Sat,Sun 01:00-23:00 UTC
exclude: [w3]
surge: true
reboot: always
maxUnavailable: 2
canary: 1
soak: 10
pools:
- {name: web, selector: tier=web, maxUnavailable: 50%, drainTimeout: 2m, onDrainTimeout: skip-node}
- {name: storage, selector: "tier in (ceph, database)", maxUnavailable: 1, canary: 0, drainTimeout: 45m}
waivers:
- {check: cgroup-v1, reason: nodes move to cgroup v2 next year, until: 2099-03-31}
"""


async def policy_plan(file):
    chosen = policy_choices(file.read_text().partition("kind: UpgradePolicy\n")[2])
    model = labelled("ceph", "web", "", "web", "database", version=FROM)
    return plan_upgrade(await check_upgrade(simulated_world(model), chosen.requested, chosen.options))


def policies(out):
    """The release's example and a policy with further choices, each with the plan that the release made from it."""
    folder = shutil.copytree("plans/policy", out / "policies")
    (folder / "further-choices.yaml").write_text(FURTHER_CHOICES)
    with TemporaryDirectory() as scratch, chdir(scratch):
        for file in folder.iterdir():
            (out / f"plans/policy-{file.name}").write_text(write(loop.run(policy_plan(file))))


def downloaded_files():
    """What `download` fetches for apt on amd64: path → the other fields of its entry in the index."""
    files = {}
    for version in map(Version.parse, (FROM, TO)):
        files[f"deb/{version.line}/InRelease"] = {}
        for name in KUBERNETES_BINARIES:
            package = {"name": name, "version": f"{version.bare}-1.1", "architecture": "amd64"}
            files[f"deb/{version.line}/amd64/{name}_{version.bare}-1.1.deb"] = package
        for name, tag in image_tags(version).items():
            files[image_path(f"{name}:{tag}", "amd64")] = {"name": name, "version": tag, "architecture": "amd64"}
    return files


def image_tags(version):
    tags = {f"kube-{name}": str(version) for name in ("apiserver", "controller-manager", "scheduler", "proxy")}
    return tags | {name: getattr(images_with(version), name) for name in ("etcd", "coredns", "pause")}


async def plan_with_downloads(directory):
    world = replace(simulated_world(sample(1, 1, FROM)), downloads=DownloadsDirectory(directory))
    return plan_upgrade(await check_upgrade(world, RequestedVersion.parse(TO), Options()))


def downloads(out):
    """The index of a downloads directory in which each file contains its own path, and a plan that pins it."""
    with TemporaryDirectory() as scratch:
        files = Files(Path(scratch), print)
        for path, identity in downloaded_files().items():
            with writing(files.local(path)) as file:
                file.write(path.encode())
            files.add(path, **identity)
        listed = tuple(files.listed[path] for path in sorted(files.listed))
        index = DownloadIndex(image_tags={TO: image_tags(Version.parse(TO))}, files=listed)
        (files.directory / INDEX_FILE).write_bytes(msgspec.json.format(msgspec.json.encode(index)) + b"\n")
        (out / "plans/with-downloads.yaml").write_text(write(loop.run(plan_with_downloads(files.directory))))
        (out / "downloads").mkdir()
        shutil.copy(files.directory / INDEX_FILE, out / "downloads")


def plans(out):
    for file in Path("plans").glob("*.yaml"):
        shutil.copy(file, out / "plans")
    more_plans(out / "plans")


def runs(out):
    upgrade_into(out / "finished")
    upgrade_into(out / "broken-off", KILL)


def campaigns(out):
    canary = Options(pool_options=PoolOptions(canary=1, pause=True))
    upgrade_into(out / "campaign-paused", options=canary, campaign=Campaign("2027-01"))
    upgrade_into(out / "campaign-done", campaign=Campaign("2027-01"))


KINDS = {
    "plans": plans,
    "downloads": downloads,
    "policies": policies,
    "repairs": repairs,
    "settings": settings,
    "names": marks,
    "node": on_a_node,
    "runs": runs,
    "campaigns": campaigns,
}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("out", type=Path, help="a new directory, named after the release's commit")
    parser.add_argument("kinds", nargs="+", choices=KINDS, help="what the release stores in a new form")
    arguments = parser.parse_args()
    out = arguments.out.absolute()
    asyncio.to_thread = at_once
    (out / "plans").mkdir(parents=True)
    for kind in arguments.kinds:
        KINDS[kind](out)
    files = sorted((out / "plans").iterdir())
    digests = {str(file.relative_to(out)): digest(load_checked(file.read_bytes(), str(file))) for file in files}
    (out / "digests.json").write_text(json.dumps(digests, indent=2) + "\n")


if __name__ == "__main__":
    main()
