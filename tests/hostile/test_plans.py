"""Every payload in every text field of a plan, a fixed corpus, and a small share of `make fuzz`."""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import is_dataclass, replace
from pathlib import Path
from typing import Annotated, Any, get_args, get_origin
from unicodedata import category

import pytest
from hypothesis import given, settings

from kubectl_upgrade.documents.codec import decoder, encode, fields_of, members
from kubectl_upgrade.model.plan.types import Text
from kubectl_upgrade.planfile.plan import Plan, PlannedStep, StepEntry
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.review.stage_details import stages
from kubectl_upgrade.steps import STEPS
from tests.hostile.__main__ import CORPUS
from tests.hostile.mutations import mutated_plans
from tests.hostile.payloads import payloads
from tests.hostile.show_plan import NAME, show_plan

PAYLOADS = payloads("/tmp/canary")  # noqa: S108 - never created
PLANS = sorted((Path(__file__).parents[2] / "plans").glob("*.yaml"))
INVISIBLE = {"Cc", "Cf", "Cs", "Cn", "Zl", "Zp"}
# safe for ssh, a shell or a path: no space, no quote, no leading dash, nothing that is expanded
SAFE_WORD = re.compile(r"[A-Za-z0-9_:\[][A-Za-z0-9._,:=+/%\[\]-]*")


def _texts(cls: Any, at: str = "") -> Iterator[tuple[str, Any]]:
    """Every field that can hold text, with its type."""
    for field in fields_of(cls):
        for hint in (field.type, *members(field.type)):
            yield from _of(hint, f"{at}.{field.key}")


def _of(hint: Any, at: str) -> Iterator[tuple[str, Any]]:
    if hint is PlannedStep:
        yield from _texts(StepEntry, at)
        for name, step in STEPS.items():
            yield from _texts(step, f"{at}.{name}")
    elif is_dataclass(hint):
        yield from _texts(hint, at)
    elif get_origin(hint) is tuple:
        yield from _of(get_args(hint)[0], at)
    elif get_origin(hint) is Annotated and get_origin(get_args(hint)[0]) is tuple:
        yield from _of(get_args(get_args(hint)[0])[0], at)
    elif get_origin(hint) is Annotated and get_args(hint)[0] is str:
        yield at, hint


FIELDS = dict(_texts(Plan))


def _takes(hint: Any, text: str) -> bool:
    problems: list[Any] = []
    decoder(hint)(text, (), problems)
    return not problems


def test_there_are_enough_payloads_and_fields() -> None:
    assert len(PAYLOADS) >= 500
    assert len(FIELDS) >= 60
    assert {".cluster.name", ".controlPlanes.address", ".hops.stages.steps.kubeadm-apply.ignorePreflightErrors"} <= {
        *FIELDS
    }


@pytest.mark.slow
def test_fields_accept_only_safe_words_or_free_text() -> None:
    for at, hint in FIELDS.items():
        taken = [text for text in PAYLOADS if _takes(hint, text)]
        if hint == Text:
            assert not [text for text in taken if any(category(char) in INVISIBLE for char in text)], at
        else:
            assert [text for text in taken if not SAFE_WORD.fullmatch(text)] == [], at


@pytest.mark.slow
def test_free_text_does_not_change_any_action() -> None:
    plan = load_checked(PLANS[-1].read_bytes(), NAME)
    assert plan.waivers
    before = list(stages(plan))
    sentences = [text for text in PAYLOADS if _takes(Text, text) and text]
    assert len(sentences) > 300
    for text in sentences[::7]:
        changed = replace(
            plan,
            cluster=replace(plan.cluster, name=text),
            waivers=tuple(replace(waiver, reason=text) for waiver in plan.waivers),
            preflight=tuple(replace(entry, message=text, fix=text) for entry in plan.preflight),
        )
        parse_unchecked = load_checked(json.dumps(encode(changed), ensure_ascii=False).encode(), NAME)
        assert parse_unchecked == changed
        assert list(stages(parse_unchecked)) == before, text


@pytest.mark.parametrize("case", sorted(path.name for path in CORPUS.iterdir()))
def test_the_corpus_is_refused(case: str) -> None:
    assert show_plan((CORPUS / case).read_bytes()) == ""


@pytest.mark.slow
@settings(max_examples=150)
@given(mutated_plans())
def test_hostile_edits_of_real_plans_are_read_or_refused(data: bytes) -> None:
    show_plan(data)


def test_the_guard_stops_processes_and_sockets() -> None:
    """Runs in a separate process, as the guard cannot be removed."""
    script = """
import os, socket, subprocess
from tests.hostile.guard import Forbidden, forbid
attempts = forbid()
for attempt in (lambda: subprocess.run(["true"]), lambda: os.system("true"), os.fork, socket.socket):
    try:
        attempt()
    except Forbidden:
        continue
    raise SystemExit("it went through")
print(len(attempts))
"""
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=False)
    assert (done.stdout, done.returncode) == ("4\n", 0), done.stderr
