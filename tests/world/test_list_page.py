"""ListPage parses one page of a list, with whole items or only the fields that are read."""

import json
from typing import Any, TypedDict

import pytest

from kubectl_upgrade.facts.nodes import node_object
from kubectl_upgrade.facts.pods.read import moving_pod, must_move
from kubectl_upgrade.facts.shapes import NodeShape, PodShape
from kubectl_upgrade.simulation.controllers.status import copy_with_status
from kubectl_upgrade.simulation.resources.api_paths import NODES, PODS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.world.api.list_page import ListPage, NoListError, reduce_to_shape

ITEMS: list[dict[str, Any]] = [
    {"metadata": {"name": "ä🙂", "labels": {'a"b\\': "]}"}}, "n": -1.5e3},
    {"metadata": {"name": "items", "items": []}, "spec": {"continue": "no"}},
    {},
]


class Named(TypedDict, total=False):
    name: str


class Thing(TypedDict, total=False):
    metadata: Named


def read(page: dict[str, Any] | bytes, shape: type[Any] = dict) -> tuple[list[Any], str]:
    body = page if isinstance(page, bytes) else json.dumps(page, ensure_ascii=False).encode()
    made = ListPage(body, shape)
    return list(made), made.token


def test_items_and_the_continue_token_are_read() -> None:
    page = {"kind": "NodeList", "metadata": {"continue": "t", "remainingItemCount": 12}, "items": ITEMS}
    assert read(page) == (ITEMS, "t")


def test_the_metadata_may_come_last() -> None:
    # as for custom resources, whose keys are sorted
    assert read({"apiVersion": "v1", "items": ITEMS, "metadata": {"continue": "t"}, "n": 12}) == (ITEMS, "t")


@pytest.mark.parametrize("page", [{"items": None, "metadata": {}}, {"items": [], "metadata": None}, {"items": []}])
def test_an_empty_list_is_read(page: dict[str, Any]) -> None:
    assert read(page) == ([], "")


def test_only_fields_of_the_shape_are_kept() -> None:
    items, _ = read({"items": ITEMS}, Thing)
    assert items == [{"metadata": {"name": "ä🙂"}}, {"metadata": {"name": "items"}}, {}]
    assert [reduce_to_shape(item, Thing) for item in ITEMS] == items


def test_shapes_contain_every_field_that_facts_read() -> None:
    """A field that is read but missing from its shape would be absent on every real cluster, and only there."""
    model = sample(3, 2, "v1.34.4")
    nodes = [copy_with_status(model, NODES, node) for node in model.store.within(NODES)]
    assert [node_object(reduce_to_shape(node, NodeShape)) for node in nodes] == [node_object(node) for node in nodes]
    pods = [copy_with_status(model, PODS, pod) for pod in model.store.within(PODS)]
    assert any(map(must_move, pods))
    for pod in pods:
        less = reduce_to_shape(pod, PodShape)
        assert must_move(less) == must_move(pod)
        assert moving_pod(less, ()) == moving_pod(pod, ())


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"<html>busy</html>", "<html>"),
        (b"", "truncated"),
        (b'{"kind": "Status", "metadata": {}}', "missing required field `items`"),
        (b'{"items":[{"n":1},{"n"', "truncated"),
        (b'{"items":[{"n":1}', "truncated"),
        (b'{"items":[{"n":1}]', "truncated"),
        (b'{"items":[{"n":1} {"n":2}]}', '{"n":2}'),
        (b'{"items":[{"n":"\xff"}]}', "UTF-8"),
        (b'["items"]', "array"),
    ],
)
def test_a_malformed_page_is_an_error(data: bytes, message: str) -> None:
    with pytest.raises(NoListError, match=message.replace("{", r"\{")):
        read(data + b" " * 1000)


def test_an_error_shows_only_the_beginning() -> None:
    with pytest.raises(NoListError) as error:
        read(b"busy " * 1000)
    assert len(str(error.value)) < 300
