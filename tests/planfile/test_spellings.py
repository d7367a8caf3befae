"""Fields that got a clearer name can be written with either name."""

import pytest
import yaml
from jsonschema import Draft202012Validator

from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.schema import schema, validate
from tests.support.plan_edits import PLANS

TEXT = (PLANS / "three-control-planes.yaml").read_text()
RENAMED = [
    ("workersInParallel: true", "parallel: true", "\n    "),
    ("workersAtOnce: 2", "atOnce: 2", "\n    "),
    ("repeatPreflight: false", "preflight: false", ", "),
    ("before: v1.37.3", "version: v1.37.3", ", "),
]


@pytest.mark.slow
@pytest.mark.parametrize(("new", "old", "separator"), RENAMED)
def test_either_name_gives_the_same_digest_and_both_are_refused(new, old, separator):
    assert new in TEXT
    assert digest(validate(TEXT.replace(new, old).encode(), "p")) == digest(validate(TEXT.encode(), "p"))
    both = TEXT.replace(new, new + separator + old)
    with pytest.raises(PlanError, match=f"{new.partition(':')[0]} and {old.partition(':')[0]}"):
        validate(both.encode(), "p")
    assert not Draft202012Validator(schema()).is_valid(yaml.load(both, yaml.CSafeLoader))


@pytest.mark.parametrize("name", ["workersInParallel", "parallel"])
def test_an_unsafe_edit_is_reported_at_the_name_in_the_file(name):
    text = TEXT.replace("stage: other-control-planes\n", f"stage: other-control-planes\n    {name}: true\n")
    line = text[: text.index("stage: other-control-planes\n")].count("\n") + 2
    with pytest.raises(PlanError, match=rf"p:{line}:\d+: \S+\.{name}: "):
        validate(text.encode(), "p")
