"""Packs the record at the end of a plan file into one short word."""

import zlib
from base64 import b32decode, b32encode

# Base32 with rare letters in place of its digits, so that a search and replace for `600` or `w3` cannot damage it
_DIGITS, _LETTERS = "234567", "jkqxyz"
_MAX_BYTES = 1 << 20
# zlib's preset dictionary, with text that most records have. Never change it: existing files could not be read.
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


def pack(text: str) -> str:
    """Compress the text into a word that consists of letters."""
    compressor = zlib.compressobj(zlib.Z_BEST_COMPRESSION, zdict=_COMMON_TEXT)
    data = compressor.compress(text.encode()) + compressor.flush()
    return b32encode(data).decode().rstrip("=").translate(str.maketrans(_DIGITS, _LETTERS))


def unpack(word: str) -> str:
    """The reverse of `pack`. Empty if the word is damaged, or expands to more than any plan needs."""
    if len(word) > _MAX_BYTES:
        return ""
    decompressor = zlib.decompressobj(zdict=_COMMON_TEXT)
    try:
        data = b32decode(word.translate(str.maketrans(_LETTERS, _DIGITS)) + "=" * (-len(word) % 8))
        text = decompressor.decompress(data, _MAX_BYTES).decode()
    except ValueError, zlib.error:
        return ""
    return text if decompressor.eof else ""
