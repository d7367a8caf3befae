"""Tells a policy from a plan, even if it has mistakes."""

import re

from kubectl_upgrade.documents.yaml import DocumentError, read_yaml
from kubectl_upgrade.model.names import POLICY_API_VERSION, POLICY_KIND
from kubectl_upgrade.planfile.plan import KIND, REPAIR_KIND

_KIND = re.compile(rf"""(?:^|[\r\n])[ \t]*["']?kind["']?[ \t]*:[^\w\n]{{0,80}}{POLICY_KIND}\b""")
# every plan has these fields
_OF_PLANS = ("madeBy", "hops")


def is_policy(data: bytes) -> bool:
    """Is the file meant as a policy? Its `kind` may be missing or misspelled, and its YAML may be invalid."""
    # the keys are ASCII, so they can be found in a file of any encoding, also one that will be refused
    text = data.replace(b"\0", b"").decode("ascii", errors="ignore")
    if POLICY_KIND not in text and any(key in text for key in _OF_PLANS):  # a large plan is not parsed twice
        return False
    try:
        document = read_yaml(data, anchors=True, own=True).data
    except DocumentError:
        return _KIND.search(text) is not None
    if not isinstance(document, dict) or document.get("kind") in (KIND, REPAIR_KIND):
        return False
    if document.get("kind") == POLICY_KIND:
        return True
    return document.get("apiVersion") == POLICY_API_VERSION and document.keys().isdisjoint(_OF_PLANS)
