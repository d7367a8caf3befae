"""The trial of containerd 2, with real binaries beside Debian's running 1.6."""

import re

from kubectl_upgrade.world.nodes.bundle import probe
from tests.lab.containerd_releases import NEW
from tests.support import golden
from tests.support.node.containerd import CRI, PAUSE, fetch_tarball, start
from tests.support.node.machine import KEEP, action_line

PASSWORD = "s3cr3t-of-the-node"  # noqa: S105 - made up
AUTH = f'[{CRI}.registry.configs."corp.example".auth]\nusername = "u"\npassword = "{PASSWORD}\\"\\\\"\n'
MIRRORS = f'[{CRI}.registry.mirrors."corp.example"]\nendpoint = ["http://127.0.0.1:1"]\n'
TLS = f'[{CRI}.registry.configs."corp.example".tls]\nca_file = "/etc/ca.pem"\ninsecure_skip_verify = true\n'
RUNC = f'[{CRI}.containerd.runtimes.runc]\nruntime_type = "io.containerd.runc.v2"\n'
STATE = "find /var/lib/containerd /run/containerd /etc/containerd ! -type d -printf '%p %i %s\\n'; pgrep -x containerd"


def trial(bare):
    fetch_tarball(bare)
    before = bare.must(STATE)
    done = bare.act("try-containerd", NEW)
    assert bare.must(STATE) == before
    assert PASSWORD not in done.text
    return done


def test_mirrors_credentials_and_handlers_carry_over(bare):
    nvidia = RUNC.replace(".runc]", ".nvidia]") + f'[{CRI}.containerd.runtimes.nvidia.options]\nBinaryName = "/nv"\n'
    start(bare, f"disable_cgroup = true\n{MIRRORS}{AUTH}{RUNC}{nvidia}")
    done = trial(bare)
    assert done.code == 0, done.text
    golden.check(done.text, "serves CRI", "disable_cgroup")


def test_the_output_of_config_default_passes(bare):
    start(bare)
    bare.must("containerd config dump >/dump && mv /dump /etc/containerd/config.toml")
    done = trial(bare)
    assert done.code == 0, done.text


def test_settings_that_an_import_hides_only_from_containerd_1_are_noticed(bare):
    bare.write("/etc/containerd/conf.d/old.toml", f'version = 2\n[{CRI}]\nsandbox_image = "{PAUSE}"\n')
    start(bare, f'{AUTH}[{CRI}.cni]\nconf_dir = "/elsewhere"', 'imports = ["/etc/containerd/conf.d/*.toml"]')
    done = trial(bare)
    assert done.code == 1, done.text
    golden.check(done.text, "/elsewhere", "auth.password")


def test_no_second_daemon_starts_beside_a_proxy_snapshotter(bare):
    start(bare, top='[proxy_plugins.stargz]\ntype = "snapshot"\naddress = "/run/stargz/socket"')
    done = trial(bare)
    assert done.code == 0, done.text
    assert re.search("^Not tried: .*proxy", done.text, re.MULTILINE)


def test_a_tarball_needs_the_pinned_checksum_even_if_it_was_downloaded_before(bare):
    start(bare)
    fetch_tarball(bare)
    assert bare.act("fetch-containerd", NEW, f"sha256:{'0' * 64}").code == 1
    assert bare.act("install-containerd", NEW).code == 1
    assert not bare.file("/kubelet.calls").exists()


def test_a_run_uses_the_download_of_prepare(bare):
    start(bare)
    fetch_tarball(bare)
    again = action_line("fetch-containerd", NEW, bare.fact("containerd", NEW).checksum).replace(KEEP, f"{KEEP}4")
    done = bare.run(f"mv {KEEP} {KEEP}4 && rm /etc/upgrade-cp/containerd && {again}")
    assert done.code == 0, done.text


def test_the_setting_names_the_mirror_unless_the_node_does(bare):
    start(bare)
    bare.write("/probe", probe([f"containerd {NEW}"], containerd_url="file:///setting/{version}").decode())
    ask = "sh /probe | cut -d ' ' -f 3 | base64 -d"
    assert f"/setting/{NEW}.sha256sum" in bare.must(ask)
    bare.write("/etc/upgrade-cp/containerd", "file:///own/{version}", 0o644)
    assert f"/own/{NEW}.sha256sum" in bare.must(ask)


def test_the_fact_reports_removed_settings_without_passwords(bare):
    start(bare, TLS + AUTH)
    found = bare.fact("containerd")
    assert ["corp.example" in setting.problem for setting in found.removed] == [True, True]
    assert PASSWORD not in repr(found)
