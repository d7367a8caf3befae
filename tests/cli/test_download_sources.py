"""What `download` reads besides the files that it copies: a release's image tags, and the repository's signing key."""

import hashlib
import re
import subprocess

import pytest

from kubectl_upgrade.downloader.files import Files
from kubectl_upgrade.downloader.image_tags import published_image_tags
from kubectl_upgrade.downloader.repositories import Repositories
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import images_with, known_minors
from release.minor.modules import KUBERNETES, fetch
from tests.support.downloads import CONSTANTS, EXCERPTS, constants_of, source_archive
from tests.support.lab_cache import cached_files
from tests.support.node.publisher import DAY, NOW, publisher
from tests.support.output import lines_with

__all__ = ["publisher"]  # a fixture
pytestmark = pytest.mark.root


def tags_from(directory, version, archive):
    """The files have the same paths as on dl.k8s.io."""
    release = directory / f"release/{version}"
    release.mkdir(parents=True)
    if archive:
        (release / "kubernetes-src.tar.gz").write_bytes(archive)
        (release / "kubernetes-src.tar.gz.sha512").write_text(hashlib.sha512(archive).hexdigest())
    url = f"file://{directory}/release/v{{version}}/bin/linux/{{arch}}"
    return published_image_tags(Version.parse(version), url, lambda _: None)


# build/lib/release.sh adds the prefix only to the archive of a modified checkout
@pytest.mark.parametrize("prefix", ["", "kubernetes/"])
def test_the_tags_in_the_real_source_are_those_of_the_real_kubeadm(tmp_path, prefix):
    version = "v1.37.3"
    constants = (fetch({KUBERNETES: version})[KUBERNETES] / CONSTANTS).read_text()
    tags = tags_from(tmp_path, version, source_archive(constants, prefix + CONSTANTS))
    kubeadm = cached_files(f"kubernetes-{version}-*/kubeadm")[0]
    listed = subprocess.check_output([kubeadm, "config", "images", "list", "--kubernetes-version", version], text=True)
    assert tags == dict(image.rpartition("/")[2].split(":") for image in listed.split() if "/kube-" not in image)


@pytest.mark.parametrize("minor", known_minors())
def test_the_tags_of_every_minor_are_read(tmp_path, minor):
    (excerpt,) = EXCERPTS.glob(f"v{minor}.*")
    known = images_with(Version.parse(excerpt.stem))
    tags = tags_from(tmp_path, excerpt.stem, source_archive(excerpt.read_text()))
    assert tags == {"etcd": known.etcd, "coredns": known.coredns, "pause": known.pause}


@pytest.mark.parametrize(("version", "key"), [("v1.34.5", "34"), ("v1.35.12", "(0).Minor())")])
def test_the_etcd_of_the_own_minor_is_chosen(tmp_path, version, key):
    constants = re.sub(rf'(?<={re.escape(key)}): +".*"', ': "3.6.9-1"', constants_of(version))
    with_later_minor = constants.replace("\t}", '\t\t36: "3.9.1-0",\n\t}')
    assert tags_from(tmp_path, version, source_archive(with_later_minor))["etcd"] == "3.6.9-1"


@pytest.mark.parametrize(
    "archive",
    [
        None,
        b"<html>",
        source_archive(constants_of("v1.34.5"))[:60],
        source_archive(constants_of("v1.34.5"), "README.md"),
        source_archive(constants_of("v1.34.5").replace("PauseVersion", "SandboxVersion")),
        source_archive(constants_of("v1.34.5").replace("3.6.5-0", "../3.6.9")),
        source_archive(constants_of("v1.34.5").replace("34:", "currentMinor:")),
    ],
    ids=["missing", "no archive", "truncated", "no constants", "renamed", "no tag", "unknown key"],
)
def test_tags_are_never_guessed(tmp_path, archive):
    with pytest.raises(PreflightError, match=r"v1\.34\.13") as refused:
        tags_from(tmp_path, "v1.34.13", archive)
    assert "--kubeadm" in refused.value.fix


def check_keys(directory, publisher, keys, signer=0):
    """`keys`: minor → its Release.key. The plan goes from v1.34 to v1.35. Returns what is reported about keys."""
    index = b"Package: kubeadm\nVersion: 1-1\nArchitecture: amd64\nFilename: kubeadm.deb\nSHA256: %s\n"
    index %= hashlib.sha256(b"").hexdigest().encode()
    release = f"SHA256:\n {hashlib.sha256(index).hexdigest()} {len(index)} Packages\n".encode()
    user = f"--local-user={publisher.fingerprints('own')[signer]}!"
    signed = publisher.gpg(user, "--comment=Test repository", "--clearsign", stdin=release, at=NOW - DAY)
    for line, key in keys.items():
        (repository := directory / f"{line}/deb").mkdir(parents=True)
        for name, content in {"Packages": index, "InRelease": signed, "kubeadm.deb": b"", "Release.key": key}.items():
            (repository / name).write_bytes(content)
    reported = []
    repositories = Repositories(
        Files(directory / "downloads", reported.append), f"file://{directory}/v{{minor}}", "deb"
    )
    for line in ("v1.35", "v1.34"):
        repositories.fetch_package(line, "kubeadm", "latest", "amd64")
    repositories.fetch_newest_key()
    reported.clear()
    repositories.check_keys()
    return reported


@pytest.mark.parametrize(
    ("copies", "warned"),
    [
        (("expired", "extended"), []),
        (("expired", "expired", "extended"), []),
        (("expired", "expiring"), ["v1.34", "v1.35"]),
        (("other", "extended"), ["v1.34"]),
    ],
)
def test_a_usable_key_is_reported_with_the_latest_expiry_date(tmp_path, publisher, copies, warned):
    keys = {f"v1.{34 + number}": publisher.armored(copy).encode() for number, copy in enumerate(copies)}
    reported = check_keys(tmp_path, publisher, keys)
    assert lines_with(reported[-1], "/v1.35/", publisher.fingerprints("own")[0])
    assert [line for line in keys if lines_with("\n".join(reported), "warning", f"/{line}/")] == warned


def test_a_binary_key_whose_subkey_signs_is_accepted(tmp_path, publisher):
    keys = dict.fromkeys(("v1.34", "v1.35"), publisher.copies["other"] + publisher.copies["subkey"])
    assert not lines_with("\n".join(check_keys(tmp_path, publisher, keys, signer=1)), "warning")


@pytest.mark.parametrize(("copy", "word"), [("expired", "expired"), ("other", "publish"), (None, "publish")])
def test_a_key_that_apt_would_reject_stops_the_download(tmp_path, publisher, copy, word):
    key = publisher.armored(copy).encode() if copy else b"<html>"
    with pytest.raises(PreflightError, match=f"/v1.35/.*{word}"):
        check_keys(tmp_path, publisher, {"v1.34": key, "v1.35": key})


def test_a_malformed_armor_header_does_not_hang_the_download(tmp_path, publisher):
    key = b"-----BEGIN PGP PUBLIC KEY BLOCK-----\n" + b"_: " * 200 + b"_"
    with pytest.raises(PreflightError):
        check_keys(tmp_path, publisher, {"v1.34": key, "v1.35": key})
