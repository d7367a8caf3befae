"""The image and the baseline of a worker's test pod."""

import re

from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.model.host.try_pod import PodBaseline, PodTest
from kubectl_upgrade.model.names import TEST_POD_NAMESPACES
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.text.parse_errors import ParseError

_IMAGE = re.compile(r"[a-z0-9][A-Za-z0-9._/:@-]{0,254}")
_NETWORK_ERRORS = {"service": "cannot reach the Service kubernetes", "dns": "cannot resolve a name"}


@parser
def pod_test(lines: Lines) -> PodTest:
    """Parse the test pod's image, and its results before the node was changed, if it could run then.

    The image and the namespace become part of a manifest, so they must match an allow-list.
    """
    image = lines.one("image")
    if not _IMAGE.fullmatch(image):
        raise ParseError("invalid image name")
    if lines.all("pod") != ("ok",):
        return PodTest(image=image, baseline=None)
    namespace = lines.one("namespace")
    if namespace not in TEST_POD_NAMESPACES:
        raise ParseError("invalid namespace")
    errors = (f"{what}: {why}" for part, what in _NETWORK_ERRORS.items() for why in lines.all(part) if why != "ok")
    taints, error = tuple(lines.one("taints").split()), visible(next(errors, ""))
    return PodTest(image=image, baseline=PodBaseline(namespace=namespace, taints=taints, network_error=error))
