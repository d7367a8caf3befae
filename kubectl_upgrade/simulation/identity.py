"""Uids, keys, hashes and certificates that look real, but are derived from the given words, such as the seed."""

import base64
import hashlib
import textwrap
from base64 import b64encode
from datetime import UTC, datetime
from functools import cache
from ipaddress import ip_address
from uuid import UUID


def digest(*words: object) -> str:
    """64 hexadecimal digits."""
    return hashlib.sha256("\0".join(map(str, words)).encode()).hexdigest()


def uid(*words: object) -> str:
    """A uid like those of Kubernetes: a UUID of version 4."""
    return str(UUID(digest(*words)[:32], version=4))


def host_key(*words: object) -> str:
    """A fingerprint as `ssh-keygen -l` prints it."""
    raw = bytes.fromhex(digest("host key", *words))
    return "SHA256:" + base64.b64encode(raw).decode().rstrip("=")


def authority(*words: object) -> tuple[str, str]:
    """A PEM block, and the hash (`sha256:…`) of its bytes. It is not a real certificate, because nothing parses it."""
    der = b"".join(bytes.fromhex(digest("certificate", index, *words)) for index in range(24))
    body = "\n".join(textwrap.wrap(base64.b64encode(der).decode(), 64))
    pem = f"-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n"
    return pem, f"sha256:{hashlib.sha256(der).hexdigest()}"


# DER tags, and then two encoded object identifiers
_SEQUENCE, _SET, _VERSION, _INTEGER, _UTC_TIME, _UTF8 = 0x30, 0x31, 0xA0, 0x02, 0x17, 0x0C
_OCTETS, _EXTENSIONS, _DNS_NAME, _IP_ADDRESS = 0x04, 0xA3, 0x82, 0x87
_COMMON_NAME, _ALTERNATIVE_NAMES = b"\x06\x03\x55\x04\x03", b"\x06\x03\x55\x1d\x11"
_SHORT = 0x80


@cache
def certificate(begins: int, ends: int, name: str = "", hosts: tuple[str, ...] = ()) -> str:
    """A base64 DER certificate without keys or signatures; only its expiry date, its name and its SANs are read.

    Times are Unix times up to 2049, the limit of UTCTime.
    """
    validity = _element(_SEQUENCE, _time(begins) + _time(ends))
    version, serial, nothing = (
        _element(_VERSION, b"\x02\x01\x02"),
        _element(_INTEGER, b"\x01"),
        _element(_SEQUENCE, b""),
    )
    common_name = _element(_SEQUENCE, _COMMON_NAME + _element(_UTF8, name.encode()))
    subject = _element(_SEQUENCE, _element(_SET, common_name)) if name else nothing
    alternatives = _element(_OCTETS, _element(_SEQUENCE, b"".join(map(_host, hosts))))
    extensions = _element(_EXTENSIONS, _element(_SEQUENCE, _element(_SEQUENCE, _ALTERNATIVE_NAMES + alternatives)))
    # the issuer, the key and the signature are left empty, or out
    fields = version + serial + nothing + nothing + validity + subject + nothing
    to_be_signed = _element(_SEQUENCE, fields + extensions if hosts else fields)
    return b64encode(_element(_SEQUENCE, to_be_signed + nothing)).decode()


def _host(host: str) -> bytes:
    try:
        return _element(_IP_ADDRESS, ip_address(host).packed)
    except ValueError:
        return _element(_DNS_NAME, host.encode())


def _element(tag: int, content: bytes) -> bytes:
    """Encode one DER element: its tag, its length and its content."""
    if len(content) >= _SHORT:
        length = len(content).to_bytes((len(content).bit_length() + 7) // 8)
        return bytes((tag, _SHORT + len(length))) + length + content
    return bytes((tag, len(content))) + content


def _time(seconds: int) -> bytes:
    return _element(_UTC_TIME, datetime.fromtimestamp(seconds, UTC).strftime("%y%m%d%H%M%SZ").encode())
