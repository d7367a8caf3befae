"""The YAML reader of nodes, compared with Kubernetes' own parser in the real kubectl."""

import json
import shutil
import subprocess
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from kubectl_upgrade.facts.hosts.files import parsed_document
from tests.support.node.spellings import run_script, seeded, spelled

RESERVED = {"cpu": "500m", "memory": "1Gi"}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"webhook": {"enabled": True}, "x509": {"clientCAFile": "/etc/k8s pki/ca #1.crt"}},
    "clusterDNS": ["10.96.0.10", "fd00::a"],
    "evictionHard": {"memory.available": "500Mi", "nodefs.available": "10%"},
    "featureGates": {},
    "kubeReserved": RESERVED,
    "systemReserved": RESERVED,
    "maxPods": 250,
    "memoryThrottlingFactor": 0.9,
    "oomScoreAdj": -999,
    "reservedSystemCPUs": "0",
    "registerWithTaints": [{"effect": "NoSchedule", "key": "example.com/a", "value": "yes"}],
    "staticPodURLHeader": {
        "X-" + "Long" * 40: ['it\'s "quoted": a\\b, {c}', "Zürich €", "tab\there", "", " padded "],
        "X-Text": ["one\ntwo\n", "a long line that is folded " * 3 + "\n\n  indented\nend", "kept\n\n", "\n first"],
    },
}
# what no emitter writes
BY_HAND = [
    "a: yes\nb: Off\nc: n\nd: 'no'\ne: !!str 1\n",
    "f: 0x1F\ng: 010\nh: 1_000\ni: +1.50\nj: 1e3\nk: 1.2.3\nl: 10s\nm: 1:30\n",
    "a: {x: 1}\nb: [1]\na: {z: 2}\nb: [2]\n",
    "a: &a {x: 1, z: {p: 1}}\nb: &b {x: 2, w: 2}\nc:\n  <<: [*a, *b]\n  z: {q: 2}\n",
    "a: {\n  NodeSwap: true,  # why\n  Other: ,\n  Bare\n}\n",
    "a:\r\n  b: 1\r\n\r\n  c: 2\r\n",
    "a: one\n  two\n\n  three # note\nb: x#y\nc: ~\n",
    'a: "one \\\n  two\\x41\\u00e9\\U0001F600\\_\\e"\nb: >2+ # note\n     more\n  less\n\nc: |-\n',
]


def _without_nulls(value):
    if isinstance(value, dict):
        return {key: _without_nulls(below) for key, below in value.items() if below is not None}
    return value


def _read_by_node(texts, directory, command):
    for index, text in enumerate(texts):
        (directory / str(index)).write_bytes(text.encode())
    script = f"include kept-settings kubeconfig\nfor file in $(seq 0 {len(texts) - 1}); do {command}; echo ===; done"
    return run_script(script, directory).split("===\n")[:-1]


def _kubectl(directory, count, *arguments):
    """Run kubectl for each numbered file."""
    if not shutil.which("kubectl"):
        pytest.skip("needs kubectl")

    def run(index):
        command = ["kubectl", *(word.format(directory / str(index)) for word in arguments), "--output=json"]
        done = subprocess.run(command, env={"PATH": "/usr/local/bin:/usr/bin"}, capture_output=True, check=False)
        assert done.returncode == 0, (done.stderr, (directory / str(index)).read_text())
        return json.JSONDecoder().raw_decode(done.stdout.decode())[0]

    with ThreadPoolExecutor(2) as pool:
        return list(pool.map(run, range(count)))


@pytest.mark.slow
def test_every_spelling_of_a_kubelets_configuration_gives_the_same_patch(tmp_path):
    texts = [spelled(KUBELET, random) for random in seeded(60)]
    found = _read_by_node(texts, tmp_path, "yaml_json $file ''")
    assert json.loads(found[0]) == KUBELET
    for text, line in zip(texts, found, strict=True):
        assert line == found[0], text
        assert parsed_document(text, "config.yaml") == KUBELET, text
    names = " ".join(KUBELET)
    for patch in _read_by_node(texts[:10], tmp_path, f"printf '%s\\n' {names} absent | kubelet_fields $file"):
        assert yaml.safe_load(patch) == {**KUBELET, "absent": None}


@pytest.mark.root
def test_values_are_those_that_kubernetes_reads(tmp_path):
    texts = [f"apiVersion: example.com/v1\nkind: Example\n{text}" for text in BY_HAND]
    texts += [spelled(KUBELET, random).replace("kind: Other", "") for random in seeded(12)]
    # before it parses a file, kubectl splits it at its markers, and takes it for JSON if it starts with a brace
    texts = ["#\n" + text.replace("%YAML 1.1", "#") for text in texts]
    found = _read_by_node(texts, tmp_path, "yaml_json $file ''")
    real = _kubectl(tmp_path, len(texts), "patch", "--local", "--filename={}", "--type=json", "--patch=[]")
    for text, ours, theirs in zip(texts, found, real, strict=True):
        assert json.loads(ours) == _without_nulls(theirs), text


def test_a_value_is_found_by_its_whole_path(tmp_path):
    text = "tracing: {port: 1}\nport: 0x10\nx: {y: {z: True}}\nempty:\n---\nlater: 1\n"
    asked = "for path in port x/y/z empty z later; do yaml_value $file $path || echo missing; done"
    assert _read_by_node([text], tmp_path, asked) == ["16\ntrue\nmissing\nmissing\n"]


def test_fields_of_an_unreadable_file_are_not_guessed(tmp_path):
    assert _read_by_node(["maxPods: [1"], tmp_path, "echo maxPods | kubelet_fields $file || echo no") == ["no\n"]


def _data(text):
    return b64encode(text.encode()).decode()


def _kubeconfig(random):
    """One with several clusters, users and contexts. Each PEM is its own name, and some are in files."""

    def pems(name, *fields):
        choices = [
            {f"{field}-data": _data(f"{name} {field}") for field in fields},
            {field: f"pki/{name} {field}" for field in fields},
        ]
        return random.choice(choices)

    def named(what, entries):
        return [{"name": name, what: entries[name]} for name in random.sample(sorted(entries), len(entries))]

    servers = {"dev": "https://192.0.2.2:6443", "kubernetes": "https://[2001:db8::1]:6443", "1": "https://lb.example"}
    clusters = {name: {"server": url, **pems(name, "certificate-authority")} for name, url in servers.items()}
    users = {name: pems(name, "client-certificate", "client-key") for name in ("alice", "system:node:cp1")}
    users["robot"] = {"token": "client-certificate"}
    contexts = {f"{user}@{name}": {"cluster": name, "user": user} for name in clusters for user in users}
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": named("cluster", clusters),
        "users": named("user", users),
        "contexts": named("context", contexts),
        "current-context": random.choice(sorted(contexts)),
    }


PEMS = ("certificate-authority", "client-certificate", "client-key")


def _current(kubeconfig):
    def entry(what, name):
        return next(one[what] for one in kubeconfig[f"{what}s"] if one["name"] == name)

    context = entry("context", kubeconfig["current-context"])
    return entry("cluster", context["cluster"]), entry("user", context["user"])


@pytest.mark.root
def test_a_kubeconfig_is_read_as_kubectl_reads_it(tmp_path):
    (tmp_path / "pki").mkdir()
    for name in ("dev", "kubernetes", "1", "alice", "system:node:cp1"):
        for field in PEMS:
            (tmp_path / "pki" / f"{name} {field}").write_text(f"{name} {field}")
    texts = [spelled(_kubeconfig(random), random) for random in seeded(16)]
    asked = f"""file={tmp_path}/$file; cd /; kubeconfig_value $file server
        for name in {" ".join(PEMS)}; do echo "$(kubeconfig_pem $file $name | base64 -w 0)"; done
        lacks_client_certificate $file; echo $?"""
    found = _read_by_node(texts, tmp_path, asked)
    real = _kubectl(tmp_path, len(texts), "config", "view", "--kubeconfig={}", "--minify", "--flatten")
    for text, ours, (cluster, user) in zip(texts, found, map(_current, real), strict=True):
        pems = [{**cluster, **user}.get(f"{field}-data", "") for field in PEMS]
        assert ours.splitlines() == [cluster["server"], *pems, "0" if "token" in user else "1"], text


@pytest.mark.slow
@pytest.mark.parametrize("edit", ["with_server $file https://[fd00::1]:443", "with_client_certificate $file /new.pem"])
def test_an_edit_of_a_kubeconfig_changes_only_the_current_context(tmp_path, edit):
    kubeconfigs = [_kubeconfig(random) for random in seeded(30)]
    texts = list(map(spelled, kubeconfigs, seeded(30), strict=False))
    for wanted, text, edited in zip(kubeconfigs, texts, _read_by_node(texts, tmp_path, f"set -f; {edit}"), strict=True):
        cluster, user = _current(wanted)
        if "server" in edit:
            cluster["server"] = "https://[fd00::1]:443"
        elif "token" in user:
            assert edited == ""
            continue
        else:
            user.clear()
            user.update({"client-certificate": "/new.pem", "client-key": "/new.pem"})
        assert next(yaml.load_all(edited, yaml.CSafeLoader)) == wanted, text
        assert edited.count("#") == text.count("#")
