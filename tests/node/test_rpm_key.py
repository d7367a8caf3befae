"""An expired or replaced key of the Kubernetes repository, with the real dnf and zypper."""

import re

import pytest

from kubectl_upgrade.facts.hosts.openpgp import signing_keys
from kubectl_upgrade.model.host.repository_key import SigningKey
from tests.node.rpm_roots import DNF, REPO_FILES
from tests.support.node.machine import KEEP
from tests.support.node.offers import ask, versions
from tests.support.node.publisher import DAY, NOW, Publisher, publisher
from tests.support.node.rpm import NEW, OLD, Node, node, rpm_overlays

__all__ = ["node", "publisher", "rpm_overlays"]  # fixtures

SIGN = """
set -e
export HOME=/root GNUPGHOME=/root/publisher
mkdir -p -m 700 $GNUPGHOME && gpg --batch --quiet --import /secret
mkdir -p /signed/core:/stable: && cp -r /repo/core:/stable:/v1.3[45] /signed/core:/stable:
for directory in /signed/core:/stable:/*/rpm; do
    rpmsign --delsign $directory/*/*.rpm && rpmsign -D "_gpg_name $signer" --addsign $directory/*/*.rpm
    createrepo_c --quiet $directory
    gpg --batch --yes --local-user $signer --detach-sign --armor $directory/repodata/repomd.xml
    cp /expired.asc $directory/repodata/repomd.xml.key
done
gpgconf --kill all
rm -rf /var/lib/dnf/plugins/local/* # dnf 5's plugin has kept packages with their earlier signature
rpm -e --allmatches gpg-pubkey || rpmkeys --delete $(rpmkeys --list | cut -d ' ' -f 1)
rpmkeys --import /expired.asc
"""


def publish_key(node: Node, line: str, text: str) -> None:
    node.write(f"/signed/core:/stable:/{line}/rpm/repodata/repomd.xml.key", text, 0o644)


def imported(node: Node, publisher: Publisher) -> tuple[SigningKey, ...]:
    texts = [node.must(f"rpm -q --qf '%{{DESCRIPTION}}' {key}") for key in node.must("rpm -q gpg-pubkey").split()]
    return signing_keys(b"".join(publisher.gpg("--dearmor", stdin=text.encode()) for text in texts))


def renewed(publisher: Publisher) -> tuple[SigningKey]:
    return (SigningKey(publisher.fingerprints("own")[0], NOW + 700 * DAY),)


def succeed(node: Node, action: str, *arguments: str) -> None:
    done = node.act(f"{node.family}-{action}", *arguments)
    assert done.code == 0, done.text


def sign_with(name: str, node: Node, publisher: Publisher) -> None:
    signer = publisher.fingerprints(name)[0]
    node.file("/secret").write_bytes(publisher.gpg("--export-secret-keys", signer))
    node.must(f"signer={signer}!; {SIGN} sed -i s,///repo/,///signed/, {REPO_FILES[node.family]}")


@pytest.fixture(autouse=True)
def _expired_key(node: Node, publisher: Publisher) -> None:
    """The node and the repositories of v1.34 and v1.35 have the expired copy."""
    node.write("/expired.asc", publisher.armored("expired"))
    sign_with("own", node, publisher)


def test_a_new_fingerprint_is_refused_until_the_operator_imports_it(node: Node, publisher: Publisher) -> None:
    sign_with("other", node, publisher)
    publish_key(node, "v1.35", publisher.armored("other"))
    before = imported(node, publisher)
    refused = node.fetch()
    assert (refused.code, imported(node, publisher)) == (1, before), refused.text
    (command,) = re.findall("`(rpm --import .*)`", refused.text)
    node.must(command)
    succeed(node, "install-kubeadm", "1.35.4", "v1.35")


@pytest.mark.before_release
def test_a_key_that_the_target_adds_is_ignored(node: Node, publisher: Publisher) -> None:
    publish_key(node, "v1.35", publisher.armored("other", "extended"))
    succeed(node, "install-kubeadm", "1.35.4", "v1.35")
    assert imported(node, publisher) == renewed(publisher)


def test_an_upgrade_and_its_rollback_use_the_key_of_a_later_minor(node: Node, publisher: Publisher) -> None:
    source = node.source
    publish_key(node, "v1.36", publisher.armored("other"))
    publish_key(node, "v1.38", publisher.armored("other", "extended"))
    assert "v1.35.4" in versions(ask(node, "v1.35"))
    succeed(node, "fetch-packages", "1.35.4", "v1.35")
    assert node.file(f"{KEEP}/kubelet-before").read_text() == f"{OLD}\n"
    succeed(node, "install-kubeadm", "1.35.4", "v1.35")
    assert imported(node, publisher) == renewed(publisher)
    search = {"dnf": f"{DNF} repoquery kubelet", "zypper": "zypper -n search -s --match-exact kubelet"}
    assert NEW in node.must(search[node.family])
    node.must(f"rm -r {KEEP}")
    succeed(node, "install-kubeadm", "1.34.4", "v1.34", "back")
    assert (node.revisions("kubeadm"), node.source) == ([OLD], source)
    assert imported(node, publisher) == renewed(publisher)


@pytest.mark.before_release
def test_the_targets_own_copy_is_imported_and_an_outdated_one_is_not(node: Node, publisher: Publisher) -> None:
    publish_key(node, "v1.35", publisher.armored("extended"))
    succeed(node, "fetch-packages", "1.35.4", "v1.35")
    assert imported(node, publisher) == renewed(publisher)
    node.must(f"rm -r {KEEP}")
    publish_key(node, "v1.35", publisher.armored("expiring"))
    succeed(node, "fetch-packages", "1.35.4", "v1.35")
    assert imported(node, publisher) == renewed(publisher)


@pytest.mark.before_release
@pytest.mark.parametrize("node", ["dnf"], indirect=True)
def test_a_key_in_a_local_file_is_renewed_once_a_minor_publishes_it(node: Node, publisher: Publisher) -> None:
    node.must(f"sed -i 's,^gpgkey=.*,gpgkey=file:///expired.asc,' {REPO_FILES['dnf']}")
    refused = node.fetch()
    assert refused.code == 1, refused.text
    assert "repomd.xml.key" in refused.text.splitlines()[-1]
    publish_key(node, "v1.35", publisher.armored("extended"))
    succeed(node, "fetch-packages", "1.35.4", "v1.35")
