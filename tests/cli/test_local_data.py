"""No default loses data: `plan`, `apply` and `report` on simulated clusters whose volumes hold records."""

import json
import re
import shlex
from pathlib import Path

import pytest

from kubectl_upgrade.model.cluster.local_volumes import SAFE_TO_EVICT
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.resources.api_paths import VOLUMES
from kubectl_upgrade.simulation.sample import sample
from tests.cli.program import run_program
from tests.support import golden
from tests.support.data_apps import NETWORK_DISK, DataApp, affinity, claim, empty_dir, host_path
from tests.support.machine_deployments import cluster, nodes_of, pool
from tests.support.output import lines_with
from tests.support.simulated_program import connected_to
from tests.support.workloads import DO_NOT_EVICT, add_pod, pinned, was_evicted

FROM, PATCH, MINOR = "v1.36.3", "v1.36.4", "v1.37.3"
POOL, ZONE = pool(version=Version.parse(FROM)), "topology.kubernetes.io/zone"


@pytest.fixture
def connect(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    return lambda model: connected_to(model, monkeypatch)


@pytest.fixture
def model(connect):
    with connect(sample(1, 2, FROM, pods_per_worker=1)) as model:
        yield model


@pytest.fixture
def with_machines(connect):
    with connect(cluster(POOL, version=FROM)) as model:
        yield model


def run(code, *words):
    done = run_program(*words)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def plan(code, *flags, to=MINOR):
    Path("p.yaml").unlink(missing_ok=True)
    return run(code, "plan", "--to", to, *flags, "-o", "p.yaml")


def apply(code=0):
    return run(code, "apply", "p.yaml", "--yes")


def data_row():
    return json.loads(run_program("show", "p.yaml", "-o", "json").stdout)["summary"]["data"]


def report():
    return json.loads(run_program("report", "-o", "json").stdout)


def mysql_volume(model):
    return claim(model, "mysql", hostPath={"path": "/mnt/mysql"})


def three_applications(model):
    return [
        DataApp(model, "StatefulSet", "wiki", ["w1"], {"/data": host_path("/srv/wiki")}),
        DataApp(model, "StatefulSet", "mysql", ["w1"], {"/var/lib/mysql": mysql_volume(model)}),
        DataApp(model, "StatefulSet", "metrics", ["w1"], {"/prometheus": empty_dir()}),
    ]


def test_a_default_plan_is_blocked_and_names_each_application(model):
    apps = three_applications(model)
    golden.check_lines(plan(4), "shop/")
    assert re.findall(r"shop/\w+", data_row()) == ["shop/metrics", "shop/mysql", "shop/wiki"]
    assert "local-data" in run(3, "validate", "--strict", "p.yaml")
    assert "shop/wiki" in apply(4)
    assert "shop/wiki" in plan(4, "--waive", "local-data=not needed@until=2999-01-31")
    assert [app.lost for app in apps] == [[], [], []]


def test_following_the_advice_keeps_the_data_and_the_result_names_the_accepted_loss(model):
    wiki, mysql, metrics = three_applications(model)
    commands = [
        shlex.split(command) for command in re.findall(r"`(kubectl [^`]* patch [^`]*|kubectl patch [^`]*)`", plan(4))
    ]
    patches = {words[words.index("-p") - 1]: json.loads(words[-1])["spec"] for words in commands}
    model.store.find(VOLUMES, "pv-mysql")["spec"] |= patches["pv-mysql"]
    for spec in (wiki.object["spec"]["template"]["spec"], wiki.pods[0]["spec"]):
        spec.update(patches["wiki"]["template"]["spec"])

    plan(0, "--may-lose", "shop/metrics")
    assert "data-lost/shop/metrics" in run(3, "validate", "--strict", "p.yaml")
    run(0, "validate", "--strict", "--allow", "data-lost/shop/metrics", "p.yaml")
    last_line = apply().splitlines()[-1]
    assert (wiki.lost, mysql.lost, len(metrics.lost)) == ([], [], 1)
    assert "Lost local data: shop/metrics." in last_line
    assert report()["lostData"] == [
        {
            "workload": "StatefulSet shop/metrics",
            "volume": "emptyDir data",
            "nodes": ["w1", "w2"],
            "deleted": True,
            "state": True,
        }
    ]
    for form in ("markdown", "html"):
        assert "emptyDir data was deleted" in run(0, "report", "-o", form)


@pytest.mark.repeated
@pytest.mark.parametrize(
    "flags", [("--reboot", "always"), ("--to", MINOR, "--surge"), ("--to", PATCH, "--reboot", "always")]
)
def test_every_kind_of_plan_that_drains_is_blocked(model, flags):
    DataApp(model, "Deployment", "wiki", ["w1"], {"/data": host_path("/srv/wiki")})
    assert lines_with(run(4, "plan", *flags, "-o", "p.yaml"), "Deployment shop/wiki")


def test_a_rollback_takes_names_and_kinds(model):
    plan(0)
    apply()
    app = DataApp(model, "Deployment", "files", ["w1"], {"/files": empty_dir("files")}, DO_NOT_EVICT)
    assert "shop/files" in run(4, "rollback", "-o", "blocked.yaml")
    run(0, "rollback", "--may-lose", "shop,widgets.example.org", "-o", "back.yaml")
    assert re.findall(r"mayLose: \[(.*?)\]", Path("back.yaml").read_text())[:2] == ["shop", "widgets.example.org"]
    assert "Lost local data: shop/files." in run(0, "apply", "back.yaml", "--yes")
    assert app.lost


def test_check_and_policies_take_the_names_too(model):
    three_applications(model)
    Path("upgrade.yaml").write_text(
        "apiVersion: upgrade-cp/v1\nkind: UpgradePolicy\nmayLose: [shop/wiki, shop/mysql]\n"
    )
    run(4, "check", "--to", MINOR, "-f", "upgrade.yaml")
    run(0, "check", "--to", MINOR, "-f", "upgrade.yaml", "--may-lose", "shop/metrics")
    assert "NAMESPACE/NAME" in plan(2, "--may-lose", "statefulset/shop/wiki")


def test_scratch_space_and_data_that_cannot_be_lost_need_no_consent(model):
    DataApp(model, "Deployment", "frontend", ["w1", "w2"], {"/var/cache/nginx": empty_dir("nginx")})
    DataApp(model, "StatefulSet", "index", ["w1"], {"/data": empty_dir()}, {SAFE_TO_EVICT: "true"})
    kept = [
        DataApp(model, "StatefulSet", "wiki", ["w1"], {"/data": host_path("/srv/wiki")}, **pinned("w1")),
        DataApp(model, "StatefulSet", "db", ["w1"], {"/data": claim(model, "db", **NETWORK_DISK)}),
        DataApp(model, "DaemonSet", "agent", ["w1", "w2"], {"/data": host_path("/var/lib/agent")}),
    ]
    plan(0)
    run(0, "validate", "--strict", "p.yaml")
    assert re.findall(r"shop/\w+", data_row()) == ["shop/frontend", "shop/index"]
    assert "Lost local data" not in apply()
    assert [app.lost for app in kept] == [[], [], []]
    assert {lost["workload"] for lost in report()["lostData"]} == {"Deployment shop/frontend", "StatefulSet shop/index"}


def test_an_annotation_does_not_exempt_a_persistent_volume(model):
    DataApp(model, "StatefulSet", "mysql", ["w1"], {"/var/lib/mysql": mysql_volume(model)}, {SAFE_TO_EVICT: "true"})
    assert "pv-mysql" in plan(4)


def test_a_host_path_is_safe_while_no_other_node_takes_its_pod_even_if_that_one_is_only_cordoned(connect):
    for workers, code in ((1, 0), (2, 4)):
        with connect(sample(1, workers, FROM, pods_per_worker=1)) as model:
            DataApp(model, "StatefulSet", "wiki", ["w1"], {"/data": host_path("/srv/wiki")})
            if workers == 2:
                model.node_object(model.nodes["w2"])["spec"]["unschedulable"] = True
            assert bool(lines_with(plan(code), "shop/wiki can start on another node")) == bool(code)


def test_pinning_is_advised_only_if_all_replicas_share_the_node(model):
    DataApp(model, "Deployment", "one", ["w1", "w1"], {"/data": host_path("/srv/one")})
    DataApp(model, "Deployment", "spread", ["w1", "w2"], {"/data": host_path("/srv/spread")})
    output = plan(4)
    assert re.findall(r"patch deployment (\w+) .*Recreate", output) == ["one"]
    assert lines_with(output, "BLOCKS", "shop/spread")


def test_claims_that_cannot_be_judged_do_not_pass(model):
    DataApp(model, "StatefulSet", "mysql", ["w1"], {"/var/lib/mysql": mysql_volume(model)})
    model.denied.add("list persistentvolumes")
    results = json.loads(run_program("check", "--to", MINOR, "-o", "json").stdout)
    assert re.search(r'"local-data", "result": "warn".*?could not judge the claims shop/mysql', json.dumps(results))


@pytest.mark.parametrize(
    ("source", "is_mounted"),
    [
        (lambda node: {"local": {"path": "/mnt/disk"}, "nodeAffinity": affinity(node)}, True),
        (lambda node: {"local": {"path": "/mnt/disk"}, "nodeAffinity": affinity(node)}, False),
        (lambda node: {**NETWORK_DISK, "nodeAffinity": affinity(node)}, False),
        (lambda _: {"hostPath": {"path": "/mnt/disk"}}, False),
        (lambda _: {"hostPath": {"path": "/d"}, "phase": "Released", "persistentVolumeReclaimPolicy": "Retain"}, False),
    ],
    ids=["mounted", "unmounted", "csi on one node", "on an unknown node", "retained"],
)
def test_a_rollout_deletes_no_machine_with_a_local_volume(with_machines, source, is_mounted):
    node = nodes_of(with_machines, POOL)[0]
    volume = claim(with_machines, "mysql", **source(node))
    if is_mounted:
        DataApp(with_machines, "StatefulSet", "mysql", [node], {"/var/lib/mysql": volume})
    output = plan(4, to=PATCH)
    assert lines_with(output, "shop/mysql", "pv-mysql", "Machine")
    assert "kubectl patch" not in output
    apply(4)
    assert node in with_machines.nodes


def test_a_rollout_names_the_accepted_loss_and_spares_zonal_volumes(with_machines):
    model, nodes = with_machines, nodes_of(with_machines, POOL)
    for name in nodes:
        model.node_object(model.nodes[name])["metadata"]["labels"][ZONE] = "a"
    zonal = claim(model, "db", **NETWORK_DISK, nodeAffinity=affinity("a", ZONE))
    db = DataApp(model, "StatefulSet", "db", nodes[:1], {"/data": zonal})
    wiki = DataApp(model, "Deployment", "wiki", nodes[:1], {"/data": host_path("/srv/wiki")})
    plan(0, "--may-lose", "shop/wiki", to=PATCH)
    assert "Lost local data: shop/wiki." in apply()
    assert (db.lost, len(wiki.lost)) == ([], 1)


def test_a_rollout_does_not_start_if_volumes_cannot_be_listed(with_machines):
    with_machines.denied.add("list persistentvolumes")
    assert "could not judge the claims" in plan(4, to=PATCH)
    plan(0, "--waive", "local-data=only network disks@until=2999-01-31", to=PATCH)
    apply()


def test_a_waiver_covers_only_the_pods_that_were_reviewed(model):
    debug = add_pod(model, "debug", "w1")
    plan(0, "--waive", "unmanaged-pods=only a debug pod@until=2999-01-31")
    assert "shop/debug" in data_row()
    archive = add_pod(model, "archive", "w2")
    assert lines_with(apply(4), "waiver", "shop/archive")
    archive["status"] = {"phase": "Succeeded"}
    apply()
    assert (was_evicted(debug), was_evicted(archive)) == (True, False)


def test_a_namespace_covers_pods_that_appear_later(model):
    plan(0, "--may-lose", "shop")
    pod = add_pod(model, "build", "w1")
    app = DataApp(model, "StatefulSet", "metrics", ["w2"], {"/prometheus": empty_dir()})
    output = apply()
    assert (was_evicted(pod), len(app.lost)) == (True, 1)
    assert lines_with(output, "Pod shop/build")
    assert "Lost local data: shop/metrics." in output


def test_a_patch_upgrade_is_blocked_if_the_new_kubelet_would_reject_a_pod_with_state(model):
    DataApp(model, "StatefulSet", "metrics", ["w1"], {"/prometheus": empty_dir()}, nodeSelector={"removed": "label"})
    assert lines_with(plan(4, to=PATCH), "BLOCKS", "local-data", "shop/metrics")
    assert lines_with(plan(0, "--may-lose", "shop/metrics", to=PATCH), "WARN", "local-data", "shop/metrics")
