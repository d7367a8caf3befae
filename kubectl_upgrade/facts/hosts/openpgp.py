"""Reads fingerprints and expiry dates from a binary OpenPGP keyring (RFC 4880, version 4 keys).

Signatures are not verified, so the result is only reported. On the node, apt decides what is valid.
"""

import re
from base64 import b64decode
from collections.abc import Iterator, Sequence
from hashlib import sha1

from kubectl_upgrade.model.host.repository_key import SigningKey
from kubectl_upgrade.text.parse_errors import ParseError

# packet tags
_SIGNATURE, _PRIMARY_KEY, _SUBKEY = 2, 6, 14
# types of signature subpackets
_CREATED, _KEY_LIFETIME, _ISSUER, _KEY_FLAGS, _ISSUER_FINGERPRINT = 2, 9, 16, 27, 33
# signature types that may carry a key's lifetime: certifications, subkey binding, direct-key signature
_SELF_SIGNATURES = {0x10, 0x11, 0x12, 0x13, 0x18, 0x1F}
_SIGNS_DATA = 0x02
_VERSION = b"\x04"
# the lowest first byte of a packet header in each format
_OLD_HEADER, _NEW_HEADER = 0x80, 0xC0
# the lowest first byte of a length that takes this many bytes
_TWO_BYTES, _FIVE_BYTES = 192, 255
_ARMORED = re.compile(rb"(?m)^-----BEGIN PGP (?:PUBLIC KEY BLOCK|SIGNATURE)-----\s+(?:\w+: .*\n)*([A-Za-z0-9+/\s]+)")

# the body of a key packet, and those of the signatures that follow it
_SignedKey = tuple[bytes, list[bytes]]


def dearmored(file: bytes) -> bytes:
    """The keys or signatures of a file in binary. ValueError if it is malformed."""
    return b"".join(b64decode(block + b"==") for block in _ARMORED.findall(file)) or file


def signing_keys(keyring: bytes, signature: bytes | None = None) -> tuple[SigningKey, ...]:
    """A keyring's primary keys, or only those that `signature` names. ValueError or IndexError if it is malformed."""
    # each certificate is a primary key followed by its subkeys, and a signature belongs to the key before it
    certificates: list[list[_SignedKey]] = []
    for tag, body in _packets(keyring):
        if tag == _PRIMARY_KEY:
            certificates.append([(body, [])])
        elif tag == _SUBKEY:
            certificates[-1].append((body, []))
        elif tag == _SIGNATURE:
            certificates[-1][-1][1].append(body)
    if signature is not None:
        # every version of the signature format has the key's ID, which is the end of its fingerprint
        certificates = [keys for keys in certificates if any(_fingerprint(key)[-8:] in signature for key in keys)]
    return tuple(_signing_key(primary, subkeys) for primary, *subkeys in certificates if primary[0][:1] == _VERSION)


def _fingerprint(key: _SignedKey) -> bytes:
    return sha1(b"\x99" + (len(key[0]) & 0xFFFF).to_bytes(2) + key[0], usedforsecurity=False).digest()


def _signing_key(primary: _SignedKey, subkeys: Sequence[_SignedKey]) -> SigningKey:
    """The fingerprint and expiry date of a primary key.

    A key with signing subkeys is usable until the last of them expires.
    """
    digest = _fingerprint(primary)
    expiries = [_expiry(primary, digest)]
    signing = [_expiry(key, digest) for key in subkeys if _flags(key, digest) & _SIGNS_DATA]
    if signing and all(signing):
        expiries.append(max(signing))
    return SigningKey(digest.hex().upper(), min(filter(None, expiries), default=None))


def _expiry(key: _SignedKey, fingerprint: bytes) -> int:
    """When the key expires, in seconds since 1970; 0 for never. Bytes 1 to 4 of its packet say when it was created."""
    lifetime = int.from_bytes(_self_signature(key, fingerprint).get(_KEY_LIFETIME, b"")[:4])
    return lifetime and int.from_bytes(key[0][1:5]) + lifetime


def _flags(key: _SignedKey, fingerprint: bytes) -> int:
    return int.from_bytes(_self_signature(key, fingerprint).get(_KEY_FLAGS, b"")[:1])


def _self_signature(key: _SignedKey, fingerprint: bytes) -> dict[int, bytes]:
    """The subpackets of the newest signature that the primary key has made on this key."""
    own = []
    for body in key[1]:
        if body[:1] == _VERSION and body[1] in _SELF_SIGNATURES:
            hashed, rest = _area(body[4:])
            subpackets = _area(rest)[0] | hashed
            if subpackets.get(_ISSUER, subpackets.get(_ISSUER_FINGERPRINT, b""))[-8:] == fingerprint[-8:]:
                own.append(hashed)
    return max(own, key=lambda subpackets: subpackets.get(_CREATED, b""), default={})


def _area(data: bytes) -> tuple[dict[int, bytes], bytes]:
    """The subpackets at the start of `data` by type, and what follows them."""
    area, rest = _split(data[2:], int.from_bytes(data[:2]))
    subpackets = {}
    while area:
        subpacket, area = _sized(area)
        subpackets[subpacket[0] & 0x7F] = subpacket[1:]
    return subpackets, rest


def _packets(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Tag and body of each packet."""
    while data:
        first = data[0]
        if first >= _NEW_HEADER:
            body, data = _sized(data[1:])
            yield first & 0x3F, body
        elif first >= _OLD_HEADER:
            size, data = _split(data[1:], 1 << (first & 3))
            body, data = _split(data, int.from_bytes(size))
            yield first >> 2 & 0x0F, body
        else:
            raise ParseError("not an OpenPGP packet")


def _sized(data: bytes) -> tuple[bytes, bytes]:
    """Split off a body that starts with its length in one, two or five bytes."""
    if data[0] < _TWO_BYTES:
        return _split(data[1:], data[0])
    if data[0] < _FIVE_BYTES:
        return _split(data[2:], (data[0] - _TWO_BYTES << 8) + data[1] + _TWO_BYTES)
    return _split(data[5:], int.from_bytes(data[1:5]))


def _split(data: bytes, size: int) -> tuple[bytes, bytes]:
    if size > len(data):
        raise ParseError("truncated OpenPGP packet")
    return data[:size], data[size:]
