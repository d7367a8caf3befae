"""A node's containerd, and the versions that its source offers."""

import re

from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.model.host.containerd import Containerd, RemovedSetting
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.text.parse_errors import ParseError


@parser
def containerd(lines: Lines) -> Containerd:
    """The running daemon, the removed features that it uses, and its source."""
    version, checksum = lines.one("version"), "".join(lines.all("checksum"))
    if not re.fullmatch(r"(sha256:[0-9a-f]{64})?", checksum):
        raise ParseError(f"checksum {checksum!r}")
    return Containerd(
        version=version if version == "none" else Version.parse(version).bare,
        removed=tuple(RemovedSetting(*line.split("\t")) for line in lines.all("removed")),
        schema1_images=lines.all("schema1"),
        v1alpha2_used="".join(lines.all("v1alpha2")),
        unread=lines.all("unread"),
        package="".join(lines.all("package")),
        installed="".join(lines.all("installed")),
        offered=tuple(offer.bare for offer in sorted(map(Version.parse, lines.all("offered")), reverse=True)),
        checksum=checksum,
        download_error="".join(lines.all("download-error")),
        obstacles=lines.all("obstacle"),
        docker=bool(lines.all("docker")),
        images_with_linked_users=lines.all("linked-users"),
    )
