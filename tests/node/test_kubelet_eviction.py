"""Eviction thresholds are read as the kubelet reads them (cmd/kubelet/app/server.go, pkg/kubelet/eviction)."""

import pytest

from tests.support.node.machine import Machine

CAPACITY_MIB = 10_000
DEFAULTS = (100, 1000, 1500)
MEMORY_ONLY = "evictionHard: {memory.available: 1Gi}\n"
MERGE = "mergeDefaultEvictionSettings: true\n"
# config.yaml and then its drop-ins; flags; the MiB of memory, nodefs and imagefs
CASES = {
    "defaults": (["kind: KubeletConfiguration"], "", DEFAULTS),
    "unreadable file": (["evictionHard: {"], "", DEFAULTS),
    "null": (["evictionHard:"], "", DEFAULTS),
    "empty map": (["evictionHard: {}"], "", (0, 0, 0)),
    "one signal removes the defaults": ([MEMORY_ONLY], "", (1024, 0, 0)),
    "merged with the defaults": ([MEMORY_ONLY + MERGE], "", (1024, 1000, 1500)),
    "a drop-in is too late to merge": ([MEMORY_ONLY, MERGE], "", (1024, 0, 0)),
    "a drop-in keeps the defaults": (["kind: K", MEMORY_ONLY], "", (1024, 1000, 1500)),
    "a later drop-in deletes": (["kind: K", MEMORY_ONLY, "evictionHard: {memory.available: ~}"], "", (0, 1000, 1500)),
    "a drop-in deletes the map": ([MEMORY_ONLY, "evictionHard: null"], "", (0, 0, 0)),
    "disabled": ([MERGE + "evictionHard: {nodefs.available: 0%, imagefs.available: 100%}"], "", (100, 0, 0)),
    "soft": (["evictionSoft: {nodefs.available: 12.5%, imagefs.available: 1Gi}"], "", (100, 1250, 1500)),
    "quantities": (
        ["evictionHard: {memory.available: '1e9', nodefs.available: 2G, imagefs.available: 2.5Ti}"],
        "",
        (953, 1907, 2560 << 10),
    ),
    "a flag replaces the map": ([MERGE, MEMORY_ONLY], "--eviction-hard=nodefs.available<5%", (0, 500, 0)),
    "empty flag": ([MEMORY_ONLY], "--eviction-hard=", (0, 0, 0)),
    "repeated flag": (
        ["kind: K"],
        "--eviction-soft=memory.available<1Gi,nodefs.available<30% --eviction-soft nodefs.available<20%",
        (1024, 2000, 1500),
    ),
}


@pytest.mark.parametrize(("files", "flags", "mib"), CASES.values(), ids=CASES)
def test_thresholds(bare: Machine, files: list[str], flags: str, mib: tuple[int, ...]) -> None:
    bare.program("systemctl", "#!/bin/sh\n")
    bare.write("/var/lib/kubelet/kubeadm-flags.env", f'KUBELET_KUBEADM_ARGS="--config-dir=/drop-ins {flags}"\n')
    bare.write("/var/lib/kubelet/config.yaml", files[0])
    for number, text in enumerate(files[1:]):
        bare.write(f"/drop-ins/{number}.conf", text)
    printed = bare.must(
        "lib=/srv/lib; . $lib/include.sh; include kubelet-eviction; load_kubelet_flags; "
        f"for one in memory nodefs imagefs; do eviction_threshold_kib $one.available {CAPACITY_MIB << 10}; done"
    )
    assert tuple(int(kib) >> 10 for kib in printed.split()) == mib
