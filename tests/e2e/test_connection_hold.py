"""Clients wait while the only API server restarts, and no fault leaves them locked out."""

import base64
import json
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.server import ThreadingHTTPServer

import pytest

from tests.e2e.support.actions import config_map
from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.figures import show
from tests.e2e.support.operator import Operator
from tests.e2e.support.restarts import NFT_HOLD, firewalls_that_held
from tests.lab import authority, guard
from tests.lab.api import Api
from tests.lab.hardened import WEBHOOK
from tests.lab.host import run
from tests.lab.in_cluster_probe import CONFIG_MAPS, probing_in_cluster
from tests.lab.spec import GATEWAY
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "Clients wait while the only API server restarts, also with ufw, a slow webhook, audit logs, a killed action "
        "and a revert."
    ),
    "nodes": ["1+1"],
    "versions": "v1.33",
    "alone": True,
}

WEBHOOK_SECONDS = 1.5
RESUME_UNIT = "resume-upgrade-cp-replacement.service"


@pytest.fixture(scope="module")
def lab():
    versions = {"version": Version.parse("v1.33.4"), "also": (Version.parse("v1.34.3"),)}
    with new_cluster(
        "the tests of held connections", 1, 1, source=OWN_SOURCES, nftables=True, audit=False, **versions
    ) as cluster:
        yield cluster


@pytest.fixture
def operator(lab, tmp_path):
    lab.wait_settled()
    return Operator(lab, tmp_path / "state")


def planned(operator, *flags):
    file = operator.state.with_name("p.yaml")
    file.write_text(operator.run("plan", *(flags or ["--renew-certificates"])).stdout)
    return file


def apply(operator, plan, code=0, holds_with=("nft",)):
    output = operator.run("apply", str(plan), "--yes", "--verbose", code=code).stderr
    assert firewalls_that_held(output) == set(holds_with)
    return output


@contextmanager
def without(lab, *commands):
    for command in commands:
        lab.run("cp1", f"mv /usr/sbin/{command} /root/")
    try:
        yield
    finally:
        for command in commands:
            lab.run("cp1", f"mv /root/{command} /usr/sbin/")


@contextmanager
def firewall_unchanged(lab):
    """Compare all rules and policies of cp1, except kube-proxy's chains, which follow the pods."""

    def rules():
        listed = "for t in raw mangle nat filter; do iptables -t $t -S; ip6tables -t $t -S; done"
        return lab.run("cp1", f"{listed} | grep -v '^-[AN] KUBE-'; nft list tables inet").out.splitlines()

    before = rules()
    yield
    after = rules()
    show(f"{len(before)} rules before, {len(after)} after; differences: {sorted({*before} ^ {*after})}")
    assert after == before


def apiserver_flags(lab, flags):
    def change(config):
        extra = config["apiServer"].setdefault("extraArgs", [])
        extra += [{"name": name, "value": value} for name, value in flags.items()]

    return config_map(lab, "kubeadm-config", "ClusterConfiguration", change)


class SlowWebhook(guard.Handler):
    def do_POST(self):  # noqa: N802 - http.server's name
        threading.Event().wait(WEBHOOK_SECONDS)
        super().do_POST()


@contextmanager
def slow_webhook(lab):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(authority.pair(lab.place, "slow", f"IP:{GATEWAY}"))
    with ThreadingHTTPServer((GATEWAY, 0), SlowWebhook) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        server.socket.listen(128)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        webhook = {
            "name": "slow.lab.example",
            "clientConfig": {"url": f"https://{GATEWAY}:{server.server_port}", "caBundle": authority.bundle(lab.place)},
            "rules": [{"apiGroups": [""], "apiVersions": ["*"], "resources": ["configmaps"], "operations": ["CREATE"]}],
            "objectSelector": {"matchLabels": {"slow": "yes"}},
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        }
        lab.api.must("POST", WEBHOOK, {"metadata": {"name": "slow"}, "webhooks": [webhook]})
        try:
            yield
        finally:
            lab.api.must("DELETE", f"{WEBHOOK}/slow")
            server.shutdown()


def restart_during_slow_writes(lab, operator):
    """Several writes are waiting for the webhook at any time. Returns their audit IDs."""
    plan, api, writes = planned(operator), Api(lab.kubeconfig, 60), []
    body = json.dumps({"metadata": {"generateName": "slow-", "labels": {"slow": "yes"}}}).encode()
    with firewall_unchanged(lab), slow_webhook(lab), ThreadPoolExecutor(200) as pool:
        applying = pool.submit(apply, operator, plan)
        while not applying.done():
            writes.append(pool.submit(api.exchange, "POST", CONFIG_MAPS, body, {"Content-Type": "application/json"}))
            threading.Event().wait(0.3)
    failed = [write.exception() or write.result() for write in writes if write.exception() or write.result()[0] != 201]
    show(f"{len(failed)} of {len(writes)} slow writes failed")
    assert failed == []
    assert "answered its requests" in applying.result()
    return {write.result()[1]["Audit-Id"] for write in writes}


def test_writes_that_wait_for_a_webhook_are_answered(lab, operator):
    restart_during_slow_writes(lab, operator)


@pytest.fixture
def ufw(lab):
    download = lab.cache.folder("ufw", {}, lambda folder: run(["apt-get", "download", "ufw"], cwd=folder))
    package = base64.b64encode(next(download.glob("*.deb")).read_bytes()).decode()
    lab.run("cp1", f"echo {package} | base64 -d >/root/ufw.deb")
    lab.run("cp1", "DEBIAN_FRONTEND=noninteractive dpkg -i /root/ufw.deb")
    lab.run("cp1", "ufw default allow routed && ufw allow 22,6443,10250/tcp && ufw --force enable")
    yield
    lab.run("cp1", "ufw disable")


@pytest.mark.usefixtures("ufw")
@pytest.mark.parametrize(("firewall", "missing"), [("nft", ()), ("iptables", ("nft",))], ids=["nft", "iptables"])
def test_ufw_keeps_its_rules_and_no_pod_is_refused(lab, operator, firewall, missing):
    """The probe on cp1 is like a pod in the host's network."""
    with (
        firewall_unchanged(lab),
        without(lab, *missing),
        probing_in_cluster(lab) as worker,
        probing_in_cluster(lab, "cp1", every=0.5) as local,
    ):
        output = apply(operator, planned(operator), holds_with=[firewall])
    show(f"with {firewall}: w1: {worker.availability()}; cp1: {local.availability()}")
    assert worker.availability().failures == local.availability().failures == []
    assert worker.availability().delayed
    assert lines_with(output, "API writes", "failed 0", "delayed")


def test_a_node_without_nft_and_iptables_restarts_without_the_hold(lab, operator):
    holding = planned(operator).read_text()
    with firewall_unchanged(lab), without(lab, "nft", "iptables"):
        plan = planned(operator)
        assert "holdConnections" not in plan.read_text()
        assert "nft is not installed" in plan.read_text()
        plan.write_text(holding)
        (warning,) = lines_with(apply(operator, plan, holds_with=()), "nft is not installed")
        show(warning)


def kill_during_the_hold(lab, operator, plan, condition):
    """Kill the action and the client, which would start the action again."""
    client = operator.start("apply", str(plan), "--yes")
    lab.run("cp1", "until grep -qs 'action renew-files' /var/lib/upgrade-cp/units/*/start; do sleep 0.2; done")
    client.kill()
    client.communicate()
    kill = "systemctl kill --signal KILL 'upgrade-cp-*'"
    lab.run("cp1", f"until {NFT_HOLD} && {condition}; do sleep 0.1; done >/dev/null 2>&1; {kill}")
    show(lab.run("cp1", NFT_HOLD).out)


def test_the_next_run_cleans_up_after_a_killed_action(lab, operator):
    with firewall_unchanged(lab):
        plan = planned(operator)
        kill_during_the_hold(lab, operator, plan, "! pidof kube-apiserver")
        apply(operator, plan)


def await_api(lab):
    until("the API", 90, lambda: "" if lab.api.ask("GET", "/readyz")[0] == 200 else "it is not ready")
    show(f"the API answers at {lab.run('cp1', 'date -u +%T').out}")


def await_end_of_resume_unit(lab):
    until(RESUME_UNIT, 90, lambda: lab.run("cp1", f"find /etc/systemd/system -name {RESUME_UNIT}").out)


def test_systemd_removes_the_rules_of_a_killed_action(lab, operator):
    with firewall_unchanged(lab):
        kill_during_the_hold(lab, operator, planned(operator), "systemctl is-active kubelet")
        await_end_of_resume_unit(lab)
        await_api(lab)
    operator.run("abort", "--yes")


def test_the_rules_of_a_killed_action_expire_and_abort_removes_them(lab, operator):
    """The unit that would remove them is paused, as if it were still waiting for a component."""
    with firewall_unchanged(lab):
        pause_unit = f"systemctl kill --signal STOP {RESUME_UNIT}"
        kill_during_the_hold(lab, operator, planned(operator), f"systemctl is-active kubelet && {pause_unit}")
        await_api(lab)
        assert "elements" not in lab.run("cp1", NFT_HOLD).out
        operator.run("abort", "--yes")
    lab.run("cp1", f"systemctl kill --signal CONT {RESUME_UNIT}")
    await_end_of_resume_unit(lab)


def test_clients_wait_for_the_revert_of_an_api_server_that_does_not_start(lab, operator):
    with firewall_unchanged(lab), apiserver_flags(lab, {"max-requests-inflight": "many"}):
        plan = planned(operator, "--reconfigure", "--no-trial")
        with probing_in_cluster(lab) as probe:
            output = apply(operator, plan, code=5)
    operator.run("abort", "--yes")
    show(probe.availability())
    assert lines_with(output, "kube-apiserver", "max-requests-inflight")
    assert set(probe.availability().reasons) <= {"timeout"}
    assert len(probe.availability().failures) <= probe.availability().requests / 4


def test_batched_audit_events_are_written(lab, operator):
    policy = {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata", "verbs": ["create"]}]}
    lab.run("cp1", f"echo '{json.dumps(policy)}' >/etc/kubernetes/pki/audit.json")
    flags = {
        "audit-policy-file": "/etc/kubernetes/pki/audit.json",
        "audit-log-path": "-",
        "audit-log-mode": "batch",
        "audit-log-batch-max-size": "400",
        "audit-log-batch-max-wait": "20s",
        "profiling": "false",
    }
    with apiserver_flags(lab, flags):
        apply(operator, planned(operator, "--reconfigure", "--no-trial"))
        written = restart_during_slow_writes(lab, operator)

    def missing():
        events = lab.run("cp1", "grep -h ResponseComplete /var/log/pods/*kube-apiserver*/*/*.log").out
        return " ".join(audit_id for audit_id in written if audit_id not in events)

    until("the audit events", 60, missing, every=2)
    show(f"all {len(written)} writes are in the audit log")


def test_a_shutdown_delay_is_respected(lab, operator):
    with apiserver_flags(lab, {"shutdown-delay-duration": "8s"}):
        apply(operator, planned(operator, "--reconfigure", "--no-trial"))
        with firewall_unchanged(lab), probing_in_cluster(lab) as probe:
            output = apply(operator, planned(operator))
    show(probe.availability())
    assert lines_with(output, "--shutdown-delay-duration", "8 s")
    assert probe.availability().failures == []
