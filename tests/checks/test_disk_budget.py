"""The check disk-room: one figure for everything that an upgrade will still write to a file system."""

import re
from dataclasses import replace

import pytest

from kubectl_upgrade.checks.nodes.disk_budget import disk_room
from kubectl_upgrade.model.host.download_index import DownloadIndex, VerifiedDownloads
from kubectl_upgrade.model.host.packages import ImageSeen
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.check_context import context_of_options
from kubectl_upgrade.rules import needed_images
from tests.support import golden
from tests.support.checks import TARGET, findings_of, free_space, with_etcd, with_host, with_system
from tests.support.drains import options
from tests.support.sample_facts import sample_facts

IMAGES = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "etcd", "coredns")
SIZES = {"packages": 200, "installation": 120, "etcd-data": 300, "reserve": 256, **dict.fromkeys(IMAGES, 100)}
THRESHOLD = 6144
# packages, installation, kube-proxy, and the old and the new CoreDNS
WORKER = 200 + 120 + 300
# packages, installation, seven images, a backup, and kubeadm's copy
CONTROL_PLANE = 200 + 120 + 700 + 164 + 300


def one_disk(node, above, unused=0, collection=0, **system):
    disk = {"mount": "/", "mib": THRESHOLD + above, "threshold_mib": THRESHOLD, "collection_mib": collection}
    spaces = tuple(replace(space, unused_images_mib=unused, **disk) for space in free_space())
    facts = with_etcd(sample_facts(), "cp1", db_size=100 << 20)
    return with_system(facts, node, free_space=spaces, **({"write_mib": SIZES} | system))


def levels(facts, **context):
    return [finding.level.value for finding in findings_of(facts, "disk-room", **context)]


def to_free(finding):
    return int(re.search(r"\d+", finding.fix)[0])


@pytest.mark.parametrize(
    ("above", "unused", "context", "expected"),
    [
        (WORKER + 200, 0, {}, []),
        (WORKER, 0, {}, ["warn"]),
        (WORKER - 1, 0, {}, ["blocker"]),
        (WORKER - 1, 0, {"planning": False}, ["blocker"]),
        (WORKER - 210, 210, {}, ["warn"]),
        (WORKER - 210, 209, {}, ["blocker"]),
        (150, None, {}, ["warn"]),
        (150, 0, {"rollback": True}, ["warn"]),
        (150, 0, {"same_version": True}, []),
        (150, 0, {"planning": False, "short_run_id": "1a2b3c4d"}, ["warn"]),
        (-6000, 9000, {"rollback": True}, ["blocker"]),
    ],
)
def test_free_space_ends_at_the_eviction_threshold(above, unused, context, expected):
    assert levels(one_disk("w1", above, unused), **context) == expected


@pytest.mark.parametrize("uploads", [False, True])
@pytest.mark.parametrize("node", ["cp1", "w1"])
def test_plan_and_apply_ask_for_the_same_space_and_freeing_it_is_enough(node, uploads):
    facts = one_disk(node, 100, collection=THRESHOLD + 400)
    (finding,) = findings_of(facts, "disk-room", uploads=uploads)
    golden.check(f"{finding.message}\n{finding.fix}", "packages 200")
    assert list(findings_of(facts, "disk-room", uploads=uploads, planning=False)) == [finding]
    assert levels(one_disk(node, 100 + to_free(finding), collection=THRESHOLD + 400), uploads=uploads) == []


def test_space_that_only_the_trial_needs_is_a_warning():
    assert levels(one_disk("cp1", CONTROL_PLANE - 1)) == ["blocker"]
    assert levels(one_disk("cp1", CONTROL_PLANE)) == ["warn"]
    assert levels(one_disk("cp1", CONTROL_PLANE + SIZES["reserve"])) == ["warn"]


def test_what_prepare_has_downloaded_is_not_counted_again():
    config = sample_facts().kubeadm_config
    images = (*needed_images(config, config.kubernetes_version), *needed_images(config, TARGET))
    names = tuple(image.rpartition("/")[2] for image in images)
    prepared = {"images": names, "write_mib": SIZES | {"packages": 0}}
    assert levels(one_disk("w1", 120, **prepared), planning=False) == ["warn"]
    assert levels(one_disk("w1", 119, **prepared), planning=False) == ["blocker"]


@pytest.mark.parametrize(
    ("target", "context", "later_images"),
    [("v1.35.99", {}, 0), ("v1.36.3", {"uploads": True, "intermediate_versions": (Version.parse("v1.35.99"),)}, 250)],
)
def test_prepared_images_with_unknown_tags_are_not_counted_again(target, context, later_images):
    config = sample_facts().kubeadm_config
    running = [image.rpartition("/")[2] for image in needed_images(config, config.kubernetes_version)]
    prepared = {"images": (*running, "kube-proxy:v1.35.99"), "write_mib": SIZES | {"packages": 0}}
    for missing, expected in ((0, "warn"), (1, "blocker")):
        facts = one_disk("w1", SIZES["installation"] + later_images - missing, **prepared)
        assert [finding.level.value for finding in findings_of(facts, "disk-room", target, **context)] == [expected]


def test_the_planner_tells_the_check_about_a_downloads_directory():
    facts = one_disk("w1", 100, unused=3000)
    offline = replace(facts, downloads=VerifiedDownloads(digest="", index=DownloadIndex()))
    for given, expected in ((facts, "warn"), (offline, "blocker")):
        (finding,) = disk_room.judge(given, context_of_options(options(), given, TARGET))
        assert finding.level.value == expected


def test_with_uploads_no_image_may_be_collected():
    facts = one_disk("w1", 1500, unused=9000, collection=THRESHOLD + 1000)
    assert (levels(facts), levels(facts, uploads=True)) == ([], ["blocker"])
    assert levels(facts, uploads=True, rollback=True) == ["warn"]
    assert levels(one_disk("w1", 100, unused=9000, collection=0), uploads=True) == ["blocker"]


@pytest.mark.parametrize(
    ("node", "folder", "least"),
    [("w1", "keep", 200), ("w1", "usr", 120), ("w1", "images", 300), ("cp1", "kubeadm", 300), ("cp1", "backups", 65)],
)
def test_each_file_system_has_its_own_budget(node, folder, least):
    for mib, expected in ((least, "warn"), (least - 1, "blocker")):
        facts = with_system(sample_facts(), node, free_space=free_space(**{folder: mib}), write_mib=SIZES)
        assert levels(facts) == [expected]


def test_binaries_need_space_in_their_own_directory():
    spaces = tuple(replace(space, folder=space.folder.replace("/usr/", "/opt/")) for space in free_space(usr=119))
    facts = with_system(sample_facts(), "w1", free_space=spaces, programs=("/opt/bin",), write_mib=SIZES)
    assert levels(facts) == ["blocker"]


def test_a_worker_needs_no_space_for_etcd():
    assert levels(with_system(sample_facts(), "w1", free_space=free_space(kubeadm=0, backups=0), write_mib=SIZES)) == []


@pytest.mark.parametrize(
    ("cleans_up", "state", "runtime", "images", "copies"),
    [
        (True, "offered", "containerd://2.1.5", 1300, 300),
        (True, "guarded", "containerd://2.1.5", 1900, 300),
        (True, "offered", "cri-o://1.34.1", 1900, 300),
        (False, "offered", "containerd://2.1.5", 1900, 900),
    ],
)
def test_later_hops_reuse_the_space_that_a_cleanup_frees(cleans_up, state, runtime, images, copies):
    facts = with_host(one_disk("cp1", 0), "cp1", images={"registry.k8s.io/kube-proxy:v1.37.3": ImageSeen(state)})
    facts = replace(facts, nodes=tuple(replace(node, runtime=runtime) for node in facts.nodes))
    stops = (TARGET, Version.parse("v1.36.3"))
    (finding,) = findings_of(facts, "disk-room", "v1.37.3", cleans_up=cleans_up, intermediate_versions=stops)
    assert f"images {images}, backups 492, kubeadm's copies {copies}" in finding.message
