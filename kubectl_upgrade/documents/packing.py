"""Packs data into one word, for a comment that people need not read."""

import re
import zlib
from base64 import b32decode, b32encode

from kubectl_upgrade.documents.limits import MAX_BYTES

# Base32 with rare letters in place of its digits, so that a search and replace for `600` or `w3` cannot damage it
_DIGITS, _LETTERS = "234567", "jkqxyz"
_COMMENT = re.compile(r"\s*+#[ \t]*+([A-Za-z]++)")


def pack(data: bytes) -> str:
    """Compress the data into a word that consists of letters."""
    word = b32encode(zlib.compress(data, zlib.Z_BEST_COMPRESSION)).decode()
    return word.rstrip("=").translate(str.maketrans(_DIGITS, _LETTERS))


def unpack(word: str, dictionary: bytes = b"") -> bytes:
    """The reverse of `pack`. Empty if the word is damaged, or expands to more than a document may have.

    `dictionary`: zlib's preset dictionary, if the data was compressed with one.
    """
    decompressor = zlib.decompressobj(zdict=dictionary)
    try:
        compressed = b32decode(word.translate(str.maketrans(_LETTERS, _DIGITS)) + "=" * (-len(word) % 8))
        data = decompressor.decompress(compressed, MAX_BYTES)
    except ValueError, zlib.error:
        return b""
    return data if decompressor.eof else b""


def word_after(heading: str, text: str) -> str:
    """The word in the comment that follows the last such heading. Empty if there is none."""
    _, found, rest = text.rpartition(heading)
    comment = _COMMENT.match(rest)
    return comment[1] if found and comment else ""
