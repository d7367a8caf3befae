"""What a node does about changed files before a restart. tests/node/test_trial_control.py asks real components."""

import json

import pytest

from tests.shell_rules.shell import KEEP, MANIFESTS

POLICY, CERTIFICATE, KEY, CAS = "/pki/audit.yaml", "/pki/server.crt", "/pki/server.key", "/pki/bundle.crt"
FLAGS = {"audit-policy-file": POLICY, "tls-cert-file": CERTIFICATE, "tls-private-key-file": KEY, "oidc-ca-file": CAS}
CONFIRM = "confirm_tried_configuration kube-apiserver"
TRIAL, VALIDATION = "try-control-plane v1.37.3 repeated", "try-restart kube-apiserver"
# The two actions exit with the codes in /trial and /validation.
NODE = """
pids_of() { cat /pid; }
is_ready() { [ ! -e /unready ]; }
"""
_NOT_UNDER_TEST = """require_sandbox_image reboot_reasons server_of with_server restore_runtime_annotation
    back_up_kubelet_config record_mounted_credentials include_package_family"""
_OPENSSL = "openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=x"
NEW_PAIR = f"{_OPENSSL} -out {CERTIFICATE} -keyout {KEY}"
NEW_CA = f"{_OPENSSL} -addext basicConstraints=CA:TRUE -keyout /dev/null >>{CAS}"


def start(shell):
    """Start a process that stands for the API server. The pauses exceed the resolution of timestamps."""
    shell.must("sleep 0.05; sleep 600 >/dev/null 2>&1 & echo $! >/pid; sleep 0.05")


def pass_trial(shell):
    files = " ".join(FLAGS.values())
    shell.run(f"{{ echo v1.37.3; printf '%s\\n' {files} | hash_files; }} >$passed_trial")


@pytest.fixture(autouse=True)
def _node(shell):
    container = {
        "name": "kube-apiserver",
        "command": ["kube-apiserver", "--audit-log-path=/pki/audit", *(f"--{k}={v}" for k, v in FLAGS.items())],
        "volumeMounts": [{"name": "k8s-certs", "mountPath": "/pki"}],
    }
    pod = {"spec": {"containers": [container], "volumes": [{"name": "k8s-certs", "hostPath": {"path": "/pki"}}]}}
    shell.write({f"{MANIFESTS}/kube-apiserver.yaml": json.dumps(pod), "/trial": "0", "/validation": "0"})
    shell.write(dict.fromkeys(FLAGS.values(), ""))
    for action, code in (("try-control-plane", "/trial"), ("try-restart", "/validation")):
        script = f'echo {action} "$@" >>/calls; echo too little memory; [ ! -e /meanwhile ] || sh /meanwhile'
        # The name of the running script is `sh`.
        shell.write({f"/sh/{action}.sh": f"{script}; exit $(cat {code})"})
    shell.include("confirm-configuration")
    shell.define(NODE)
    start(shell)


def actions(done):
    return [call for call in done.calls if call.startswith("try-")]


def test_unchanged_configuration_needs_nothing(shell):
    pass_trial(shell)
    shell.write({"/pki/audit": "a log", "/pki/unused.crt": ""})
    done = shell.run(CONFIRM)
    assert (done.code, done.text, done.calls) == (0, "", [])


@pytest.mark.parametrize(("state", "later"), [(":", []), ("touch /unready", [VALIDATION]), (": >/pid", [VALIDATION])])
def test_files_that_a_ready_component_has_read_may_be_touched_later(shell, state, later):
    """An interrupted exchange has linked and unlinked the old files, which changes their ctime."""
    shell.run(f"{state}; {CONFIRM}")
    start(shell)
    shell.must(f"rm -f /unready; ln {POLICY} /saved; rm /saved")
    assert actions(shell.run(CONFIRM)) == later


@pytest.mark.parametrize("change", [f"echo x >{POLICY}", f"rm {POLICY}"])
def test_a_change_since_the_trial_repeats_it_until_it_passes(shell, change):
    pass_trial(shell)
    shell.must(f"{change}; echo 79 >/trial")
    for _ in range(2):
        done = shell.run(CONFIRM)
        assert (done.code, actions(done), POLICY in done.text) == (79, [TRIAL], True)


def test_the_running_version_has_to_accept_what_the_new_one_has_passed(shell):
    """replace-etcd and a revert start the running version."""
    shell.must(f"echo x >{POLICY}; echo 1 >/validation")
    pass_trial(shell)
    done = shell.run(CONFIRM)
    assert (done.code, actions(done)) == (1, [VALIDATION])


def test_no_trial_is_repeated_without_the_api(shell):
    pass_trial(shell)
    shell.must(f"echo x >{POLICY}; touch /unready")
    done = shell.run(CONFIRM)
    assert (done.code, actions(done), "Attention: " in done.text) == (0, [VALIDATION], True)


def test_a_worker_confirms_nothing(shell):
    pass_trial(shell)
    shell.must(f"echo x >{POLICY}")
    assert shell.run("confirm_tried_configuration").calls == []


def test_what_a_restart_has_written_needs_no_trial_but_a_later_edit_does(shell):
    pass_trial(shell)
    shell.must(f"echo renewed >{CERTIFICATE}")
    start(shell)
    assert actions(shell.run(f"accept_written_files; {CONFIRM}")) == []
    shell.must(f"echo x >{POLICY}")
    done = shell.run(f"accept_written_files; {CONFIRM}")
    assert (actions(done), CERTIFICATE in done.text) == ([TRIAL, VALIDATION], False)


@pytest.mark.parametrize(
    "change",
    [
        f"echo x >{POLICY}",
        f"rm {POLICY}",
        f"echo x >/new; touch -d 2001-01-01 /new; mv /new {POLICY}",
        f"ln -sf /bundle/helper.sh {POLICY}",
        f"touch {MANIFESTS}/kube-apiserver.yaml",
    ],
    ids=["edited", "deleted", "old date", "link", "manifest"],
)
def test_without_a_trial_a_change_since_the_start_is_validated_once(shell, change):
    shell.must(f"{change}; echo 1 >/validation")
    assert shell.run(CONFIRM).code == 1
    shell.must("echo 0 >/validation")
    done = shell.run(f"{CONFIRM}; {CONFIRM}")
    assert (done.code, actions(done)) == (0, [VALIDATION])
    shell.must(f"echo again >{KEY}")
    assert actions(shell.run(CONFIRM)) == [VALIDATION]


def test_the_target_of_a_link_counts(shell):
    shell.must(f"touch /target; ln -sf /target {POLICY}")
    start(shell)
    shell.must("echo x >/target")
    assert actions(shell.run(CONFIRM)) == [VALIDATION]


def test_a_file_that_changes_during_its_validation_is_validated_again(shell):
    shell.write({POLICY: "x", "/meanwhile": f"echo x >>{POLICY}"})
    done = shell.run(CONFIRM)
    assert (done.failed, actions(done)) == (True, [VALIDATION] * 3)


def test_a_component_that_is_not_running_has_nothing_to_lose(shell):
    shell.must(f"echo x >{POLICY}; : >/pid")
    assert shell.run(CONFIRM).calls == []


@pytest.mark.parametrize("recovery", [f"touch {KEEP}/rollback", "UPGRADE_CP_KEEP=/keep-726570616972"])
def test_a_rollback_or_repair_is_only_warned(shell, recovery):
    shell.must(f"echo x >{POLICY}; echo 1 >/validation")
    done = shell.run(f"{recovery}; {CONFIRM}")
    assert (done.code, actions(done), done.text.startswith("Attention: ")) == (0, [], True)


def test_a_file_that_cannot_be_validated_stops_the_run_until_the_component_is_restarted(shell):
    shell.must(f"echo x >{POLICY}; echo 3 >/validation")
    done = shell.run(CONFIRM)
    assert done.failed
    for part in (POLICY, "too little memory", f"kill {shell.must('cat /pid').strip()})"):
        assert part in done.text.partition("Failed: ")[2]
    start(shell)
    assert shell.run(CONFIRM).code == 0


@pytest.mark.parametrize(("reloads", "tried", "code"), [("false", False, 1), ("true", False, 0), ("false", True, 0)])
def test_an_empty_etcd_does_not_validate_encryption_keys(shell, reloads, tried, code):
    flags = f'--encryption-provider-config-automatic-reload={reloads}", "--encryption-provider-config'
    shell.must(f"sed -i 's/--audit-policy-file/{flags}/' {MANIFESTS}/kube-apiserver.yaml")
    start(shell)
    shell.must(f"echo other keys >{POLICY}")
    if tried:
        pass_trial(shell)
    done = shell.run(CONFIRM)
    assert (done.code, actions(done)) == (code, [VALIDATION]), done.text


def test_a_passed_trial_is_enough_if_the_running_version_cannot_be_asked(shell):
    shell.must(f"echo x >{POLICY}; echo 3 >/validation")
    pass_trial(shell)
    assert shell.run(CONFIRM).code == 0


@pytest.mark.parametrize(
    ("change", "valid"),
    [
        (NEW_PAIR, True),
        (NEW_CA, True),
        (f"{_OPENSSL} -out {CERTIFICATE} -keyout /dev/null", False),
        (f"{_OPENSSL} -out /dev/null -keyout {KEY}", False),
        (f"sed -i 2d {KEY}", False),
        (f"{NEW_CA}; sed -i '$d' {CAS}", False),
        (f"{NEW_CA}; sed -i $(($(wc -l <{CAS}) - 3))d {CAS}", False),
        (f"echo damaged >{CAS}", False),
        (f"rm {CAS}", False),
    ],
    ids=["rotated", "new CA", "other certificate", "other key", "damaged key", "cut", "damaged CA", "no PEM", "gone"],
)
def test_openssl_judges_certificates_if_the_running_version_cannot_be_asked(shell, change, valid):
    shell.must(f"{NEW_PAIR} && {NEW_CA}")
    start(shell)
    shell.must(f"{change}; echo 3 >/validation")
    done = shell.run(CONFIRM)
    assert (done.code, done.failed) == (0 if valid else 1, not valid), done.text


def add_component(shell, name, flag):
    container = {"name": name, "command": [name, flag], "volumeMounts": [{"name": "all", "mountPath": "/etc"}]}
    pod = {"spec": {"containers": [container], "volumes": [{"name": "all", "hostPath": {"path": "/etc"}}]}}
    shell.write({f"{MANIFESTS}/{name}.yaml": json.dumps(pod)})


@pytest.mark.parametrize(
    ("change", "valid"),
    [
        ("chmod 600 /etc/sa.*", True),
        ("sed -i 2d /etc/sa.key", False),
        ("sed -i 2d /etc/sa.pub", False),
        (f"{_OPENSSL} -out /dev/null -keyout /etc/sa.key", False),
        ("sed 2d /etc/sa.pub >/second; cat /second >>/etc/sa.pub", False),
    ],
    ids=["hardened", "damaged key", "damaged public key", "other key", "damaged second key"],
)
def test_the_key_of_service_accounts_has_a_public_key_instead_of_a_certificate(shell, change, valid):
    add_component(shell, "kube-apiserver", "--service-account-key-file=/etc/sa.pub")
    add_component(shell, "kube-controller-manager", "--service-account-private-key-file=/etc/sa.key")
    shell.must(f"{_OPENSSL} -out /dev/null -keyout /etc/sa.key && openssl pkey -in /etc/sa.key -pubout >/etc/sa.pub")
    start(shell)
    shell.must(f"{change}; echo 3 >/validation")
    done = shell.run(f"{CONFIRM} kube-controller-manager")
    assert (done.code, done.failed) == (0 if valid else 1, not valid), done.text


@pytest.mark.parametrize(("kubelet", "code"), [("active", 0), ("failed", 1)])
def test_a_running_kubelet_vouches_for_a_touched_manifest(shell, kubelet, code):
    shell.must(f"chmod 600 {MANIFESTS}/kube-apiserver.yaml; echo 3 >/validation")
    assert shell.run(f"kubelet_property() {{ echo {kubelet}; }}; {CONFIRM}").code == code


@pytest.mark.parametrize(
    ("user", "status", "code"),
    [("client-certificate-data: eA==", 200, 0), ("client-certificate-data: eA==", 401, 1), ("token: x", 200, 1)],
)
def test_the_api_server_judges_a_renewed_kubeconfig(shell, user, status, code):
    """A kubeconfig with a token cannot be tested: the request would be made with admin.conf."""
    add_component(shell, "kube-scheduler", "--kubeconfig=/etc/kubernetes/scheduler.conf")
    start(shell)
    kubeconfig = f"""current-context: c
contexts: [{{name: c, context: {{cluster: c, user: u}}}}]
clusters: [{{name: c, cluster: {{server: "https://cp1:6443"}}}}]
users: [{{name: u, user: {{{user}}}}}]"""
    shell.write({"/etc/kubernetes/scheduler.conf": kubeconfig, "/validation": "3"})
    shell.programs(curl=f'case $* in *" https://cp1:6443/api") printf "\\n{status}" ;; esac')
    done = shell.run("confirm_configuration kube-scheduler")
    assert done.code == code, done.text


def test_the_running_version_cannot_be_asked_without_admin_conf(shell):
    shell.stub("require_host_volumes find_image_mounter require_capacity_without_data run_with_private_mounts")
    done = shell.act("try-restart", "kube-apiserver")
    assert (done.code, done.calls, "admin.conf" in done.text) == (3, [], True), done.text


@pytest.mark.parametrize(
    "action",
    ["reboot-node always", "restart-kubelet v1.37.3 apt", "kubelet-via-endpoint lb 6443", "kubeadm-node none none"],
)
def test_actions_that_restart_components_without_an_exchange_confirm_first(shell, action):
    shell.must(f"echo x >{POLICY}; echo 1 >/validation; mkdir -p /copy/actions; cp /sh/* /copy/actions")
    shell.programs(kubelet="echo Kubernetes v1.37.3", kubeadm='[ "$1" != upgrade ] || record kubeadm "$@"')
    shell.stub("before_etcd_stops quorum_holds")
    for function in _NOT_UNDER_TEST.split():
        shell.define(f"{function}() {{ :; }}")
    shell.define("kubelet_binary() { echo /stand-ins/kubelet; }; running_kubelet() { echo Kubernetes v1.36.3; }")
    shell.define("is_kubelet_wrapper() { false; }")
    done = shell.act(*action.split())
    assert (done.code, [call for call in done.calls if "daemon-reload" not in call]) == (1, [VALIDATION]), done.text
