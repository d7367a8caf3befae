"""The differences that one trial's documents result in."""

import json
from base64 import b64encode

import pytest
import yaml

from kubectl_upgrade.differences.compare import compare
from kubectl_upgrade.differences.diff import MAX_LINES, MAX_WIDTH
from kubectl_upgrade.differences.kubelet import CONFIG, FLAGS, INSTANCE_CONFIG
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import Entry, encode_entry
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.world import Machine
from tests.support import golden

MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
SECRET = "hunter2hunter2"  # noqa: S105 - must not be shown
CRIO, CONTAINERD = "unix:///var/run/crio/crio.sock", "unix:///var/run/containerd/containerd.sock"
NOTHING = journal_event.Differences("trial", differences={}, not_shown={}, identity={}, skipped="")


def document(name, side, text):
    return Tag.DOCUMENT.line(f"{name} {side} {b64encode(text.encode()).decode()}")


def compared(*lines, version="v1.34.3"):
    return compare("trial", "\n".join(lines), Version.parse(version), Machine("cp1", "192.0.2.1"))


def of_manifest(old, new):
    return compared(document(MANIFEST, "old", old), document(MANIFEST, "new", new))


def of_config_map(name, old, new):
    sides = {"old": old, "new": new}.items()
    return compared(*(document(f"configmaps/{name}", side, json.dumps({"data": data})) for side, data in sides))


def of_kubelet(version, flags, rendered, config="", instance=""):
    olds = {CONFIG: config or "maxPods: 1", FLAGS: f'KUBELET_KUBEADM_ARGS="{flags}"\r\n', INSTANCE_CONFIG: instance}
    lines = (document(name, "old", text) for name, text in olds.items())
    news = document(CONFIG, "new", f"maxPods: 1\n{rendered}"), document(FLAGS, "new", olds[FLAGS])
    return compared(*lines, *news, version=version).differences


def pod(**container):
    return yaml.safe_dump({"spec": {"containers": [{"name": "kube-apiserver", **container}]}})


def changes(lines):
    return [line for line in lines if line[0] in "+-"]


def test_a_difference_names_its_place_and_has_context():
    old = pod(image="a:1", command=["kube-apiserver", "--a=1", "--b=2", "--c=3"], livenessProbe={"port": 6443})
    new = pod(image="a:2", command=["kube-apiserver", "--b=2", "--c=3"], livenessProbe={"port": "probe-port"})
    golden.check("\n".join(of_manifest(old, new).differences[MANIFEST]), "--a=1", "probe-port")


def test_comments_order_and_style_make_no_difference():
    edited = f"\ufeff# {SECRET}\r\n" + json.dumps({"spec": {"containers": [{"name": "kube-apiserver", "image": "a"}]}})
    assert of_manifest(edited, pod(image="a")).differences == {MANIFEST: ()}


def test_the_order_of_flags_matters_only_for_a_repeated_one():
    old, moved, swapped = (
        pod(command=["x", *flags.split()]) for flags in ("--b=1 --a=1 --b=2", "--a=1 --b=1 --b=2", "--a=1 --b=2 --b=1")
    )
    assert of_manifest(old, moved).differences[MANIFEST] == ()
    assert of_manifest(old, swapped).differences[MANIFEST] != ()


@pytest.mark.parametrize(
    "text",
    [
        pod(env=[{"name": "ANYTHING", "value": SECRET}]),
        pod(livenessProbe={"httpGet": {"httpHeaders": [{"name": "X", "value": SECRET}]}}),
        pod(livenessProbe={"exec": {"command": ["check", SECRET]}}),
        pod(command=["sh", "-c", f"login {SECRET}; exec kube-apiserver"]),
        pod(command=[f"login {SECRET}"]),
        pod(args=[f"--oidc-client-secret={SECRET}"]),
        pod(args=["--db-password", SECRET]),
        pod(args=["--db-password", f"-{SECRET}"]),
        pod(args=[f"-p{SECRET}"]),
        pod(args=[f"--api-key=/{SECRET}"]),
        pod(args=[f"--etcd-servers=https://root:{SECRET}@etcd:2379"]),
        pod(args=[f"--webhook=https://example.org/hook?sig={SECRET}"]),
        pod(args=[f"--options=user=a,password={SECRET}"]),
        pod(args=[f'--options={{"token": "{SECRET}"}}']),
        pod(args=[f"--manifest-url-header=X:{SECRET}"]),
        pod(note=f"Bearer {SECRET}"),
        pod(note=f"first line\n{SECRET}"),
        f"metadata: {{annotations: {{example.org/note: {SECRET}}}}}",
        f"staticPodURLHeader: {{X: [{SECRET}]}}",
        f"users: [{{user: {{token: {SECRET}, client-key-data: {SECRET}}}}}]",
        f"apiServer: {{extraArgs: [{{name: oidc-client-secret, value: {SECRET}}}]}}",
        f"apiServer: {{extraArgs: {{oidc-client-secret: {SECRET}}}}}",
        f"apiServer: {{extraEnvs: [{{name: A, value: {SECRET}}}]}}",
    ],
)
def test_secrets_are_hidden(text):
    found = json.dumps(encode_entry(Entry("", of_manifest(text, pod()))))
    assert "***(old)" in found
    assert SECRET[1:] not in found


@pytest.mark.parametrize(
    "flag",
    [
        "--enable-bootstrap-token-auth=true",
        "--token-auth-file=/etc/kubernetes/tokens.csv",
        "--tls-private-key-file=/etc/kubernetes/pki/apiserver.key",
        "--controllers=*,bootstrapsigner,tokencleaner",
        "--feature-gates=ServiceAccountTokenJTI=true",
        "--authorization-mode=Node,RBAC",
        "--requestheader-group-headers=X-Remote-Group",
        "--etcd-servers=https://127.0.0.1:2379",
        "--etcd-servers=https://etcd.private.example.com:2379",
        "--kubelet-client-key=/etc/kubernetes/pki/apiserver-kubelet-client.key",
    ],
)
def test_ordinary_flags_are_shown(flag):
    assert changes(of_manifest(pod(args=["--v=2"]), pod(args=["--v=2", flag])).differences[MANIFEST]) == [
        f"+     - {flag}"
    ]


def test_the_change_of_a_hidden_value_is_visible():
    old, new = (pod(env=[{"name": "A", "value": value}, {"name": "B", "value": "same"}]) for value in ("1", "2"))
    assert [line.split() for line in changes(of_manifest(old, new).differences[MANIFEST])] == [
        ["-", "value:", "***(old)"],
        ["+", "value:", "***(new)"],
    ]


def test_the_end_of_a_long_flag_is_shown():
    flag = f"--tls-cipher-suites={','.join(['TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256'] * 12)}"
    old, new = pod(args=[flag]), pod(args=[f"{flag},TLS_RSA_WITH_3DES_EDE_CBC_SHA"])
    assert changes(of_manifest(old, new).differences[MANIFEST])[1].endswith(f"{flag},TLS_RSA_WITH_3DES_EDE_CBC_SHA")


@pytest.mark.parametrize(
    "value",
    ["private-registry.example.org:5000/kube-apiserver:v1.35.4", "api.private.example.com:6443", "a/token-sync:latest"],
)
def test_hosts_and_images_are_not_mistaken_for_secrets(value):
    assert changes(of_manifest(pod(image="a"), pod(image=value)).differences[MANIFEST])[1].endswith(f"image: {value}")


def test_hidden_values_that_swap_places_are_changes():
    old, new = (pod(env=[{"name": "A", "value": a}, {"name": "B", "value": b}]) for a, b in ("12", "21"))
    shown = [line.split()[-1] for line in of_manifest(old, new).differences[MANIFEST][1:7]]
    assert shown == ["A", "***(old)", "***(new)", "B", "***(old)", "***(new)"]


def test_a_config_map_is_compared_key_by_key():
    corefile = f".:53 {{\n  route53 a {{\n    aws_access_key AKIA {SECRET}\n  }}\n  cache 30 # {SECRET}\n}}\n"
    old = {"Corefile": corefile, "hosts": SECRET}
    found = of_config_map("coredns", old, {"Corefile": corefile.replace("30", "20"), "Corefile-backup": corefile})
    text = "\n".join(found.differences["ConfigMap coredns"])
    assert SECRET not in text
    golden.check(text, "Corefile-backup", "hosts")


def test_a_deleted_config_map_is_left_out():
    assert compared(*(document("configmaps/kube-proxy", side, "") for side in ("old", "new"))) == NOTHING


def test_kubeadm_1_34_moves_the_endpoint_that_the_node_has():
    """Its dry run assumes containerd."""
    found = of_kubelet(
        "v1.34.3", f"--v=2 --container-runtime-endpoint {CRIO}", f"containerRuntimeEndpoint: {CONTAINERD}"
    )
    assert {name: changes(lines) for name, lines in found.items()} == {
        CONFIG: [f"+ containerRuntimeEndpoint: {CRIO}"],
        FLAGS: [f"- --container-runtime-endpoint {CRIO}"],
        INSTANCE_CONFIG: [f"+ containerRuntimeEndpoint: {CRIO}"],
    }


@pytest.mark.parametrize(("version", "removed"), [("v1.34.4", 0), ("v1.35.0", 1), ("v1.37.3", 1)])
def test_the_pause_image_flag_is_removed_from_1_35_on(version, removed):
    own = f"containerRuntimeEndpoint: {CRIO}"
    flag = "--pod-infra-container-image=pause"
    found = of_kubelet(version, flag, f"containerRuntimeEndpoint: {CONTAINERD}", f"maxPods: 1\n{own}", own)
    assert [line for lines in found.values() for line in changes(lines)] == [f"- {flag}"] * removed


def test_an_earlier_kubeadm_leaves_the_flags():
    assert of_kubelet("v1.33.4", f"--container-runtime-endpoint={CRIO}", "") == {CONFIG: (), FLAGS: ()}


def test_control_characters_are_escaped():
    lines = of_manifest(pod(), yaml.safe_dump({"a\nb": {"c": "\x1b[2J\u202e\r"}})).differences[MANIFEST]
    assert "u001b" in "".join(lines)
    assert all(line.isprintable() for line in lines)


def test_the_size_is_bounded():
    lines = of_manifest(pod(a="x" * 5000), pod(a="x" * 5000, b=list(range(1000)))).differences[MANIFEST]
    assert (len(lines), max(map(len, lines))) == (MAX_LINES + 1, MAX_WIDTH + 1)


@pytest.mark.parametrize(
    "old",
    [
        [document(MANIFEST, "old", f"a: [{SECRET}")],
        [document(MANIFEST, "old", "a: &a [1]\nb: *a")],
        [document(MANIFEST, "old", "a: " + "[" * 40_000)],
        [document(MANIFEST, "old", f"a: !!int {SECRET}")],
        [document(MANIFEST, "old", SECRET)],
        [document(MANIFEST, "old", pod(a=list(range(3000))))],
        [Tag.DOCUMENT.line(f"{MANIFEST} old YTogY")],
        [Tag.NO_DOCUMENT.line(f"{MANIFEST} too \x1b[2Jlarge")],
        [],
    ],
    ids=["invalid", "alias", "deep", "tag", "scalar", "long", "truncated", "refused", "missing"],
)
def test_a_document_that_cannot_be_compared_affects_no_other(old):
    other = MANIFEST.replace("kube-apiserver", "etcd")
    found = compared(*old, document(MANIFEST, "new", pod()), document(other, "old", ""), document(other, "new", "a: 1"))
    assert (list(found.differences), list(found.not_shown)) == ([other], [MANIFEST])
    assert SECRET not in found.not_shown[MANIFEST]
    assert found.not_shown[MANIFEST].isprintable()


def test_only_known_documents_are_compared():
    assert compared(document("/etc/shadow", "old", ""), document("/etc/shadow", "new", "a: 1")) == NOTHING
