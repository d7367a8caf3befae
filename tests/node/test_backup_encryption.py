"""A backup contains the encryption configuration and the other files that manifests name, or says what it lacks."""

import pytest

from kubectl_upgrade.model.run.tagged_lines import Tag
from tests.node.manifests import manifest
from tests.support import golden
from tests.support.node.etcd_backup import etcd, node
from tests.support.node.machine import Machine

__all__ = ["etcd", "node"]  # fixtures

ARCHIVE = "/var/backups/upgrade-cp/0123-v1.35.4/kubernetes.tar"
FLAG = "/in/pod/enc.yaml"


def back_up(machine: Machine, mount: str, volume: str) -> list[str]:
    """Take a backup, and return its warnings about the encryption configuration."""
    machine.write(
        "/etc/kubernetes/manifests/kube-apiserver.yaml",
        manifest("kube-apiserver", f"--encryption-provider-config={FLAG}")
        + f"""    volumeMounts:
    - {{name: other, mountPath: /in/pod/enc}}
    - {{name: keys, mountPath: {mount}}}
    - {{name: other, mountPath: /in, subPath: wrong}}
  volumes:
  - {{name: other, hostPath: {{path: /other}}}}
  - {{name: keys, {volume}}}
""",
    )
    done = machine.act("backup-etcd", "v1.35.4")
    assert done.code == 0, done.text
    return [line for line in Tag.NOT_SAVED.texts(done.text.splitlines()) if FLAG in line]


@pytest.mark.parametrize(
    ("mount", "host", "file"),
    [
        ("/in/pod/", "/opt/my keys/", "opt/my keys/enc.yaml"),
        (FLAG, "/opt/keys.yaml", "opt/keys.yaml"),
        (f"{FLAG}, subPath: a/b.yaml", "/opt", "opt/a/b.yaml"),
        ("/in/pod", "/etc/kubernetes/enc", "etc/kubernetes/enc/enc.yaml"),
    ],
)
def test_the_file_is_saved_once_from_its_volume(etcd: Machine, mount: str, host: str, file: str) -> None:
    etcd.write(f"/{file}", "key\n")
    assert back_up(etcd, mount, f"hostPath: {{path: {host}}}") == []
    assert etcd.must(f"tar -xOf {ARCHIVE} '{file}'") == "key\n"


def test_a_link_is_restored_with_its_target(etcd: Machine) -> None:
    etcd.must("echo key >/opt/v2.yaml && ln -s v2.yaml /opt/enc.yaml")
    assert back_up(etcd, "/in/pod", "hostPath: {path: /opt}") == []
    assert etcd.must(f"rm /opt/v2.yaml /opt/enc.yaml && tar -xf {ARCHIVE} -C / opt && cat /opt/enc.yaml") == "key\n"


@pytest.mark.parametrize("volume", ["emptyDir: {}", "hostPath: {path: /gone}"], ids=["emptyDir", "deleted"])
def test_a_file_that_is_not_on_the_node_is_reported(etcd: Machine, volume: str) -> None:
    golden.check(back_up(etcd, "/in/pod", volume), FLAG)


def test_certificates_and_keys_are_saved_wherever_they_are(etcd: Machine) -> None:
    directory = "/etc/ssl/etcd/ssl"
    volume = (
        f"    volumeMounts: [{{name: a, mountPath: /in}}]\n  volumes: [{{name: a, hostPath: {{path: {directory}}}}}]\n"
    )
    flags = {
        "kube-apiserver": (
            "--etcd-cafile=/in/ca.pem --etcd-certfile=/in/node.pem --etcd-keyfile /in/node-key.pem "
            "--tls-sni-cert-key=/in/sni.crt,/in/sni.key:a.example,b.example --oidc-ca-file=/in/gone.pem "
            "--audit-log-path=/in/log --log-file=/in/log --token-auth-file= --runtime-config=api/all=true"
        ),
        "kube-controller-manager": "--cluster-signing-key-file=/in/signer.key --root-ca-file=/in/ca.pem",
    }
    for component, words in flags.items():
        etcd.write(f"/etc/kubernetes/manifests/{component}.yaml", manifest(component, *words.split()) + volume)
    named = ["ca.pem", "node-key.pem", "node.pem", "signer.key", "sni.crt", "sni.key"]
    etcd.must(f"mkdir -p -m 700 {directory} && cd {directory} && touch log {' '.join(named)}")
    done = etcd.act("backup-etcd", "v1.35.4")
    assert done.code == 0, done.text
    golden.check([line for line in Tag.NOT_SAVED.texts(done.text.splitlines()) if "(--" in line], "gone.pem")
    restored = etcd.must(f"rm -r {directory} && tar -xvf {ARCHIVE} -C / etc/ssl").split()
    assert sorted(path.rpartition("/")[2] for path in restored) == ["", *named]
    assert etcd.must(f"stat -c %a {directory}") == "700\n"
