"""A page of an API list. It decodes one item at a time, and only the fields that are read."""

from collections.abc import Iterator
from typing import Any

import msgspec

from kubectl_upgrade.world import Json

_SHOWN = 200


class NoListError(Exception):
    """The answer is not a list in JSON. The text says why, and quotes its beginning."""


class _Page(msgspec.Struct):
    items: list[msgspec.Raw] | None
    metadata: dict[str, Any] | None = None


class ListPage:
    """Iterate over it for the items. `token` requests the next page, and is empty on the last one."""

    def __init__(self, body: bytes, shape: type[Any]) -> None:
        """`shape` is that of Cluster.list_mapped. NoListError when the body is not a list, also while iterating."""
        page = _decoded(_PAGE, body)
        self._items: list[msgspec.Raw] = page.items or []
        self._item = msgspec.json.Decoder(shape)
        self.token: str = (page.metadata or {}).get("continue") or ""

    def __iter__(self) -> Iterator[Json]:
        return (_decoded(self._item, item) for item in self._items)


_PAGE = msgspec.json.Decoder(_Page)


def _decoded(decoder: msgspec.json.Decoder[Any], text: bytes | msgspec.Raw) -> Any:
    try:
        return decoder.decode(text)
    except msgspec.MsgspecError as error:
        raise NoListError(f"{error}: {bytes(memoryview(text)[:_SHOWN]).decode(errors='replace')}") from error


def reduce_to_shape(obj: Json, shape: type[Any]) -> Json:
    """Reduce an object to the fields of this shape, as a list does."""
    made: Json = msgspec.convert(obj, shape)
    return made
