"""Decodes the JSON that a run stores in annotations, which anybody who may write them can have changed."""

import msgspec


def decode_json[T](text: str, kind: type[T]) -> T | None:
    """None if the text is missing, or is not JSON of this type."""
    try:
        return msgspec.json.decode(text, type=kind)
    except msgspec.DecodeError:
        return None
