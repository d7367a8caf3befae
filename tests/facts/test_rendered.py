"""Differences between installed and rendered manifests, and which values are never printed."""

import json
from base64 import b64encode
from typing import Any

import pytest

from kubectl_upgrade.checks.base import diff_of
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.facts.hosts.rendered import displayed_values
from kubectl_upgrade.model.host.configuration import Difference, Rendered
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world import FactOutput
from tests.support import golden

NAMES = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
FLAGS = ("--bind-address=127.0.0.1", "--v=2")


def manifest(component: str, **changes: Any) -> str:
    version = "3.5.21-0" if component == "etcd" else "v1.33.9"
    image = f"registry.k8s.io/{component}:{version}"
    container = {"name": component, "image": image, "command": [component, *FLAGS], **changes}
    pod = {"kind": "Pod", "metadata": {"name": component}, "spec": {"containers": [container]}}
    return b64encode(json.dumps(pod).encode()).decode()


def output(component: str, **changes: Any) -> FactOutput:
    """The output of a control plane on which one manifest differs."""
    lines = ["kubeadm v1.33.9", "cluster v1.33.9"]
    for name in NAMES:
        here = manifest(name, **changes) if name == component else manifest(name)
        lines += [f"manifest {name} {here}", f"rendered {name} {manifest(name)}"]
    return FactOutput(0, "".join(f"{line}\n" for line in lines))


def found(component: str = "kube-apiserver", **changes: Any) -> tuple[Difference, ...]:
    fact = FACTS["rendered"].parse(output(component, **changes))
    assert isinstance(fact, Rendered), fact
    assert "hunter2" not in repr(fact)
    return fact.differences[component]


def test_a_probe_is_named_without_its_content() -> None:
    """A probe's headers contain credentials where anonymous requests are off, and its command may contain them too."""
    headers = [{"name": "Authorization", "value": "Basic hunter2"}]
    for probe in ({"httpGet": {"httpHeaders": headers}}, {"exec": {"command": ["curl", "-u", "me:hunter2"]}}):
        assert found(livenessProbe=probe) == (Difference(what="livenessProbe", now="", later=None),)


@pytest.mark.parametrize("value", ["Bearer hunter2", "a=b,token=hunter2", "authorization hunter2", "Basic hunter2"])
def test_values_that_look_like_secrets_are_not_printed(value: str) -> None:
    command = ["kube-apiserver", *FLAGS, f"--audit={value}"]
    assert found(command=command) == (Difference(what="--audit", now="", later=None),)


@pytest.mark.parametrize(
    "command",
    [
        ["sh", "-ec", "exec kube-apiserver --client=hunter2"],
        ["sh", "-ec", "-x hunter2"],
        ["sh", "-c", "exec kube-apiserver", "hunter2", "hunter2"],
        ["env", "WORD=hunter2", "kube-apiserver", "--other=hunter2"],
        ["kube-apiserver", *FLAGS, "-c", "hunter2", "--other=hunter2"],
        ["kube-apiserver", *FLAGS, "--other=x", "word", "hunter2"],
    ],
)
def test_arguments_of_other_programs_are_not_printed(command: list[str]) -> None:
    assert not {one.now for one in found(command=command)} - {"", None}


def test_flags_of_the_component_are_printed_in_any_notation() -> None:
    command = ["kube-apiserver", "--bind-address", "::1", "-v", "2", "--audit-log-path=/var/log/audit"]
    assert found(command=command) == (
        Difference(what="--audit-log-path", now="/var/log/audit", later=None),
        Difference(what="--bind-address", now="::1", later="127.0.0.1"),
    )


@pytest.mark.parametrize(
    ("image", "reported"),
    [
        ("registry.k8s.io/etcd:3.5.32-0", False),
        ("registry.k8s.io/etcd:3.5.21-1", False),
        ("registry.k8s.io/etcd:3.5.20-0", True),
        ("mirror.example.com:5000/etcd:3.5.32-0", True),
        ("registry.k8s.io/etcd:ours", True),
    ],
)
def test_a_newer_etcd_is_no_difference(image: str, *, reported: bool) -> None:
    """A user who is told that etcd would be downgraded might pin its version for good."""
    expected = Difference(what="image", now=image, later="registry.k8s.io/etcd:3.5.21-0")
    assert found("etcd", image=image) == ((expected,) if reported else ())


def test_a_missing_rendered_manifest_is_an_error() -> None:
    whole = output("etcd")
    without = "".join(line for line in whole.text.splitlines(keepends=True) if not line.startswith("rendered etcd"))
    fact = FACTS["rendered"].parse(FactOutput(0, without))
    assert isinstance(fact, Unknown)
    golden.check(fact.reason, "kube-apiserver")
    assert isinstance(FACTS["rendered"].parse(FactOutput(0, f"{without}skipped it was not asked\n")), Rendered)


def test_the_version_of_each_component_is_kubeadms() -> None:
    assert [one.what for one in found(image="registry.k8s.io/kube-apiserver:v1.33.10")] == ["image"]


def test_values_that_differ_only_in_a_hidden_part_still_differ() -> None:
    old, new = (f"https://example.org/keys?signature={secret}" for secret in ("hunter2", "hunter3"))
    now, later = displayed_values("--service-account-issuer", [old], [new, old], reveal=True)
    assert "hunter" not in f"{now} {later}"
    assert [value == now for value in str(later).split(" and ")] == [False, True]


def test_a_finding_shows_the_part_of_a_long_value_that_changes() -> None:
    ciphers = ",".join(["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"] * 40)
    values = [f"{ciphers},TLS_RSA_WITH_3DES_EDE_CBC_SHA,{ciphers}"], [f"{ciphers},{ciphers}"]
    now, later = displayed_values("--tls-cipher-suites", *values, reveal=True)
    removed, added = diff_of([Difference(what="--tls-cipher-suites", now=now, later=later)])
    assert ("3DES" in removed, "3DES" in added) == (True, False)
    assert len(removed) < 200
