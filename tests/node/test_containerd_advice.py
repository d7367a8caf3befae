"""Follow the advice about containerd, and verify the result with the real old and new binaries."""

import gzip
import re
from pathlib import PurePath

import pytest

from kubectl_upgrade.text.formatting import visible
from tests.lab.containerd_releases import NEW, OLD
from tests.support import golden
from tests.support.node.containerd import (
    CONFIG,
    CRI,
    PAUSE,
    binaries,
    fetch_tarball,
    restart,
    start,
)
from tests.support.node.oci import oci_archive
from tests.support.node.registries import CERTIFICATE, KEY, pull, registries

UBUNTU = "2.2.1"
PASSWORD = "s3cr3t-of-the-node"  # noqa: S105 - made up
AUTH = f'[{CRI}.registry.configs."corp.example".auth]\nusername = "u"\npassword = "{PASSWORD}"\n'
CA, SKIP = f'ca_file = "{CERTIFICATE}"', "insecure_skip_verify = true"
RUNC = f"{CRI}.containerd.runtimes.runc"
CERTS = "/etc/containerd/certs.d"
DROP_IN = "/etc/containerd/conf.d/99-nvidia.toml"
HUB, MIRRORED = "docker.io/library/app", "http://mirror.example/v2/library/app"


@pytest.fixture
def node(overlays, request):
    with overlays.boot(f"offline-{id(request)}", offline=True) as machine, registries(machine):
        yield machine


def mirror(name, *endpoints):
    return f'[{CRI}.registry.mirrors."{name}"]\nendpoint = {list(endpoints)}\n'


def tls(host, *lines):
    return "\n".join((f'[{CRI}.registry.configs."{host}".tls]', *lines, ""))


def edit(node, old, new):
    node.write(CONFIG, node.file(CONFIG).read_text().replace(old, new))


def start_with_pause(node, settings, top=""):
    """With a pause image that can be pulled from plain.example."""
    start(node, settings, top)
    edit(node, PAUSE, "plain.example/pause:1")


def start_with_hosts_files(node, path=CERTS, settings="", top=""):
    node.write(f"{CERTS}/docker.io/hosts.toml", '[host."http://mirror.example"]\n')
    node.write(f"{CERTS}/plain.example/hosts.toml", '[host."http://plain.example"]\n')
    start_with_pause(node, f'[{CRI}.registry]\nconfig_path = "{path}"\n{settings}', top)


def refusal(node, version, *names):
    done = node.act("try-containerd", version)
    assert done.code == 1, done.text
    assert PASSWORD not in done.text
    assert all(visible(line) == line for line in done.text.splitlines()), "the client would cut this line"
    golden.check(done.text, *names)
    return done.text


def assert_trial_passes(node, version):
    done = node.act("try-containerd", version)
    assert done.code == 0, done.text
    assert "serves CRI" in done.text
    return done.text


def move_to_hosts_files(node, settings, advice):
    for path, lines in re.findall(r"(/\S+/hosts\.toml): ((?:`[^`]+`(?:, )?)+)", advice):
        node.write(path, "\n".join(re.findall("`([^`]+)`", lines)))
    config_path = re.search(r'config_path = "[^"]+"', advice)[0]
    edit(node, settings, f"[{CRI}.registry]\n{config_path}\n")


def assert_pulls(node, sources, *versions):
    for version in versions:
        restart(node, version)
        assert {image: pull(node, image) for image in sources} == sources, version


@pytest.mark.before_release
def test_hosts_files_replace_tls_settings_and_mirrors(node):
    settings = (
        mirror("docker.io", "http://mirror.example:1", "https://mirror.example/v2/hub")
        + mirror("plain.example", "http://plain.example")
        + mirror("corp.example:8080", "http://corp.example:8080")
        + tls("corp.example", CA)
        + tls("corp.example:8080", CA)
        + tls("corp.example:8443", CA, f'cert_file = "{CERTIFICATE}"', f'key_file = "{KEY}"')
        + tls("mirror.example", CA)
        + tls("plain.example", SKIP)
        + tls("unverified.example", SKIP)
    )
    sources = {
        HUB: "https://mirror.example/v2/hub/library/app",
        "plain.example/app": "http://plain.example/v2/app",
        "corp.example/app": "https://corp.example/v2/app",
        "corp.example:8080/app": "https://corp.example/v2/app",
        "corp.example:8443/app": "https://corp.example:8443/v2/app",
        "unverified.example/app": "https://unverified.example/v2/app",
    }
    start_with_pause(node, settings + AUTH)
    assert_pulls(node, sources, OLD)
    fetch_tarball(node)
    advice = refusal(node, NEW, "corp.example:8080, corp.example:8443, mirror.example, unverified.example")
    assert ";\n".join(one.fix for one in node.fact("containerd").removed) in advice
    move_to_hosts_files(node, settings, advice)
    assert_pulls(node, sources, OLD)
    assert_trial_passes(node, NEW)
    assert_pulls(node, sources, UBUNTU, NEW)


def test_tls_settings_of_a_plain_http_registry_need_no_change(node):
    settings = mirror("plain.example", "http://plain.example") + tls("plain.example", SKIP)
    settings += mirror("quay.example", "http://plain.example:1") + tls("plain.example:1", SKIP)
    start_with_pause(node, settings + tls("http://plain.example", SKIP))
    assert node.fact("containerd").removed == ()
    fetch_tarball(node)
    assert re.search("(?m)^Not tried: .*plain.example:1 ", assert_trial_passes(node, NEW))
    assert_pulls(node, {"plain.example/app": "http://plain.example/v2/app"}, OLD, NEW)


def test_the_password_in_a_mirrors_url_stays_on_the_node(node):
    start(node, mirror("docker.io", f"https://u:{PASSWORD}@mirror.example") + tls("mirror.example", CA))
    found = repr(node.fact("containerd").removed)
    assert "@mirror.example" in found
    assert PASSWORD not in found


def test_hosts_files_replace_the_mirrors_that_disable_cri(node):
    settings = mirror("docker.io", "http://mirror.example") + mirror("*", "http://plain.example")
    sources = {HUB: MIRRORED, "other.example/app": "http://plain.example/v2/app"}
    start_with_pause(node, settings + AUTH)
    assert_pulls(node, sources, OLD)
    fetch_tarball(node, UBUNTU)
    move_to_hosts_files(node, settings, refusal(node, UBUNTU, "mirrors", "2.2.2", "_default"))
    assert_pulls(node, sources, OLD)
    assert_trial_passes(node, UBUNTU)
    assert_pulls(node, sources, UBUNTU)


@pytest.mark.before_release
def test_a_removed_runtime_a_colon_and_another_cgroup_driver(node):
    runc = f'[{RUNC}]\nruntime_type = "io.containerd.runc.v1"\n[{RUNC}.options]\nSystemdCgroup = true\n'
    start_with_hosts_files(node, f"{CERTS}:/etc/docker/certs.d", runc)
    fetch_tarball(node)
    for old, new, name in (
        ("io.containerd.runc.v1", "io.containerd.runc.v2", "runtime_type"),
        (f"{CERTS}:/etc/docker/certs.d", CERTS, "colon"),
        ("SystemdCgroup = true", "SystemdCgroup = false", "cgroupfs to systemd"),
    ):
        refusal(node, NEW, new, name)
        edit(node, old, new)
    assert_pulls(node, {HUB: MIRRORED}, OLD)
    assert_trial_passes(node, NEW)
    assert_pulls(node, {HUB: MIRRORED}, NEW)


def test_a_file_without_a_version_line(node):
    node.write("/var/lib/kubelet/config.yaml", "cgroupDriver: systemd\n")
    start_with_hosts_files(node, settings=f"[{RUNC}.options]\nSystemdCgroup = true\n")
    edit(node, "version = 2\n", "")
    node.must(f"mv {CERTS} /later")
    restart(node)
    fetch_tarball(node, UBUNTU)
    runtime_type = 'runtime_type = "io.containerd.runc.v2"'
    refusal(node, UBUNTU, "version = 2", runtime_type)
    node.must(f"mv /later {CERTS} && sed -i '1i version = 2' {CONFIG}")
    assert runtime_type not in node.must("containerd config dump"), "the version line alone is not enough"
    edit(node, f"[{RUNC}.options]", f"[{RUNC}]\n{runtime_type}\n[{RUNC}.options]")
    assert runtime_type in node.must("containerd config dump")
    restart(node)
    assert_trial_passes(node, UBUNTU)


def keeps_image_settings_with_nvidia(node, version, source="command"):
    """Like NVIDIA's toolkit, copy the format and CRI's runtime sections from RUNTIME_CONFIG_SOURCE to a drop-in."""
    node.file(DROP_IN).unlink(missing_ok=True)
    dump = f"{binaries(version)}/containerd config dump 2>/dev/null"
    text = node.must(dump if source == "command" else f"cat {CONFIG}")
    version_line = re.search(r"(?m)^version = \d\n", text)[0]
    plugin = "grpc.v1.cri" if "2" in version_line else "cri.v1.runtime"
    sections = [one for one in re.split(r"(?m)^(?= *\[)", text) if plugin in one.partition("\n")[0]]
    node.write(DROP_IN, "".join((version_line, *sections)))
    restart(node, version)
    return pull(node, HUB) == MIRRORED and "plain.example/pause:1" in node.must(dump)


@pytest.mark.before_release
def test_the_drop_in_of_the_gpu_operator(node):
    cni = f'[{CRI}.cni]\nbin_dir = "/opt/cni/bin"\n'  # Debian's build has another default
    start_with_hosts_files(node, settings=cni, top='imports = ["/etc/containerd/conf.d/*.toml"]')
    assert keeps_image_settings_with_nvidia(node, OLD, "file")
    assert not keeps_image_settings_with_nvidia(node, UBUNTU)
    assert keeps_image_settings_with_nvidia(node, UBUNTU, "file")
    assert keeps_image_settings_with_nvidia(node, NEW)

    files = "bin/containerd bin/ctr bin/containerd-shim-runc-v2"
    node.must(f"mkdir /os && tar -C {binaries(OLD).parent} -c {files} >/os/tar")
    node.file(f"/os/{OLD}").write_bytes(gzip.compress(node.file("/os/tar").read_bytes(), compresslevel=0))
    node.write("/etc/upgrade-cp/containerd", "file:///os/{version}", 0o644)
    assert node.act("fetch-containerd", OLD, f"sha256:{node.must(f'sha256sum /os/{OLD}')[:64]}").code == 0
    refusal(node, OLD, f"delete {DROP_IN}")
    node.file(DROP_IN).unlink()
    assert_trial_passes(node, OLD)
    assert keeps_image_settings_with_nvidia(node, OLD)


def test_images_with_a_linked_passwd(node):
    start(node)
    ctr = "ctr --namespace k8s.io"
    # The real shim mounts the container's files, and then waits for this stand-in. The machine has no cgroups.
    node.program("runc", "#!/bin/sh\necho >/created; exec sleep infinity\n")
    node.must(f"mkfifo /created && ln -sf {binaries(OLD)}/containerd-shim-runc-v2 /usr/bin/")
    for name, target in (("absolute", "/nix"), ("relative", "../nix")):
        files = {"nix/passwd": "root:x:0:0::/:\n", "nix/group": "root:x:0:\n"}
        files |= {f"etc/{file}": PurePath(target, file) for file in ("passwd", "group")}
        node.file("/image.tar").write_bytes(oci_archive({"linux/amd64": [files]}, f"corp.example/{name}:1"))
        node.must(f"{ctr} images import /image.tar")
        node.must(f"{ctr} run --null-io corp.example/{name}:1 {name} app >/run.log 2>&1 &")
        node.must("timeout 60 cat /created || ! cat /run.log")
    assert node.fact("containerd", "2.2").images_with_linked_users == ("corp.example/absolute:1",)

    def create(version, name):
        # ctr looks up the container's user with the same code as the CRI plugin
        return node.run(f"{binaries(version)}/{ctr} containers create corp.example/{name}:1 {name}-{version} app")

    assert "path escapes" in create(UBUNTU, "absolute").text
    assert create(UBUNTU, "relative").code == 0
    assert create(NEW, "absolute").code == 0
