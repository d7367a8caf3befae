"""The fact `images`: which images a node can pull, according to a registry that is a real HTTP server."""

import re
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.parse import parse_qs, urlsplit

import pytest

from kubectl_upgrade.model.host.packages import ImageSeen
from kubectl_upgrade.model.unknown import Unknown
from tests.support.node.machine import PORT_1_REFUSED, Machine

CTR = """\
#!/bin/sh
case "$*" in
    *" images ls -q name=="*) printf '%s\\n' "$@" | sed -n 's/^name==//p' | grep -Fxf - /images; true ;;
    *) echo "$*" >>/pulled ;;
esac
"""
REPOSITORY = "registry.example.com/k8s/etcd"
# Every containerd reads version 2 of its configuration, whereas containerd 2 ignores the registries of version 1.
REGISTRY_TABLE = 'version = 2\n[plugins."io.containerd.grpc.v1.cri".registry'


class Registry(BaseHTTPRequestHandler):
    """A registry with one image, and tags that need a token or credentials, redirect, or fail."""

    asked: list[tuple[str, str, str]]

    def do_HEAD(self) -> None:
        tag = self.path.partition("?")[0].rpartition("/")[2]
        self.asked.append((self.command, self.path, self.headers["Accept"]))
        code = {"3.5.32-0": 200, "3.5.26-0": 401, "3.5.40-0": 307, "3.5.41-0": 401, "3.5.50-0": 503}.get(tag, 404)
        self.send_response(200 if self.headers["Authorization"] == "Bearer for-all.of~you=" else code)
        self.send_header("Location", self.path.replace("3.5.40-0", "3.5.32-0"))
        if tag == "3.5.41-0":
            token = f"http://127.0.0.1:{self.server.server_port}/token"  # type: ignore[attr-defined] # it is HTTPServer
            scope = "repository:k8s/etcd:pull,push"
            self.send_header("WWW-Authenticate", f'Bearer realm="{token}",service="the registry",scope="{scope}"')
        self.end_headers()

    def do_GET(self) -> None:
        wanted = {"service": ["the registry"], "scope": ["repository:k8s/etcd:pull,push"]}
        right = parse_qs(urlsplit(self.path).query) == wanted
        self.send_response(200 if right else 400)
        self.end_headers()
        self.wfile.write(b'{"expires_in": 300,\n "token": "for-all.of~you="}' if right else b"{}")

    def log_message(self, *_: object) -> None:
        """Print nothing."""


@pytest.fixture
def registry() -> Iterator[str]:
    Registry.asked = []
    server = ThreadingHTTPServer(("127.0.0.1", 0), Registry)
    Thread(target=server.serve_forever, daemon=True).start()
    yield f"http://127.0.0.1:{server.server_port}"
    server.shutdown()
    server.server_close()


@pytest.fixture
def containerd_node(bare: Machine) -> Machine:
    """A node with containerd and ctr, whose socket is in the kubelet's configuration."""
    bare.must("mkdir -p /var/lib/kubelet && touch /images")
    bare.program("ctr", CTR)
    flags = 'KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///run/containerd/containerd.sock"\n'
    bare.file("/var/lib/kubelet/kubeadm-flags.env").write_text(flags)
    return bare


def mirrored(machine: Machine, text: str, folder: str = "registry.example.com") -> None:
    machine.must(f"mkdir -p /etc/containerd/certs.d/{folder}")
    machine.file(f"/etc/containerd/certs.d/{folder}/hosts.toml").write_text(text)


def asked(machine: Machine, *tags: str, repository: str = REPOSITORY) -> dict[str, ImageSeen]:
    """What the node says of each tag."""
    found = machine.fact("images", *(f"{repository}:{tag}" for tag in tags))
    assert isinstance(found, dict)
    return {image.removeprefix(f"{repository}:"): seen for image, seen in found.items()}


def test_registries_are_asked_as_containerd_does(containerd_node: Machine, registry: str) -> None:
    mirrored(
        containerd_node, f'server = "{registry}"\n\n[host."http://127.0.0.1:1"]\n  capabilities = ["pull", "resolve"]\n'
    )
    containerd_node.file("/images").write_text(f"{REPOSITORY}:3.5.27-0\n")
    found = asked(containerd_node, "3.5.40-0", "3.5.32-0", "3.5.27-0", "3.5.26-0", "3.5.50-0", "3.5.99-0")
    assert {tag: seen.state for tag, seen in found.items()} == {
        "3.5.40-0": "offered",
        "3.5.32-0": "offered",
        "3.5.27-0": "here",
        "3.5.26-0": "unauthorized",
        "3.5.50-0": "unknown",
        "3.5.99-0": "absent",
    }
    why = found["3.5.26-0"].why
    assert re.match(f"http://127.0.0.1:1 did not respond: {PORT_1_REFUSED}", why)
    assert why.endswith(f"; {registry} answered 401")
    assert {command for command, _, _ in Registry.asked} == {"HEAD"}
    assert "/v2/k8s/etcd/manifests/3.5.40-0?ns=registry.example.com" in {path for _, path, _ in Registry.asked}
    assert "application/vnd.oci.image.index.v1+json" in Registry.asked[0][2]
    assert not containerd_node.file("/pulled").exists()


def test_a_short_name_is_looked_up_at_docker_hub(containerd_node: Machine, registry: str) -> None:
    mirrored(containerd_node, f'server = "{registry}"\n', "docker.io")
    containerd_node.file("/images").write_text("docker.io/kubesphere/etcd:3.5.27-0\n")
    found = asked(containerd_node, "3.5.32-0", "3.5.27-0", repository="kubesphere/etcd")
    assert found == {"3.5.32-0": ImageSeen("offered"), "3.5.27-0": ImageSeen("here")}
    assert [path for _, path, _ in Registry.asked] == ["/v2/kubesphere/etcd/manifests/3.5.32-0?ns=docker.io"]


def test_an_anonymous_token_is_fetched(containerd_node: Machine, registry: str) -> None:
    mirrored(containerd_node, f'server = "{registry}"\n')
    assert asked(containerd_node, "3.5.41-0") == {"3.5.41-0": ImageSeen("offered")}


@pytest.mark.parametrize(
    ("file", "text", "state"),
    [
        ("/etc/containerd/config.toml", f"{REGISTRY_TABLE}.mirrors]\n", "absent"),
        ("/etc/containerd/config.toml", f'{REGISTRY_TABLE}.mirrors."registry.example.com"]\n', "unknown"),
        ("/var/lib/kubelet/config.yaml", "imageServiceEndpoint: unix:///run/shim.sock", "unknown"),
    ],
)
def test_an_image_is_not_absent_while_other_mirrors_may_have_it(
    containerd_node: Machine, registry: str, file: str, text: str, state: str
) -> None:
    mirrored(containerd_node, f'server = "{registry}"\n')
    containerd_node.file(file).write_text(text)
    assert asked(containerd_node, "3.5.99-0")["3.5.99-0"].state == state


def test_an_unreachable_registry_gives_no_result(containerd_node: Machine) -> None:
    mirrored(containerd_node, 'server = "http://127.0.0.1:1"\n')
    assert asked(containerd_node, "3.5.32-0")["3.5.32-0"].state == "unknown"


@pytest.mark.parametrize(
    ("block", "path"),
    [
        ("", "/v2/"),
        ("  override_path = false\n", "/v2/"),
        ('  capabilities = ["pull", "resolve"]\n  override_path = true\n', "/"),
        ('[host."http://127.0.0.1:2"]\n  override_path = true\n', "/v2/"),
    ],
)
def test_a_mirror_gets_the_registrys_name_and_its_own_path(
    containerd_node: Machine, registry: str, block: str, path: str
) -> None:
    """A mirror of several registries needs the parameter `ns` to know which one is meant."""
    mirrored(containerd_node, f'[host."{registry}/cache/"]\n{block}')
    asked(containerd_node, "3.5.32-0")
    assert Registry.asked[0][1] == f"/cache{path}k8s/etcd/manifests/3.5.32-0?ns=registry.example.com"


@pytest.mark.parametrize(
    ("setting", "folder"),
    [
        ("", "/etc/docker/certs.d"),
        (f'{REGISTRY_TABLE}]\nconfig_path = "/nowhere:/srv2/hosts"\n', "/srv2/hosts"),
    ],
)
def test_mirrors_are_read_from_the_configured_folder(
    containerd_node: Machine, registry: str, setting: str, folder: str
) -> None:
    containerd_node.must(f"mkdir -p /etc/containerd {folder}/registry.example.com")
    containerd_node.file("/etc/containerd/config.toml").write_text(setting)
    containerd_node.file(f"{folder}/registry.example.com/hosts.toml").write_text(f"[host.'{registry}']\n")
    assert asked(containerd_node, "3.5.32-0") == {"3.5.32-0": ImageSeen("offered")}


def test_mirrors_are_read_from_the_directory_that_containerd_2_reports(containerd_node: Machine, registry: str) -> None:
    """The output is canned, because the system may have containerd 1, which ignores this table."""
    dump = "[plugins.'io.containerd.cri.v1.images'.registry]\n  config_path = '/srv2/hosts'"
    containerd_node.program("containerd", f'#!/bin/sh\n[ "$*" = "config dump" ] && echo "{dump}"\n')
    containerd_node.write("/srv2/hosts/registry.example.com/hosts.toml", f"[host.'{registry}']\n")
    assert asked(containerd_node, "3.5.32-0") == {"3.5.32-0": ImageSeen("offered")}


def test_a_server_may_be_in_single_quotes(containerd_node: Machine, registry: str) -> None:
    mirrored(containerd_node, f"server = '{registry}'\n")
    assert asked(containerd_node, "3.5.32-0") == {"3.5.32-0": ImageSeen("offered")}


def test_docker_io_has_its_own_registry_address(containerd_node: Machine) -> None:
    hosts = containerd_node.must(
        "lib=/srv/lib; . $lib/include.sh; include registry; hosts=/dev/null; registry_hosts docker.io"
    )
    assert hosts == "https://registry-1.docker.io/v2#docker.io\n"


def test_an_address_with_the_api_path_is_used_as_it_is(containerd_node: Machine, registry: str) -> None:
    mirrored(containerd_node, f'server = "{registry}/v2"\n')
    asked(containerd_node, "3.5.32-0")
    assert Registry.asked[0][1].startswith("/v2/k8s/etcd/")


def test_the_registry_itself_gets_no_ns_parameter(containerd_node: Machine, registry: str) -> None:
    host = registry.removeprefix("http://")
    mirrored(containerd_node, f'server = "{registry}"\n', f"{host.replace(':', '_')}_")
    asked(containerd_node, "3.5.32-0", repository=f"{host}/etcd")
    assert Registry.asked[0][1] == "/v2/etcd/manifests/3.5.32-0"


def test_credentials_in_an_address_are_not_printed(containerd_node: Machine, registry: str) -> None:
    mirrored(containerd_node, f'server = "{registry.replace("//", "//me:hunter2@")}"\n')
    assert asked(containerd_node, "3.5.99-0") == {"3.5.99-0": ImageSeen("absent", f"{registry} answered 404")}


@pytest.mark.parametrize("folder", ["registry.example.com_5000_", "registry.example.com:5000", "_default"])
def test_mirrors_can_be_for_one_port_or_for_all_registries(
    containerd_node: Machine, registry: str, folder: str
) -> None:
    mirrored(containerd_node, f'[host."{registry}"]\n', folder)
    assert asked(containerd_node, "3.5.32-0", repository="registry.example.com:5000/etcd") == {
        "3.5.32-0": ImageSeen("offered")
    }


def test_the_container_runtimes_proxy_is_used(containerd_node: Machine, registry: str) -> None:
    """As containerd does. The proxy of the login shell is not used."""
    containerd_node.must("cp /bin/dash /usr/local/bin/containerd")  # a multi-call sleep needs its own name
    mirrored(containerd_node, 'server = "http://registry.invalid"\n')
    assert not asked(containerd_node, "3.5.32-0")["3.5.32-0"].there
    assert Registry.asked == []
    started = containerd_node.start(f"HTTP_PROXY={registry} exec containerd -c 'sleep 60; exit'")
    containerd_node.must("until pgrep -x containerd; do sleep 0.05; done")
    found = asked(containerd_node, "3.5.32-0")
    containerd_node.power_off(started)
    assert found == {"3.5.32-0": ImageSeen("offered")}
    assert Registry.asked[0][1].startswith("http://registry.invalid/v2/")


@pytest.mark.parametrize(
    "arguments",
    [
        (),
        (REPOSITORY,),
        (f"{REPOSITORY}:3.5.32-0\\;reboot",),
        ("'$(reboot)'",),
        ("-o/etc/passwd:1",),
        ("http://registry.example.com/etcd:1",),
        (f"{REPOSITORY}:1", "registry.example.com/../etcd:3.5.32"),
    ],
)
def test_invalid_arguments_are_refused(containerd_node: Machine, arguments: tuple[str, ...]) -> None:
    assert isinstance(containerd_node.fact("images", *arguments), Unknown)


def test_no_files_are_left(containerd_node: Machine, registry: str) -> None:
    mirrored(containerd_node, f'server = "{registry}"\n')
    asked(containerd_node, "3.5.32-0")
    before = {str(path) for path in containerd_node.upper.rglob("*")}
    asked(containerd_node, "3.5.32-0", "3.5.26-0")
    assert {str(path) for path in containerd_node.upper.rglob("*")} == before


def test_each_of_several_images_gets_its_own_answer(containerd_node: Machine, registry: str) -> None:
    mirrored(containerd_node, f'server = "{registry}"\n')
    found = asked(containerd_node, "3.5.99-0", "3.5.40-0", "3.5.26-0", "3.5.41-0")
    states = {tag: seen.state for tag, seen in found.items()}
    assert states == {"3.5.99-0": "absent", "3.5.40-0": "offered", "3.5.26-0": "unauthorized", "3.5.41-0": "offered"}


@pytest.mark.parametrize("table", ['prefix = "127.0.0.1:1/k8s"', 'location = "127.0.0.1:1/k8s"\n[[registry.mirror]]'])
def test_crio_has_its_own_mirrors(bare: Machine, registry: str, table: str) -> None:
    bare.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///var/run/crio/crio.sock\n")
    bare.program("crictl", "#!/bin/sh\nexit 1\n")
    mirrored(bare, f'server = "{registry}"\n', "_default")
    assert not asked(bare, "3.5.32-0", repository="127.0.0.1:1/k8s/etcd")["3.5.32-0"].there
    mirror = f'[[registry]]\n{table}\nlocation = "{registry.removeprefix("http://")}/cache"\ninsecure = true\n'
    bare.write("/etc/containers/registries.conf.d/mirror.conf", mirror)
    found = asked(bare, "3.5.32-0", "3.5.99-0", repository="127.0.0.1:1/k8s/etcd")
    assert {tag: seen.state for tag, seen in found.items()} == {"3.5.32-0": "offered", "3.5.99-0": "unknown"}
    assert {path for _, path, _ in Registry.asked} == {f"/v2/cache/etcd/manifests/{tag}" for tag in found}


REGISTRIES_CONF = """\
unqualified-search-registries = ["a.test"]
[[registry]]
location = "a.test"  # a comment
  [[registry.mirror]]
  location = 'first.test/a/'
  [[registry.mirror]]
  location = "digests.test"
  pull-from-mirror = "digest-only"
[[registry]]
prefix = "a.test/team"
location = "team.test"
mirror-by-digest-only = true
mirror = [{location = "digests.test"}]
[[registry]]
prefix = "*.b.test"
mirror = [
  { location = "first.test/b", insecure = true },
  { location = "second.test" },
]
blocked = true
[[registry]]
prefix = "c.test"
location = "replaced.test"
[aliases]
location = "alias.test/location"
"""
PULL_SOURCES = {
    "a.test/etcd:1": ["first.test/a/etcd:1 false", "a.test/etcd:1 false"],
    "a.test/team/etcd:1": ["team.test/etcd:1 false"],
    "a.test/teams:1": ["first.test/a/teams:1 false", "a.test/teams:1 false"],
    "eu.b.test/etcd:1": ["first.test/b/etcd:1 true", "second.test/etcd:1 false"],
    "b.test/etcd:1": ["b.test/etcd:1 false"],
    "c.test/etcd:1": ["drop-in.test/etcd:1 false"],
}


def test_the_longest_prefix_in_crios_last_file_decides(bare: Machine) -> None:
    bare.write("/etc/containers/registries.conf", REGISTRIES_CONF)
    bare.write("/etc/containers/registries.conf.d/c.conf", '[[registry]]\nprefix = "c.test"\nlocation = "drop-in.test"')
    script = "lib=/srv/lib; . $lib/include.sh; include crio-registries; crio_pull_sources"
    assert {image: bare.must(f"{script} {image}").splitlines() for image in PULL_SOURCES} == PULL_SOURCES
