"""Copies, joins and backups neither damage real etcd members, nor spread or print their damaged data."""

import re
from contextlib import ExitStack

import pytest

from tests.node.real_etcd import PKI, built
from tests.repair.real_members import DATABASE, MEMBER, real_members
from tests.support.node.machine import KEEP

KEY, GOOD, BAD = "/registry/secrets/default/database", "the-good-password", "the-EVIL-password"


@pytest.fixture
def members(overlays, request):
    with ExitStack() as stack:
        yield lambda count, line: stack.enter_context(real_members(overlays, f"g{id(request)}", count, built(line)))


def overwrite(machine, offset, replacement):
    """Damage every copy of the value in the database of a running member."""
    with machine.file(DATABASE).open("r+b") as file:
        for found in re.finditer(GOOD.encode(), file.read()):
            file.seek(found.start() + offset)
            file.write(replacement)


def remove(site, name):
    site.etcdctl("cp1", f"member remove {site.header(name)['member_id']:x}")
    assert site.machines[name].act("stop-control-plane", "always").code == 0


@pytest.mark.parametrize("line", ["3.5", pytest.param("3.7", marks=pytest.mark.before_release)])
def test_the_data_of_a_damaged_leader_is_not_promoted(members, line):
    site = members(3, line)
    site.etcdctl("cp1", f"put {KEY} {GOOD}")
    remove(site, "cp3")
    # After a restart, the leader's log begins at its last snapshot, so it sends its database to a new member.
    for _ in range(2):
        site.stop("cp1")
        site.configure("cp1", "--snapshot-count=1")
        site.start("cp1")
        for _ in range(3):
            site.etcdctl("cp1", "put /later value")
    site.etcdctl("cp1", f"--endpoints {site.url('cp2', 2379)} move-leader {site.header('cp1')['member_id']:x}")
    overwrite(site.machines["cp1"], 0, BAD.encode())
    done = site.machines["cp3"].act("join-etcd", "192.0.2.11", "2379")
    assert (done.code, site.url("cp2", 2380) in done.text) == (1, True), done.text
    assert site.url("cp3", 2380) not in site.etcdctl("cp1", "member list")
    site.machines["cp3"].must(f"grep -q {GOOD} {DATABASE}")


def test_a_learner_has_the_quota_from_its_environment(members):
    site = members(2, "3.5")
    node = site.machines["cp2"]
    remove(site, "cp2")
    env = f'env: [{{name: ETCD_QUOTA_BACKEND_BYTES, value: "{8 << 30}"}}, {{name: ETCD_LOG_OUTPUTS, value: stdout}}]'
    node.must(f"sed -i '/volumeMounts/i\\    {env}' /etc/kubernetes/manifests/etcd.yaml")
    done = node.act("join-etcd", "192.0.2.11", "2379")
    assert done.code == 0, done.text
    assert f'"quota-size-bytes":{8 << 30}' in node.must(f"grep quota {KEEP}/learner.log")


def test_a_copy_does_not_write_through_links(members):
    site = members(2, "3.5")
    site.stop("cp1 cp2")
    node = site.machines["cp1"]
    node.must(f"mkdir /fast && mv {MEMBER}/* /fast && ln -s /fast/* {MEMBER}")
    before = node.must("cksum /fast/*/*")
    assert re.fullmatch(r"etcd-revision \d+\n", node.act("copy-etcd-data", "member").text)
    assert node.must("cksum /fast/*/* && rm -r /fast") == before


@pytest.mark.parametrize("binary", ["etcd", "etcdutl"])
def test_a_killed_process_is_no_reason_to_use_older_data(members, binary):
    site = members(1, "3.5")
    site.stop("cp1")
    node, tools = site.machines["cp1"], f"{KEEP}/etcd-tools"
    node.must(f"rm {tools} && mkdir {tools} && ln -s /usr/local/bin/etcd* {tools} && rm {tools}/{binary}")
    node.write(f"{tools}/{binary}", "#!/bin/sh\nkill -KILL $$\n")
    done = node.act("copy-etcd-data", "member")
    assert (done.code, "signal 9" in done.text) == (1, True), done.text


@pytest.mark.parametrize("line", ["3.5", "3.7"])
def test_a_corrupt_or_empty_member_replaces_no_backup(members, line):
    site = members(1, line)
    node = site.machines["cp1"]

    def refused(cause):
        done = node.act("backup-etcd", "v1.36.3", "0000000b", "1")
        assert (done.code, cause in done.text) == (1, True), done.text
        assert node.must("ls /var/backups/upgrade-cp") == "0000000a-v1.36.3\n"

    assert node.act("backup-etcd", "v1.36.3", "0000000a", "1").code == 0
    curl = f"curl --fail --noproxy '*' --cacert {PKI}/ca.crt --cert {PKI}/server.crt --key {PKI}/server.key"
    node.must(f"""{curl} {site.url("cp1", 2379)}/v3/maintenance/alarm -d '{{"action":1,"alarm":2}}'""")
    refused("CORRUPT")
    site.stop("cp1")
    node.must(f"rm -r {MEMBER}")
    site.start("cp1")
    site.etcdctl("cp1", "put /registry/namespaces/default from-its-api-server")
    refused("has lost")


def test_a_repair_takes_its_backup_despite_an_alarm_and_keeps_it(members):
    site = members(1, "3.7")
    node = site.machines["cp1"]
    curl = f"curl --fail --noproxy '*' --cacert {PKI}/ca.crt --cert {PKI}/server.crt --key {PKI}/server.key"
    node.must(f"""{curl} {site.url("cp1", 2379)}/v3/maintenance/alarm -d '{{"action":1,"alarm":2}}'""")
    done = node.act("backup-etcd", "v1.36.3", "0000000a")
    assert done.code == 0, done.text
    site.etcdctl("cp1", "alarm disarm")
    assert node.act("backup-etcd", "v1.36.3", "0000000b", "1").code == 0
    assert node.must("ls /var/backups/upgrade-cp").split() == ["0000000a-v1.36.3", "0000000b-v1.36.3"]


@pytest.mark.parametrize("line", ["3.6", "3.7"])
def test_a_damaged_secret_is_not_printed(members, line):
    site = members(1, line)
    node = site.machines["cp1"]
    site.etcdctl("cp1", f"put {KEY} {GOOD}")
    site.etcdctl("cp1", "snapshot save /own.db")  # commits the write
    overwrite(node, -1, b"\x7f")
    site.etcdctl("cp1", "snapshot save /own.db")
    assert GOOD in node.run("etcdutl snapshot status /own.db").text
    fingerprint = site.fact(site.cluster.nodes["cp1"], 0, "repair-snapshot", "file=/own.db").split()[-1]
    for words in (("backup-etcd", "v1.36.3"), ("copy-etcd-data", "file=/own.db", fingerprint)):
        text = node.act(*words).text
        assert ("cannot unmarshal" in text, GOOD in text) == (True, False), text
