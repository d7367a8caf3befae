"""The operator CloudNativePG, built from its Go module, and a database with Debian's PostgreSQL."""

from collections.abc import Iterable
from pathlib import Path

import yaml

from tests.lab import images, minors, rootfs
from tests.lab.add_ons.images import source
from tests.lab.cache import Cache
from tests.lab.images import Content, Directory, Entry, File, Image, Link
from tests.lab.recipes import distroless

DIRECTORY = Path(__file__).parent
MODULE = "github.com/cloudnative-pg/cloudnative-pg"
VERSION = minors.source_version_in(DIRECTORY / "go.mod", MODULE)
MAJOR = "15"
BIN = f"usr/lib/postgresql/{MAJOR}/bin"
# the user that the operator expects in the image
POSTGRES = 26
VOLUME = "/srv/postgresql"
CLUSTER = "/apis/postgresql.cnpg.io/v1/namespaces/default/clusters/orders"


def with_postgresql(cache: Cache, debian: Path) -> Path:
    """A root file system with the server and psql."""
    return rootfs.extend(cache, debian, (f"postgresql-{MAJOR}",), "")


def build(cache: Cache, debian: Path) -> list[Image]:
    """Build the images of the operator, after the Dockerfile in its module, and of PostgreSQL."""
    number = VERSION.removeprefix("v")
    linker = f"{minors.STRIPPED} -X {MODULE}/pkg/versions.buildVersion={number}"
    manager = minors.tools(cache, f"cloudnative-pg-{VERSION}", DIRECTORY, linker) / "manager"
    files: dict[str, Entry] = {"operator/manager_amd64": manager, "manager": Link("operator/manager_amd64")}
    operator = Content("/manager", files, {"WorkingDir": "/"}, distroless.static(cache, debian, nonroot=True))
    config = {"User": str(POSTGRES), "Env": [f"{images.PATH}:/{BIN}"]}
    server = Content("", _server(with_postgresql(cache, debian)), config, distroless.static(cache, debian))
    return [
        images.image(cache, "cloudnative-pg/cloudnative-pg", number, operator),
        images.image(cache, "cloudnative-pg/postgresql", MAJOR, server),
    ]


def _server(root: Path) -> dict[str, Entry]:
    def below(directory: str) -> list[str]:
        return [str(file.relative_to(root)) for file in (root / directory).rglob("*") if file.is_file()]

    modules = [path for path in below(f"usr/lib/postgresql/{MAJOR}/lib") if path.endswith(".so") and "jit" not in path]
    return {
        **images.with_libraries(root, (*below(BIN), *modules, "bin/sh", "usr/bin/locale")),
        **{path: File(images.resolved(root, path)) for path in below(f"usr/share/postgresql/{MAJOR}")},
        "etc/passwd": File(f"postgres:x:{POSTGRES}:{POSTGRES}::/var/lib/postgresql:/bin/sh\n".encode()),
        "var/lib/postgresql": Directory(owner=POSTGRES),
    }


def operator_manifest() -> str:
    """The released manifest, unchanged."""
    return (source(MODULE, VERSION) / f"releases/cnpg-{VERSION.removeprefix('v')}.yaml").read_text()


def database_manifest(nodes: Iterable[str]) -> str:
    """The database, and a local volume on each of these nodes."""
    return (DIRECTORY / "database.yaml").read_text() + yaml.safe_dump_all(map(_volume, nodes), explicit_start=True)


def _volume(node: str) -> dict[str, object]:
    on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
    spec = {
        "capacity": {"storage": "1Gi"},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "local",
        "local": {"path": VOLUME},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
    }
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"postgresql-{node}"}, "spec": spec}
