"""Parses the certificates on a node, mainly for their expiry dates."""

from base64 import b64decode
from datetime import UTC, datetime
from ipaddress import ip_address

from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.model.host.certificates import Certificate, CertificateAuthority, Certificates
from kubectl_upgrade.text.parse_errors import ParseError


@parser
def certificates(lines: Lines) -> Certificates:
    """Certificates of kubeadm and of the kubelet on a node."""
    return Certificates(
        now=int(lines.one("now")),
        certificates=tuple(map(_certificate, lines.all("certificate"))),
        authorities=tuple(map(_authority, lines.all("authority"))),
        serving_ends=next((validity(b64decode(text, validate=True))[1] for text in lines.all("kubelet-serving")), None),
    )


def _certificate(line: str) -> Certificate:
    """Parse `NAME CA BASE64`, where CA is `-` if none is named, and BASE64 is the certificate in DER form."""
    name, authority, text = line.split(" ")
    der = b64decode(text, validate=True)
    begins, ends = validity(der)
    return Certificate(
        name=name,
        authority="" if authority == "-" else authority,
        begins=begins,
        ends=ends,
        names=host_names(der) if name == _APISERVER else (),
    )


def _authority(line: str) -> CertificateAuthority:
    """Parse `NAME yes|no BASE64`. The second word says whether the node has the CA's key."""
    name, key, text = line.split(" ")
    if key not in {"yes", "no"}:
        raise ParseError(f"the key of {name} is {key!r}, neither yes nor no")
    return CertificateAuthority(name=name, key=key == "yes", ends=validity(b64decode(text, validate=True))[1])


_APISERVER = "apiserver"
_CONSTRUCTED_0, _UTC_TIME = 0xA0, 0x17
# the extensions of a certificate, and id-ce-subjectAltName, 2.5.29.17, with two kinds of names (RFC 5280, 4.2.1.6)
_EXTENSIONS, _ALTERNATIVE_NAMES = 0xA3, b"\x55\x1d\x11"
_DNS_NAME, _IP_ADDRESS = 0x82, 0x87
# id-at-commonName, 2.5.4.3
_COMMON_NAME = b"\x55\x04\x03"
# a length above 127 is preceded by the number of its bytes
_LONG = 0x80
_FORMATS = {_UTC_TIME: "%y%m%d%H%M%SZ", 0x18: "%Y%m%d%H%M%SZ"}
# in a two-digit year, 50 and above means 19xx, whereas Python uses 69 and above
_CENTURY, _PIVOT = 100, 2050


def validity(der: bytes) -> tuple[int, int]:
    """notBefore and notAfter of a DER certificate (RFC 5280, 4.1), in seconds since 1970. ValueError if invalid."""
    begins, ends = _elements(_fields(der)[0])
    return _time(*begins), _time(*ends)


def common_name(der: bytes) -> str:
    """The common name of its subject. Raises ValueError if it has none."""
    for _, names in _elements(_fields(der)[1]):
        for _, pair in _elements(names):
            (_, kind), (_, name) = _elements(pair)
            if kind == _COMMON_NAME:
                return name.decode()
    raise ParseError("the subject of a certificate has no common name")


def host_names(der: bytes) -> tuple[str, ...]:
    """Host names and addresses for which a certificate in DER form is valid."""
    # the fields of tbsCertificate, which is the first element in the outer SEQUENCE
    parts = _elements(_elements(_elements(der)[0][1])[0][1])
    extensions = [
        extension for tag, part in parts if tag == _EXTENSIONS for _, extension in _elements(_elements(part)[0][1])
    ]
    names = []
    for extension in extensions:
        (_, kind), *_, (_, value) = _elements(extension)
        if kind != _ALTERNATIVE_NAMES:
            continue
        for tag, name in _elements(_elements(value)[0][1]):
            if tag == _DNS_NAME:
                names.append(name.decode("ascii"))
            elif tag == _IP_ADDRESS:
                names.append(str(ip_address(name)))
    return tuple(names)


def _fields(der: bytes) -> tuple[bytes, bytes]:
    """The contents of a DER certificate's fields `validity` and `subject`."""
    fields = _elements(_elements(_elements(der)[0][1])[0][1])
    # version, which may be left out; serial number, signature algorithm, issuer; then the validity
    place = 4 if fields[0][0] == _CONSTRUCTED_0 else 3
    return fields[place][1], fields[place + 1][1]


def _elements(der: bytes) -> list[tuple[int, bytes]]:
    """Split consecutive DER elements, each a tag, a length and a content, into pairs of tag and content."""
    elements = []
    at = 0
    while at < len(der):
        tag, length, at = der[at], der[at + 1], at + 2
        if length >= _LONG:
            size = length - _LONG
            length, at = int.from_bytes(der[at : at + size]), at + size
        if at + length > len(der):
            raise ParseError("a certificate is truncated")
        elements.append((tag, der[at : at + length]))
        at += length
    return elements


def _time(tag: int, content: bytes) -> int:
    if tag not in _FORMATS:
        raise ParseError(f"a time in a certificate has tag {tag:#x}")
    moment = datetime.strptime(content.decode("ascii"), _FORMATS[tag]).replace(tzinfo=UTC)
    if tag == _UTC_TIME and moment.year >= _PIVOT:
        moment = moment.replace(year=moment.year - _CENTURY)
    return int(moment.timestamp())
