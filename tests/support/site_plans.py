"""Copies of an example plan for many clusters."""

import re
from hashlib import sha256
from uuid import NAMESPACE_DNS, uuid5

from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from tests.waves.fleet import ROOT


def renamed(example: str, site: int) -> str:
    """An example plan as it would be written for another cluster of the same kind."""
    text = (ROOT / "plans" / f"{example}.yaml").read_text()
    text = re.sub(r"\b(cp|w)([0-9]+)\b", rf"site{site}-\1\2", text).replace("name: sample", f"name: site{site}")
    text = text.replace("192.0.2.", f"198.18.{site}.")
    text = re.sub(
        r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", lambda m: str(uuid5(NAMESPACE_DNS, f"{site}{m[0]}")), text
    )
    text = re.sub(r"(?<=caHash: sha256:)\w+", sha256(bytes(site)).hexdigest(), text)
    return write(load_checked(text.encode(), example))
