"""The reader and the writer of static pod manifests on a node, compared with a real YAML parser."""

import json
import subprocess

import pytest
import yaml

from kubectl_upgrade import node

ETCD = "registry.example.com:5000/etcd:3.6.5-0"
WORDS = [
    "etcd",
    "--name=cp1",
    "--issuer=it's here: https://x #1",
    '--quoted=a"b\\c<d',
    "--long=" + "a value with blanks, which an emitter folds " * 4 + "ends",
    "--listen-metrics-urls",
    "http://[::1]:2381",
]
POD = {
    "kind": "Pod",
    "metadata": {"annotations": {"example.com/url": "https://10.0.0.1:2379", "note": "two\nlines\n"}, "name": "etcd"},
    "spec": {
        "containers": [
            {"command": ["sh", "-c", "echo name: etcd\n- --name=x\n"], "image": "shipper:1.2", "name": "shipper"},
            {
                "args": WORDS[5:],
                "command": WORDS[:5],
                "env": [{"name": "image", "value": ""}],
                "image": ETCD,
                "name": "etcd",
                "resources": {},
                "securityContext": {"runAsUser": 0},
                "volumeMounts": [
                    {"mountPath": "/etc/ssl/certs", "name": "ca-certs", "readOnly": True},
                    {"mountPath": "/var/log/audit", "name": "audit"},
                ],
            },
        ],
        "securityContext": {"runAsUser": 1000},
        "terminationGracePeriodSeconds": 45,
        "volumes": [
            {"hostPath": {"path": "/etc/ssl/certs", "type": "DirectoryOrCreate"}, "name": "ca-certs"},
            {"hostPath": {"path": "/var/log/k8s audit"}, "name": "audit"},
            {"emptyDir": {}, "name": "scratch"},
        ],
    },
    "status": None,
}
PARTS = [
    f"image {ETCD}",
    *(f"word {word}" for word in WORDS),
    "env image",
    "user 0",
    "grace 45",
    "annotation example.com/url https://10.0.0.1:2379",
    "mount ca-certs ro /etc/ssl/certs",
    "mount audit rw /var/log/audit",
    "volume ca-certs DirectoryOrCreate /etc/ssl/certs",
    "volume audit - /var/log/k8s audit",
]
EDITED = f"""\
--- # managed by hand
kind: Pod
metadata:
    name: &name etcd
    annotations: {{example.com/url: 'https://10.0.0.1:2379', note: "two\\nlines\\n"}}

spec:
    securityContext: &user
        runAsUser: 1000
    terminationGracePeriodSeconds: 45 # for the backup: see the wiki
    containers:
        -   name: shipper
            image: shipper:1.2
            command:
            - sh
            - -c
            - |
              echo name: etcd
              - --name=x
# image: old:1
        -
            "name": *name
            command:
                - etcd\x20\x20
                # - --name=old
                - --name=cp1 # as in DNS
                - "--issuer=it's here: \\
                  https://x #1"
                - '--quoted=a"b\\c<d'
                - >-
                  {WORDS[4][:19]}
                  {WORDS[4][20:]}
            args: [--listen-metrics-urls,  # local
                   "http://[::1]:2381", ]
            env:
            - {{name: image, value: ""}}
            image:
                {ETCD}   # pinned
            resources: {{}}
            securityContext:
                <<: *user
                runAsUser: 0
            volumeMounts:
            - {{mountPath: /etc/ssl/certs, name: ca-certs, readOnly: True}}
            - name: !!str audit
              mountPath: /var/log/audit
    volumes:
      - name: ca-certs
        hostPath: {{type: DirectoryOrCreate, path: /etc/ssl/certs}}
      - hostPath:
          path: /var/log/k8s audit
        name: audit
      - name: scratch
        emptyDir: {{}}
status:
"""
STYLES = {
    "kubeadm": yaml.safe_dump(POD),
    "narrow": yaml.safe_dump(POD, indent=4, width=20, explicit_start=True, explicit_end=True),
    "flow": yaml.safe_dump(POD, default_flow_style=True),
    "quoted": yaml.safe_dump(POD, default_style='"', width=30),
    "windows": "\ufeff" + yaml.safe_dump(POD, line_break="\r\n"),
    "json": json.dumps(POD, indent="\t").replace("<", "\\u003c"),
    "one line": json.dumps(POD, separators=(",", ":")),
    "edited": EDITED,
    "markers": f"%YAML 1.1\n# by Ansible\n--- # etcd\n{yaml.safe_dump(POD)}---\nspec: {{containers: []}}\n",
    "repeated key": yaml.safe_dump(POD).replace("    env:", "    env: [{name: a}, {name: b}]\n    env:"),
}


@pytest.fixture
def run(tmp_path):
    """Run a command with the library and an etcd.yaml; return its output, or None if it fails."""

    def with_manifest(text, command):
        (tmp_path / "etcd.yaml").write_bytes(text.encode())
        script = node.inline_libraries(f"set -u\ninclude static-pod\nmanifests=.\n{command}")
        done = subprocess.run(["sh", "-c", script], cwd=tmp_path, capture_output=True, check=False, timeout=60)
        assert done.stderr == b""
        return None if done.returncode else done.stdout.decode()

    return with_manifest


@pytest.mark.repeated
@pytest.mark.parametrize("text", STYLES.values(), ids=STYLES)
def test_every_style_reads_the_same(run, text):
    assert next(yaml.load_all(text, yaml.CSafeLoader)) == POD
    assert run(text, "static_pod etcd.yaml etcd").splitlines() == PARTS


@pytest.mark.repeated
@pytest.mark.parametrize("text", STYLES.values(), ids=STYLES)
def test_a_new_tag_changes_nothing_else(run, text):
    written = run(text, "set_manifest_tag etcd 3.6.11-0 etcd.yaml && cat etcd.yaml")
    assert written.rstrip("\n") == text.replace("etcd:3.6.5-0", "etcd:3.6.11-0").rstrip("\n")


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("image", "tag"),
    [("r:5000/etcd:3.6.5-0@sha256:abc", "3.6.5-0\n"), ("r:5000/etcd@sha256:abc", ""), ("r:5000/etcd", "")],
)
def test_a_digest_or_a_port_is_no_tag(run, image, tag):
    text = STYLES["kubeadm"].replace(ETCD, image)
    assert run(text, "manifest_tag etcd") == tag
    assert run(text, "set_manifest_tag etcd 3.6.11-0 etcd.yaml && manifest_image etcd") == "r:5000/etcd:3.6.11-0\n"


def test_flags_are_read_as_the_component_reads_them(run):
    text = STYLES["kubeadm"].replace("- --name=cp1", "- --name=first\n    - --name=last")
    asked = "for flag in name listen-metrics-urls listen; do manifest_flag etcd $flag; done"
    assert run(text, asked) == "last\nhttp://[::1]:2381\n"


def test_all_images_are_listed_without_a_container(run):
    assert run(EDITED, "static_pod etcd.yaml ''") == f"image shipper:1.2\nimage {ETCD}\n"


def test_an_argument_of_several_lines_is_reported(run):
    assert "word -c\nunreadable a value of several lines\n" in run(EDITED, "static_pod etcd.yaml shipper")


@pytest.mark.parametrize("text", ["spec: {a: [b}", 'a: b\nspec: "open', "a:\n    b: c\n  d: e", "a: *b", "{"])
def test_a_syntax_error_is_reported(run, text):
    assert run(text, "! static_pod etcd.yaml etcd").startswith("unreadable line ")


def test_a_manifest_without_the_container_is_not_written(run):
    assert run(EDITED, "! set_manifest_tag other 1 etcd.yaml && cat etcd.yaml") == EDITED


def test_a_missing_manifest_has_no_values(run):
    assert run("", "manifest_image kube-apiserver; manifest_flag kube-apiserver v; manifest_tag etcd") == ""
