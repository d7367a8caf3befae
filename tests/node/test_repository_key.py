"""An expiring key of the Kubernetes repository, with real apt and keys that gpg made. The node itself has no gpg."""

import pytest

from kubectl_upgrade.facts.hosts.openpgp import signing_keys
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.host.packages import Offers
from kubectl_upgrade.model.host.repository_key import SigningKey
from kubectl_upgrade.node import fact
from kubectl_upgrade.planner.choose_target import newest_patch
from tests.support.checks import TARGET, findings_of, with_host, with_system
from tests.support.node.machine import Machine, Result
from tests.support.node.offers import ask, versions, written
from tests.support.node.publisher import DAY, KEYRING, NOW, SOURCE, URL, Publisher, publisher
from tests.support.output import lines_with
from tests.support.sample_facts import sample_facts

__all__ = ["publisher"]


@pytest.fixture
def node(machine: Machine, publisher: Publisher) -> Machine:
    """A node that was set up by Kubernetes' guide, and whose copy of the key expired ten days ago."""
    machine.must("mkdir -p /signed /etc/apt/keyrings && cp -r /repo/core: /signed && rm -f /usr/bin/gpg /usr/bin/gpg2")
    machine.write(f"{SOURCE}.list", f"deb [signed-by={KEYRING}] {URL} /\n", 0o644)
    machine.file(KEYRING).write_bytes(publisher.copies["expired"])
    publisher.publish(machine, "extended")
    return machine


def refresh(node: Machine, line: str = "v1.35") -> Result:
    done = node.act("refresh-repository-key", line)
    assert done.code == 0, done.text
    return done


def apt_accepts(node: Machine) -> bool:
    return node.run("rm -rf /var/lib/apt/lists/*; apt-get -o APT::Update::Error-Mode=any update").code == 0


def offers(node: Machine) -> Offers:
    return ask(node, "v1.35")


def test_an_expired_key_that_can_be_refreshed_does_not_hide_the_versions(node: Machine, publisher: Publisher) -> None:
    assert not apt_accepts(node)
    before = written(node)
    found = offers(node)
    assert (versions(found), found.refused) == (["v1.35.4"], {})
    assert found.key is not None
    (fingerprint, _) = publisher.fingerprints("own")
    assert (found.key.keyring, found.key.line) == (KEYRING, "v1.35")
    assert found.key.current == SigningKey(fingerprint, NOW - 10 * DAY)
    assert found.key.refreshed == SigningKey(fingerprint, NOW + 700 * DAY)
    assert written(node) == before


def test_an_upgrade_works_after_the_refresh(node: Machine) -> None:
    refused = node.act("apt-fetch-packages", "1.35.4", "v1.35")
    assert refused.code == 1
    assert "the step refresh-repository-key" in refused.text
    node.must(f"chmod 664 {KEYRING}")
    assert f"Attention: refreshed the signing key in {KEYRING}" in refresh(node).text
    assert node.must(f"stat -c %a {KEYRING}; ls /etc/apt/keyrings | grep kubernetes") == "664\nkubernetes.gpg\n"
    assert apt_accepts(node)
    assert "has no update for the key" in refresh(node).text
    done = node.act("apt-install-kubeadm", "1.35.4", "v1.35")
    assert done.code == 0, done.text


@pytest.mark.before_release
@pytest.mark.parametrize("layout", ["armored", "embedded", "trusted.gpg.d", "link"])
def test_a_key_is_refreshed_wherever_apt_has_it(node: Machine, publisher: Publisher, layout: str) -> None:
    armored = publisher.armored("expired")
    stanza = f"Types: deb\nURIs: {URL}\nSuites: /\nSigned-By:"
    if layout == "armored":
        node.write("/etc/apt/keyrings/k8s.asc", armored, 0o644)
        node.write(f"{SOURCE}.sources", f"{stanza} /etc/apt/keyrings/k8s.asc\n", 0o644)
    elif layout == "embedded":
        block = "".join(f" {line or '.'}\n" for line in armored.splitlines())
        node.write(f"{SOURCE}.sources", f"{stanza}\n{block}Enabled: yes\n", 0o644)
    elif layout == "trusted.gpg.d":
        node.must(f"mv {KEYRING} /etc/apt/trusted.gpg.d/ && sed -i 's/\\[.*\\] //' {SOURCE}.list")
    else:
        node.must(f"mv {KEYRING} /usr/share/keyrings/k8s.gpg && ln -s /usr/share/keyrings/k8s.gpg {KEYRING}")
    node.must(f"[ ! -e {SOURCE}.sources ] || rm {SOURCE}.list")
    assert not apt_accepts(node)
    assert versions(offers(node)) == ["v1.35.4"]
    refresh(node)
    assert apt_accepts(node)
    assert "has no update for the key" in refresh(node).text
    assert node.file(KEYRING).is_symlink() == (layout == "link")


@pytest.mark.parametrize("copies", [("extended", "other"), ("other", "extended"), ("subkey",)], ids="+".join)
def test_a_key_that_comes_along_is_never_trusted(node: Machine, publisher: Publisher, copies: tuple[str, ...]) -> None:
    publisher.publish(node, *copies)
    refresh(node)
    assert apt_accepts(node)
    listed = publisher.gpg("--with-colons", "--show-keys", stdin=node.file(KEYRING).read_bytes()).decode()
    assert [line[:3] for line in listed.splitlines() if line[:3] in {"pub", "sub"}] == ["pub"]
    signer = publisher.fingerprints("other" if "other" in copies else "own")[-1]
    publisher.publish(node, *copies, signer=signer)
    assert "v1.35" in offers(node).refused
    refresh(node)
    assert not apt_accepts(node)


def test_another_fingerprint_changes_nothing(node: Machine, publisher: Publisher) -> None:
    (other,) = publisher.fingerprints("other")
    publisher.publish(node, "other", signer=other)
    found = offers(node)
    assert found.key is not None
    assert found.key.untrusted == (other,)
    assert other in found.why_not("v1.35")
    assert "has no update for the key" in refresh(node).text
    assert node.file(KEYRING).read_bytes() == publisher.copies["expired"]


def test_an_outdated_copy_does_not_shorten_the_validity(node: Machine, publisher: Publisher) -> None:
    node.file(KEYRING).write_bytes(publisher.copies["extended"])
    refresh(node, "v1.34")
    assert apt_accepts(node)
    assert [key.expires for key in signing_keys(node.file(KEYRING).read_bytes())] == [NOW + 700 * DAY]


@pytest.mark.parametrize("fault", ["revoked", "forged"])
def test_a_keyring_that_apt_refuses_is_not_installed(node: Machine, publisher: Publisher, fault: str) -> None:
    if fault == "revoked":
        node.file(KEYRING).write_bytes(publisher.copies["revoked"])
    else:
        extended = publisher.copies["extended"]
        node.file("/signed/core:/stable:/v1.35/deb/Release.key").write_bytes(extended[:-8] + bytes(8))
    before = node.file(KEYRING).read_bytes()
    done = node.act("refresh-repository-key", "v1.35")
    assert done.code == 1, done.text
    assert node.file(KEYRING).read_bytes() == before


@pytest.mark.before_release
@pytest.mark.parametrize("content", [None, b"<html>not found</html>\n", b"\x99\x01\x0d\x04truncated"])
def test_a_mirror_without_a_usable_key_file_still_works(
    node: Machine, publisher: Publisher, content: bytes | None
) -> None:
    node.file(KEYRING).write_bytes(publisher.copies["expiring"])
    for file in node.file("/signed").rglob("Release.key"):
        file.unlink() if content is None else file.write_bytes(content)
    found = offers(node)
    assert "v1.35.4" in versions(found)
    assert found.key is not None
    assert (found.key.current.expires, found.key.published) == (NOW + 3 * DAY, ())
    refresh(node)
    assert node.file(KEYRING).read_bytes() == publisher.copies["expiring"]


def test_a_source_without_a_key_is_left_alone(machine: Machine) -> None:
    assert offers(machine).key is None
    assert "nothing to refresh" in refresh(machine).text


def publish_key(node: Machine, line: str, text: str) -> None:
    node.write(f"/signed/core:/stable:/{line}/deb/Release.key", text, 0o644)


@pytest.mark.before_release
@pytest.mark.parametrize("copy", ["expired", "expiring"])
def test_a_target_past_its_end_of_life_uses_the_key_of_a_later_minor(
    node: Machine, publisher: Publisher, copy: str
) -> None:
    publisher.publish(node, copy)
    publish_key(node, "v1.36", publisher.armored("other"))
    publish_key(node, "v1.41", publisher.armored("other", "extended"))
    found = offers(node)
    assert newest_patch({"cp1": found}, "v1.35", "as requested") == TARGET
    facts = with_host(with_system(sample_facts(), "cp1", clock=NOW), "cp1", offers=found)
    (finding,) = findings_of(facts, "repository-key")
    assert (finding.level.value, "v1.41" in finding.message) == ("info", True)
    assert lines_with(refresh(node).text, KEYRING, "v1.41")
    assert signing_keys(node.file(KEYRING).read_bytes()) == signing_keys(publisher.copies["extended"])
    done = node.act("apt-install-kubeadm", "1.35.4", "v1.35")
    assert done.code == 0, done.text


def test_a_rollback_works_after_the_key_has_expired(node: Machine, publisher: Publisher) -> None:
    node.file(KEYRING).write_bytes(publisher.copies["expiring"])
    assert node.act("apt-install-kubeadm", "1.35.4", "v1.35").code == 0
    node.file(KEYRING).write_bytes(publisher.copies["expired"])
    node.must("rm -r /var/lib/apt/lists/*")
    assert ask(node, "v1.34").served == ("v1.34",)
    refresh(node, "v1.34")
    done = node.act("apt-install-kubeadm", "1.34.4", "v1.34", "back")
    assert done.code == 0, done.text


def test_a_key_that_no_minor_has_renewed_is_named_as_the_cause(node: Machine, publisher: Publisher) -> None:
    publisher.publish(node, "expired")
    with pytest.raises(PreflightError) as caught:
        newest_patch({"cp1": offers(node)}, "v1.35", "as requested")
    assert lines_with(caught.value.fix, "expired", "Release.key", "v1.35", KEYRING)


def test_other_minors_are_not_used_while_the_key_is_valid(node: Machine, publisher: Publisher) -> None:
    publish_key(node, "v1.36", publisher.armored("extended"))
    node.write("/fact", fact("offers"))
    trace = node.must("sh -x /fact v1.35")
    assert ("v1.35/deb/Release.key" in trace, "v1.36" in trace) == (True, False)


def test_the_keyrings_of_all_minors_in_the_sources_are_refreshed(node: Machine) -> None:
    second = "/etc/apt/keyrings/next.gpg"
    node.must(f"cp {KEYRING} {second}; echo 'deb [signed-by={second}] {URL.replace('34', '35')} /' >>{SOURCE}.list")
    found = offers(node)
    assert found.key is not None
    assert (found.key.keyring, found.served) == (second, ("v1.35",))
    refresh(node)
    assert apt_accepts(node)
