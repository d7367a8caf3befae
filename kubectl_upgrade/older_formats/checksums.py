"""Reads the comment at the end of a v1 plan, which has a checksum of each top-level field and each stage.

It shows which parts were edited, but not what they were. Comments from before it was packed into one word are ignored.
"""

import hashlib
import json
import re
from collections.abc import Mapping
from typing import Any

from kubectl_upgrade.documents.packing import unpack, word_after

_HEADING = "# Checksums of the plan as generated, which `show` uses to list your edits and `apply` ignores:"
# `# fields: cluster=392faee3 ...`, or the stages of a hop: `# v1.37.3: prepare=0c1d9a52 ...`
_LINE = re.compile(r"^# (?:fields|(v[0-9][\w.-]{1,100})): (.*)", re.ASCII | re.MULTILINE)
_ENTRY = re.compile(r"(?<![^ ])([\w-]{1,100})=([0-9a-f]{8})\b", re.ASCII)
# the preset dictionary that the comment was compressed with
_COMMON_TEXT = (
    b"# fields: availability= cluster= clusterConfiguration= controlPlanes= madeBy= pools= preflight= waivers="
    b" excludedWorkers= poolSelectors=\n# v1.3: prepare= prepare-etcd= backup= trial= forecast= etcd-members="
    b" first-control-plane= other-control-planes= add-ons= canary= workers= clean-up=\n# preflight: package-holds="
    b" etcd-minimum=\n# clusterConfiguration: controlPlaneEndpoint= imageRepository= etcd= etcdImageTag="
    b"\n# controlPlanes: \n# pools: \n# poolSizes: \n# targets: fetch_packages= try_kubelet= pull_images="
    b" take_pod_baseline= pull_etcd=3 backup_etcd=3 try_control_plane=3 forecast_drains=1 mark_node= replace_etcd=3"
    b" wait_control_plane=3 wait_etcd=3 unmark_node= install_kubeadm= kubeadm_preflight=1 drain_node="
    b" replace_control_plane=3 wait_node= uncordon_node= kubeadm_apply=1 kubeadm_node=2 wait_kubelet_config_access=1"
    b" wait_add_ons=1 prepare_kubelet= replace_kubelet= install_kubelet= try_pod= clean_up= soakSeconds="
    b'\n# values: parallel=true at_once=2 take_pod_baseline.required=true pull_etcd.tag="3. replace_etcd.tag="3.'
    b' wait_etcd.members=3 drain_node.max_timeout_seconds=7200 drain_node.unfinished_work="wait"'
    b" drain_node.keep_majority=true kubeadm_apply.preflight=false prepare_ahead=true wait_add_ons.timeout_seconds="
    b' max_unavailable="10%" try_pod.every_worker=true try_pod.final=true clean_up.previous="v1.3'
    b' window={"days":["sat"],"from":"22:00","to":"04:00","zone":" targets={"pool":"workers","count":1}'
    b" after.soak_seconds= after.pause=true replace_control_plane.hold_connections=true"
)


def recorded_checksums(text: str) -> dict[str, str]:
    """The checksums in a plan's file, by field or `VERSION/STAGE`. Empty if they are missing or damaged."""
    lines = _LINE.findall(unpack(word_after(_HEADING, text), _COMMON_TEXT).decode(errors="replace"))
    return {f"{hop}/{name}" if hop else name: value for hop, words in lines for name, value in _ENTRY.findall(words)}


def current_checksums(fields: Mapping[str, Any]) -> dict[str, str]:
    """The same checksums for a plan as it is now. `fields`: the v1 data that its digest is computed from."""
    parts = {key: fields[key] for key in sorted(fields.keys() - {"apiVersion", "kind", "hops"})}
    parts |= {f"{hop['to']}/{stage['stage']}": stage for hop in fields["hops"] for stage in hop["stages"]}
    return {
        name: hashlib.sha256(json.dumps(part, sort_keys=True).encode()).hexdigest()[:8] for name, part in parts.items()
    }
