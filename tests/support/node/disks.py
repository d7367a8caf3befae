"""Stand-ins for a node's disks, and for the images and containers that its runtime lists."""

from tests.support.node.machine import Machine

CAPACITY_MIB = 40 << 10
# the kubelet's default for a single disk
THRESHOLD_MIB = CAPACITY_MIB * 15 // 100
CURL = """\
#!/bin/sh
for word; do
    case $previous in --dump-header) echo 'grpc-status: 0' >"$word" ;; --output) output=$word ;; esac
    previous=$word
done
cp "/${word##*/}" "$output"
"""


def set_free_mib(node: Machine, mib: int, separate: str = "/mnt") -> None:
    """Two disks with the same size and free space. The second is mounted at `separate`."""
    sizes = f"{CAPACITY_MIB << 10} 0 {mib << 10} 85%"
    cases = f'"{separate}"*) echo /dev/sdb {sizes} {separate} ;; /*) echo /dev/sda {sizes} / ;;'
    node.file(separate).mkdir(parents=True, exist_ok=True)
    node.program("df", f"#!/bin/sh\necho header\nfor word; do case $word in {cases} esac; done\n")


def set_unused_images(node: Machine, mib: int, others: dict[str, int] | None = None) -> None:
    """The runtime also has three images of 5 GiB that the kubelet would not delete."""
    images = [
        {1: b"sha256:1", 2: b"corp.example/unused:1", 4: mib << 20},
        {1: b"sha256:2", 4: 5 << 30},
        {1: b"sha256:3", 3: b"corp.example/used@sha256:33", 4: 5 << 30},
        {1: b"sha256:4", 4: 5 << 30, 8: 1},
        *({2: name.encode(), 4: size << 20} for name, size in (others or {}).items()),
    ]
    containers = [{5: b"sha256:2", 7: 1 << 61, 9: b"\n sha256:1" * 30}, {5: b"corp.example/used@sha256:33"}]
    for name, items in (("ListImages", images), ("ListContainers", containers)):
        body = b"".join(_message({1: _message(item)}) for item in items)
        node.file(f"/{name}").write_bytes(len(body).to_bytes(5) + body)
    node.program("curl", CURL)


def _message(fields) -> bytes:
    encoded = b""
    for number, value in fields.items():
        if isinstance(value, int):
            encoded += _varint(number << 3) + _varint(value)
        else:
            encoded += _varint(number << 3 | 2) + _varint(len(value)) + value
    return encoded


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)
