"""YAML from users and clusters is measured before it is built."""

import pytest

from kubectl_upgrade.documents.guarded_yaml import all_documents, first_document, only_document
from kubectl_upgrade.facts.add_ons import proxy_gates
from kubectl_upgrade.facts.hosts.files import NodeFile
from kubectl_upgrade.facts.kubeadm.cluster_configuration import kubeadm_config
from kubectl_upgrade.facts.kubeadm.config_maps import settings_of
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import why_not_emulating
from kubectl_upgrade.facts.kubeadm.kubelet_config import fail_swap_on
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.text.parse_errors import ParseError

MERGES = "a0: &a0 {k: v}\n" + "".join(f"a{n + 1}: &a{n + 1} {{<<: [*a{n}, *a{n}]}}\n" for n in range(50))
REFUSED = {
    "deep nesting": ("- " * 200, "levels of nesting"),
    "aliases that multiply": (MERGES, "more than"),
    "a long value that is repeated": (f"a: &a {'x' * 2000}\nb: [{'*a, ' * 600}]", "more than 1 MiB"),
    "a recursive alias": ("a: &a [*a]", "recursive"),
    "an unknown alias": ("a: *hunter2", "line 1, column 4"),
    "an unknown tag": ("a: 1\npassword: !hunter2", "line 2, column 11"),
    "a wrong type": ("a: !!bool hunter2", "type"),
    "a wrong number": ("a: !!int hunter2", "type"),
    "a wrong date": ("a: !!timestamp hunter2", "type"),
    "a control character": ("a: hunter2\x01", "characters"),
    "a tab": ("a:\n\tb: hunter2", "indent with spaces"),
    "a no-break space": ("a:\N{NO-BREAK SPACE}hunter2\nb: 1", "no-break spaces"),
    "a Markdown fence": ("```yaml\na: hunter2\n```", "remove the lines"),
    "an unclosed quote": ("a: 'hunter2", "line 1"),
}


@pytest.mark.parametrize(("text", "cause"), REFUSED.values(), ids=REFUSED)
def test_every_reader_refuses_with_the_cause_and_quotes_nothing(text, cause):
    reasons = [
        proxy_gates(text).reason,
        settings_of("kube-proxy", {"data": {"config.conf": text}}).reason,
        why_not_emulating(text),
    ]
    for read in (NodeFile.documents, NodeFile.mapping):
        with pytest.raises(ParseError) as unreadable:
            read(NodeFile("/etc/patch.yaml", text.encode()))
        reasons.append(str(unreadable.value))
    for read in (kubeadm_config, fail_swap_on):
        with pytest.raises(PreflightError) as blocked:
            read({"data": {"ClusterConfiguration": text, "kubelet": text}})
        reasons.append(blocked.value.message)
    assert all(cause in reason or "has a YAML alias" in reason for reason in reasons), reasons
    assert "hunter2" not in "".join(reasons)


def test_too_many_values_are_refused():
    with pytest.raises(ParseError, match="more than 200000 values"):
        first_document(f"a: &a [{'1,' * 1000}]\nb: [{'*a,' * 200}]")


def test_config_maps_may_have_aliases_and_dates():
    text = "kubernetesVersion: v1.34.1\nclusterName: 2026-13-01\napiServer: &a {extraArgs: {v: =}}\nscheduler: {<<: *a}"
    config_map = {"data": {"ClusterConfiguration": text}}
    assert kubeadm_config(config_map).cluster_name == "2026-13-01"
    assert settings_of("kubeadm-config", config_map)["scheduler.extraArgs.v"] == '"="'


def test_later_documents_are_read_only_on_request():
    assert first_document("a: 1\n---\n[") == {"a": 1}
    assert list(all_documents("a: 1\n---\nb: 2")) == [{"a": 1}, {"b": 2}]
    assert only_document("# empty") is None
    with pytest.raises(ParseError, match="more than one"):
        only_document("a: 1\n---\nb: 2")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_file_with_a_byte_order_mark_and_crlf(encoding):
    assert first_document("\N{BYTE ORDER MARK}a: Köln\r\nb: 1\r\n".encode(encoding)) == {"a": "Köln", "b": 1}


@pytest.mark.parametrize("encoding", ["latin-1", "utf-16-le", "utf-32"])
def test_other_encodings_are_refused_with_the_fix(encoding):
    with pytest.raises(ParseError, match="save it as UTF-8"):
        first_document("a: Köln\n".encode(encoding))
