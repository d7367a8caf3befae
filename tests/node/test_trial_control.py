"""A failed trial is skipped only if the running version fails alike, for something that only the trial lacks."""

import json
from contextlib import contextmanager

import pytest
import yaml

from kubectl_upgrade.model.names import PREPARE_RUN_ID
from tests.node.real_control_plane import (
    ADDRESS,
    FROM,
    KEEP,
    KUBECTL,
    MANIFESTS,
    PATCHES,
    SETTINGS,
    TO,
    control_plane,
)
from tests.support import golden
from tests.support.output import lines_with

PREPARE = f"/var/lib/upgrade-cp/keep-{PREPARE_RUN_ID}"
POLICY = {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "None"}]}
ETCDCTL = "cd /etc/kubernetes/pki/etcd && etcdctl --cacert ca.crt --cert peer.crt --key peer.key"


@pytest.fixture(scope="module")
def running(overlays):
    with control_plane(overlays, "control") as cluster:
        yield cluster


@pytest.fixture
def cluster(running):
    running.node.must(f"rm -rf {PATCHES}/* /var/backups")
    return running


def use(cluster, flags):
    """The API server runs with these flags, and the new one gets them too."""
    cluster.write_manifest(flags)
    cluster.restart("kube-apiserver")
    cluster.await_ready()
    cluster.configure(flags)


def outside_the_volumes(cluster):
    """The live API server reads a file that the trial lacks, as if an init container had written it."""
    cluster.node.write("/generated/audit.yaml", yaml.safe_dump(POLICY))
    flags = {"audit-policy-file": "/generated/audit.yaml"}
    use(cluster, flags)
    return flags


@contextmanager
def etcd_with_an_init_container(cluster):
    """Its certificates are copied into an emptyDir volume."""
    volumes = [{"name": "etcd-certs", "hostPath": None, "emptyDir": {}}]
    init_containers = [{"name": "copy", "image": "example.test/copy", "command": ["copy-certificates"]}]
    patch = {"spec": {"volumes": volumes, "initContainers": init_containers}}
    cluster.node.write(f"{PATCHES}/etcd.yaml", json.dumps(patch))
    file = cluster.node.file(f"{MANIFESTS}/etcd.yaml")
    before = file.read_text()
    pod = yaml.safe_load(before)
    pod["spec"]["initContainers"] = init_containers
    pod["spec"]["volumes"] = [volume for volume in pod["spec"]["volumes"] if volume["name"] != "etcd-certs"]
    pod["spec"]["volumes"].append({"name": "etcd-certs", "emptyDir": {}})

    def run(text):
        file.write_text(text)
        cluster.restart("etcd")
        cluster.await_ready()

    run(yaml.safe_dump(pod))
    try:
        yield
    finally:
        run(before)


def test_an_etcd_that_needs_its_init_container_is_skipped(cluster):
    with etcd_with_an_init_container(cluster):
        done = cluster.trial()
    assert done.code == 0, done.text
    golden.check_lines(done.text, "Not tried: ", "etcd", "/etc/kubernetes/pki/etcd/peer.crt")


@pytest.mark.before_release
def test_an_upgrade_continues_without_its_trial_and_a_rollback_does_not(cluster):
    outside_the_volumes(cluster)
    upgrade = cluster.trial()
    assert (upgrade.code, bool(lines_with(upgrade.text, "Not tried: ", "/generated"))) == (0, True), upgrade.text
    assert cluster.act("backup-etcd", TO).code == 0
    rollback = cluster.act("try-control-plane", FROM, f"01234567-{TO}")
    assert (rollback.code, "--no-trial" in rollback.text) == (1, True), rollback.text


def test_another_error_than_that_of_the_running_version_stops_the_run(cluster):
    cluster.configure(outside_the_volumes(cluster) | {"no-such-flag": "1"})
    done = cluster.trial(PREPARE)
    assert (done.code, "no-such-flag" in done.text, "abort" in done.text) == (1, True, False), done.text
    golden.check_lines(done.text, "What to do: ", "--no-trial", "prepare")


@pytest.mark.before_release
def test_skipping_the_trial_is_not_offered_if_the_running_version_passes_it(cluster):
    use(cluster, {})
    cluster.configure({"no-such-flag": "1"})
    done = cluster.trial()
    assert (done.code, "no-such-flag" in done.text, "--no-trial" in done.text) == (1, True, False), done.text


@pytest.mark.before_release
@pytest.mark.parametrize("fault", ["echo 'rules: 7' >", "rm"], ids=["edited", "deleted"])
def test_a_file_that_broke_after_the_live_start_stops_the_run(cluster, fault):
    policy = f"{SETTINGS}/audit.yaml"
    cluster.node.write(policy, yaml.safe_dump(POLICY))
    use(cluster, {"audit-policy-file": policy})
    cluster.node.must(f"{fault} {policy}")
    done = cluster.trial()
    assert (done.code, bool(lines_with(done.text, "Failed: ", policy))) == (1, True), done.text


@pytest.mark.before_release
def test_only_a_component_that_runs_gets_a_control(cluster):
    """The scheduler reads a file that the trial lacks."""
    use(cluster, {})
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "clientConnection": {"kubeconfig": "/etc/kubernetes/scheduler.conf"},
    }
    cluster.node.write("/generated/scheduler.yaml", yaml.safe_dump(config))
    cluster.configure({}, scheduler={"extraArgs": [{"name": "config", "value": "/generated/scheduler.yaml"}]})
    add_flag = "s,^    - kube-scheduler$,&\\n    - --config=/generated/scheduler.yaml,"
    cluster.node.must(f"sed -i '{add_flag}' {MANIFESTS}/kube-scheduler.yaml")
    for component in ("kube-controller-manager", "kube-scheduler"):
        cluster.restart(component)
    healthy = cluster.trial()
    cluster.node.must("pkill -KILL -x kube-scheduler; pkill -KILL -x kube-controller")
    down = cluster.trial()
    assert (healthy.code, bool(lines_with(healthy.text, "Not tried: ", "kube-scheduler"))) == (0, True), healthy.text
    assert (down.code, bool(lines_with(down.text, "Failed: ", "kube-scheduler"))) == (1, True), down.text


@pytest.mark.before_release
def test_an_api_server_with_an_external_etcd_gets_a_control(cluster):
    pki = "/etc/kubernetes/pki"
    external = {
        "endpoints": ["https://127.0.0.1:2379"],
        "caFile": f"{pki}/etcd/ca.crt",
        "certFile": f"{pki}/apiserver-etcd-client.crt",
        "keyFile": f"{pki}/apiserver-etcd-client.key",
    }
    cluster.configure(outside_the_volumes(cluster), etcd={"external": external})
    cluster.node.must(f"mv {MANIFESTS}/etcd.yaml /")
    done = cluster.trial()
    cluster.node.must(f"mv /etcd.yaml {MANIFESTS}")
    cluster.restart("etcd")  # the manifest is now newer than its process, which would deny later tests their control
    cluster.await_ready()
    assert (done.code, bool(lines_with(done.text, "Not tried: ", "/generated"))) == (0, True), done.text


@pytest.mark.before_release
def test_a_new_etcd_that_rejects_the_api_server_stops_the_run(cluster):
    """The running API server would fail alike on that etcd, so the control needs the running etcd too."""
    use(cluster, {})
    not_on_loopback = {"name": "listen-client-urls", "value": f"https://{ADDRESS}:2379"}
    cluster.configure({}, etcd={"local": {"extraArgs": [not_on_loopback]}})
    done = cluster.trial()
    assert (done.code, bool(lines_with(done.text, "Failed: ", "kube-apiserver"))) == (1, True), done.text
    assert "--no-trial" not in done.text


@pytest.mark.before_release
def test_data_that_no_version_can_read_stops_the_run(cluster):
    use(cluster, {})
    key = "/registry/resourcequotas/default/damaged"
    cluster.node.must(f"{ETCDCTL} put {key} garbage && {KUBECTL} get --raw /readyz")
    done = cluster.trial()
    cluster.node.must(f"{ETCDCTL} del {key}")
    assert (done.code, bool(lines_with(done.text, "Failed: ", key))) == (1, True), done.text


# Both directories are among kubeadm's own volumes.
PKI_POLICY, OIDC_CA = "/etc/kubernetes/pki/audit-policy.yaml", "/usr/local/share/ca-certificates/sso.login.crt"
KEY = "/etc/kubernetes/pki/apiserver.key"
_CONFIRM = """. "${0%/*}/../lib/action.sh"
include confirm-configuration
confirm_tried_configuration etcd kube-apiserver
"""


@pytest.fixture
def with_own_files(cluster):
    """The API server has started with both files, and nothing has been tried."""
    cluster.node.write(PKI_POLICY, yaml.safe_dump(POLICY))
    cluster.node.must(f"install -D /etc/kubernetes/pki/front-proxy-ca.crt {OIDC_CA}; rm -rf {KEEP}")
    oidc = {"oidc-issuer-url": "https://127.0.0.1:5556", "oidc-client-id": "kubernetes", "oidc-ca-file": OIDC_CA}
    use(cluster, oidc | {"audit-policy-file": PKI_POLICY, "audit-log-path": "-"})
    cluster.node.write("/bundle/actions/confirm.sh", _CONFIRM)
    return cluster


def without_forgetting(cluster, action):
    """Unlike `act`, it keeps the results of earlier trials."""
    return cluster.node.run(f"UPGRADE_CP_KEEP={KEEP} sh /bundle/actions/{action}")


def test_a_trial_is_reused_and_confirmed_only_with_the_same_files(with_own_files):
    cluster, again = with_own_files, f"try-control-plane.sh {TO} add-ons=stay"
    assert cluster.trial().code == 0
    cluster.node.write("/etc/kubernetes/pki/notes.txt", "no component reads this")
    assert "the same settings passed" in without_forgetting(cluster, again).text
    assert without_forgetting(cluster, "confirm.sh").text == ""
    cluster.node.must(f"sed -i s/None/none/ {PKI_POLICY}")
    for action in (again, "confirm.sh"):
        done = without_forgetting(cluster, action)
        assert (done.code, bool(lines_with(done.text, "Failed: ", TO, PKI_POLICY))) == (1, True), done.text


@pytest.mark.before_release
def test_a_damaged_file_among_the_system_s_cas_is_not_excused(with_own_files):
    with_own_files.node.write(OIDC_CA, "damaged")
    done = with_own_files.trial()
    assert (done.code, bool(lines_with(done.text, "Failed: ", OIDC_CA))) == (1, True), done.text


def test_without_a_trial_the_running_version_judges_changed_files(with_own_files):
    cluster = with_own_files
    cluster.node.must(f"sed -i 2d {KEY}")
    damaged = cluster.act("confirm")
    cluster.node.must(f"kubeadm certs renew apiserver --config /init; cat /etc/kubernetes/pki/ca.crt >>{OIDC_CA}")
    cluster.node.must(f"sed -i s/None/Metadata/ {PKI_POLICY}")
    valid = cluster.act("confirm")
    assert (damaged.code, bool(lines_with(damaged.text, "Failed: ", FROM, KEY))) == (1, True), damaged.text
    assert (valid.code, "the running version starts" in valid.text) == (0, True), valid.text


@pytest.mark.before_release
def test_changed_files_are_judged_with_an_external_etcd_too(with_own_files):
    cluster = with_own_files
    cluster.node.must(f"mv {MANIFESTS}/etcd.yaml /; sed -i s/None/none/ {PKI_POLICY}")
    damaged = cluster.act("confirm")
    cluster.node.must(f"sed -i s/none/Metadata/ {PKI_POLICY}")
    valid = cluster.act("confirm")
    cluster.node.must(f"mv /etcd.yaml {MANIFESTS}")
    cluster.restart("etcd")
    cluster.await_ready()
    assert (damaged.code, bool(lines_with(damaged.text, "Failed: ", "does not start"))) == (1, True), damaged.text
    assert (valid.code, "the running version starts" in valid.text) == (0, True), valid.text
