"""Which files count as a component's configuration."""

import json

import pytest

from tests.shell_rules.shell import MANIFESTS

PKI, CAS, OWN = "/etc/kubernetes/pki", "/etc/ca-certificates", "/srv/own"
# name → the path in the container, and on the node
VOLUMES = {
    "k8s-certs": (PKI, PKI),
    "etc-ca-certificates": (CAS, CAS),
    "own": ("/config", OWN),
    "logs": ("/logs", "/srv/logs"),
}


def files_of(shell, *command, env=None):
    container = {
        "name": "kube-apiserver",
        "command": ["kube-apiserver", *command],
        "env": [{"name": name, "value": value} for name, value in (env or {}).items()],
        "volumeMounts": [{"name": name, "mountPath": inside} for name, (inside, _) in VOLUMES.items()],
    }
    volumes = [{"name": name, "hostPath": {"path": path}} for name, (_, path) in VOLUMES.items()]
    shell.write({f"{MANIFESTS}/pod.yaml": json.dumps({"spec": {"containers": [container], "volumes": volumes}})})
    shell.include("configuration-files")
    return set(shell.run(f"static_pod {MANIFESTS}/pod.yaml kube-apiserver | configuration_files").text.splitlines())


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ([f"--audit-policy-file={PKI}/audit.yaml"], {f"{PKI}/audit.yaml"}),
        ([f"--oidc-ca-file={CAS}/sso.login.crt"], {f"{CAS}/sso.login.crt"}),
        (["--token-auth-file", "/config/my tokens.csv"], {f"{OWN}/my tokens.csv"}),
        (["--tls-sni-cert-key=/config/a.crt,/config/a.key:a.example,b.example"], {f"{OWN}/a.crt", f"{OWN}/a.key"}),
        (["--auth-token=jwt,pub-key=/config/jwt.pub,ttl=5m"], {f"{OWN}/jwt.pub"}),
        (["--a-future-flag=/config/x"], {f"{OWN}/x"}),
        (["-c", "exec kube-apiserver --audit-log-path=/logs/audit --client-ca-file='/config/ca'"], {f"{OWN}/ca"}),
        (["--audit-log-path=/logs/audit", "--log-file", "/logs/out", "--log-outputs=/logs/a,/logs/b"], set()),
        (["--data-dir=/config/data", "--wal-dir=/config/wal", f"--cert-dir={PKI}"], set()),
        (["--client-ca-file=/in/the/image", "--etcd-prefix=/registry", "--runtime-config=api/all=true"], set()),
        (["--tls-cert-file=/config/$(NODE).crt", "--service-account-signing-endpoint=/config/pipe"], set()),
    ],
)
def test_flags(shell, command, expected):
    shell.write({f"{PKI}/unused.crt": "", "/srv/logs/audit": "", f"{OWN}/data/member": ""})
    shell.must(f"mkfifo {OWN}/pipe")
    assert files_of(shell, *command) == expected


def test_environment(shell):
    env = {"ETCD_CERT_FILE": "/config/etcd.crt", "ETCD_DATA_DIR": "/config/data", "HTTPS_PROXY": "http://config/x"}
    assert files_of(shell, env=env) == {f"{OWN}/etcd.crt"}


def test_files_that_other_files_name(shell):
    admission = """
plugins:
- name: ImagePolicyWebhook
  path: plugins/images.yaml
- name: ValidatingAdmissionPolicy
  configuration: {staticManifestsDir: /config/policies}
"""
    kubeconfig = f"""
clusters:
- cluster: {{certificate-authority: {CAS}/images.crt, server: "https://images.example/config/x"}}
users:
- user: {{client-certificate: client.crt, client-key: client.key}}
"""
    named = {
        f"{OWN}/admission.yaml": admission,
        f"{OWN}/plugins/images.yaml": '{"imagePolicy": {"kubeConfigFile": "/config/webhook/kubeconfig"}}',
        f"{OWN}/webhook/kubeconfig": kubeconfig,
        f"{OWN}/policies/one.yaml": "selector: {key: tier}",
    }
    shell.write(named | {f"{OWN}/unused.yaml": ""})
    leaves = {f"{CAS}/images.crt", f"{OWN}/webhook/client.crt", f"{OWN}/webhook/client.key", f"{OWN}/policies"}
    assert files_of(shell, "--admission-control-config-file=/config/admission.yaml") == {*named, *leaves}


@pytest.mark.parametrize(
    "text",
    [
        "rules: [{nonResourceURLs: [/logs, /healthz]}]",
        "log-outputs: [/logs/audit]\ndata-dir: /logs",
        "providers: [{kms: {endpoint: 'unix:///config/kms.sock'}}]",
        "path: /config/main.yaml",
        "{ damaged",
    ],
    ids=["URLs", "output of etcd", "socket", "cycle", "not YAML"],
)
def test_what_a_file_names_is_not_always_configuration(shell, text):
    shell.write({f"{OWN}/main.yaml": text, "/srv/logs/audit": ""})
    assert files_of(shell, "--config=/config/main.yaml") == {f"{OWN}/main.yaml"}
