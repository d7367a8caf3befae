"""The plugin's container image, assembled without a container engine.

It has the release archive, the entry point, the user and the environment of release/Containerfile. In place of the base
image and its packages, it has the binaries that the plugin needs from this machine's Debian.
"""

import json
import re
import tarfile
from pathlib import Path

from tests.lab import images

RELEASE = Path(__file__).parents[2] / "release"
NAME, TAG = "upgrade-cp", "lab"
_LIBRARIES = "usr/lib/x86_64-linux-gnu"
_GLIBC = ("libdl.so.2", "libm.so.6", "libpthread.so.0", "librt.so.1", "libutil.so.1")
_FROM_DEBIAN = (
    "bin/sh",
    *(f"usr/bin/{name}" for name in ("cat", "env", "id", "mktemp", "ssh", "tini")),
    *(f"{_LIBRARIES}/{name}" for name in ("libnss_wrapper.so", *_GLIBC)),
)


def assemble(folder: Path, archive: Path, kubectl: Path) -> images.Image:
    """Write the image into an empty directory."""
    with tarfile.open(archive) as packed:
        packed.extractall(folder / "opt")  # noqa: S202 - our own build
    files = {str(file.relative_to(folder)): file for file in (folder / "opt").rglob("*") if file.is_file()}
    files |= {path: Path("/", path) for path in (*_FROM_DEBIAN, *images.libraries(Path("/"), _FROM_DEBIAN))}
    files |= {"opt/entrypoint.sh": RELEASE / "entrypoint.sh", "usr/local/bin/kubectl": kubectl}
    for name, root in (("passwd", "root:x:0:0::/root:/bin/sh\n"), ("group", "root:x:0:\n")):
        files[f"etc/{name}"] = folder / name
        (folder / name).write_text(root)
    instructions = dict(
        re.findall(r"^(ENTRYPOINT|ENV|USER) (.*)$", (RELEASE / "Containerfile").read_text(), re.MULTILINE)
    )
    entry = json.loads(instructions["ENTRYPOINT"])
    config = {"Entrypoint": entry, "Env": instructions["ENV"].split(), "User": instructions["USER"]}
    images.write(folder, images.Content(entry[0], {**files, "tmp": images.Directory(0o1777)}, config))
    return images.Image(NAME, TAG, folder)
