"""`show --downloads` lists everything that a mirror needs."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest

from kubectl_upgrade.model.host.containerd import ContainerdRelease
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.rules import images_with
from kubectl_upgrade.simulation.sample import sample
from tests.cli.program import run_program
from tests.compatibility.samples import releases_with
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded

PLANS = Path(__file__).parents[2] / "plans"


def downloads(plan):
    if isinstance(plan, Path):
        done = run_program("show", "--downloads", plan)
    else:
        done = run_program("show", "--downloads", "-", stdin=write(plan))
    assert done.returncode == 0, done.stderr
    return [tuple(line.split()) for line in done.stdout.splitlines()]


def versions(rows, kind, name):
    return {row[2] for row in rows if (row[0], row[1].rpartition("/")[2]) == (kind, name)}


@pytest.mark.parametrize("name", ["two-minors", "rollback"])
def test_the_list_as_text_and_as_json(name):
    rows = downloads(PLANS / f"{name}.yaml")
    golden.check([" ".join(row) for row in rows], "kube-apiserver", "pause", "kubeadm")
    data = json.loads(run_program("show", "--downloads", PLANS / f"{name}.yaml", "-o", "json").stdout)
    assert [(one["kind"], one["name"], one["version"], one["source"]) for one in data["downloads"]] == rows


@pytest.mark.slow
async def test_one_transfer_to_an_empty_mirror_is_enough():
    operator = Operator(sample(1, 1, "v1.33.4"))
    options = Options(availability_probe=False, via=tuple(map(Version.parse, ("v1.34.4", "v1.35.4", "v1.36.8"))))
    missing = {f"1.{minor}.{patch}" for minor in range(34, 38) for patch in range(9)}
    missing |= {"3.5.26-0", "3.5.32-0", "3.6.5-0", "3.6.6-0", "3.6.8-0", "3.6.11-0", "3.7.0-0"}
    for node in operator.model.nodes.values():
        node.lacks |= missing
    blocked = await operator.plan("v1.37.3", options)
    assert {"packages-offered", "etcd-minimum"} <= {one.check for one in blocked.preflight if one.result == "blocker"}

    rows = downloads(blocked)
    for node in operator.model.nodes.values():
        node.lacks -= versions(rows, "deb", "kubeadm") | versions(rows, "image", "etcd")
    plan = await operator.plan("v1.37.3", options)
    assert downloads(plan) == rows
    await operator.apply(plan)
    assert_upgraded(operator.model, "v1.37.3")


@pytest.mark.slow
async def test_a_directory_has_the_downloads_of_all_plans_once(tmp_path):
    first, other = [await Operator(sample(1, 1, seed=seed)).plan() for seed in (1, 2)]
    other = replace(
        other,
        cluster_configuration=replace(other.cluster_configuration, image_repository="mirror.example:5000/k8s"),
        control_planes=(replace(other.control_planes[0], packages="dnf"),),
        pools=(replace(other.pools[0], packages="binary"),),
    )
    for name, plan in {"a": first, "b": other}.items():
        (tmp_path / f"{name}.yaml").write_text(write(plan))
    rows = downloads(tmp_path)
    assert rows == sorted({*downloads(first), *downloads(other)})
    assert ("image", "mirror.example:5000/k8s/coredns", "v1.13.1", "registry.k8s.io/coredns/coredns") in rows
    assert versions(rows, "rpm", "kubelet") == {"1.34.4", "1.35.4"}
    assert versions(rows, "binary", "kubelet") == {"1.35.4"}


async def test_a_plan_for_containerd_needs_no_kubernetes():
    options = Options(same_version=True, maintenance=Maintenance(containerd=ContainerdRelease("2.3")))
    assert {row[1] for row in downloads(await Operator(sample(1, 1)).plan("", options))} == {"containerd"}


@pytest.mark.slow
@pytest.mark.parametrize("release", releases_with("plans"), ids=lambda release: release.name)
def test_released_plans_are_listed(release):
    """A release may plan a patch whose image tags the rules do not have. That list has to say that it is incomplete."""
    listed = ""
    for file in release.glob("plans/*.yaml"):
        done = run_program("show", "--downloads", file)
        if unknown := re.search(r"the list is incomplete: .* in kubeadm (\S+)", done.stderr):
            assert (done.returncode, images_with(Version.parse(unknown[1]))) == (2, None)
        else:
            assert done.returncode == 0, done.stderr
        listed += done.stdout
    assert "kube-apiserver" in listed


async def test_unknown_tags_are_an_error_after_the_rest_of_the_list():
    plan = await Operator(sample(1, 0)).plan("v1.35.99")
    done = run_program("show", "--downloads", "-", stdin=write(plan))
    assert (done.returncode, "kube-proxy" in done.stdout, "pause" in done.stdout) == (2, True, False)
    golden.check(done.stderr, "v1.35.99", "--kubeadm")


@pytest.mark.parametrize(
    "flags",
    [
        "--kubeadm=x",
        "--downloads --node=cp1",
        "--downloads -o markdown",
        "--downloads --kubeadm=/no/such/file",
        "--downloads --kubeadm=/bin/false",
    ],
)
def test_wrong_flags_print_no_list(flags):
    done = run_program("show", PLANS / "two-minors.yaml", *flags.split())
    assert (done.returncode, done.stdout) == (2, "")
