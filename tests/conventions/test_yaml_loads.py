"""All YAML that the product reads passes a guard."""

import re
from pathlib import Path

import pytest

PRODUCT = Path(__file__).parents[2] / "kubectl_upgrade"
_READER = r"(?:\w*load(?:_all)?|parse|scan|compose(?:_all)?|\w*Loader)\b"
_LOAD = re.compile(
    rf"\byaml\.{_READER}|^ *from yaml\S* import (?:\(|.*\b{_READER})|import yaml as|ruamel", re.MULTILINE
)
# the last one lets the guard measure a text before ruamel.yaml edits it
_GUARDED = {"yaml.py", "guarded_yaml.py", "kubeadm_config_edits.py"}


def test_only_the_guards_load_yaml():
    loading = [path.name for path in PRODUCT.rglob("*.py") if _LOAD.search(path.read_text())]
    assert sorted(loading) == sorted(_GUARDED), "Load YAML with documents/guarded_yaml.py."


@pytest.mark.parametrize(
    ("line", "refused"),
    [
        ("yaml.safe_load(text)", True),
        ("yaml.load_all(text, loader)", True),
        ("yaml.CSafeLoader(text).get_data()", True),
        ("from yaml import dump, safe_load", True),
        ("from ruamel.yaml import YAML", True),
        ("yaml.safe_dump(value)", False),
        ("from yaml import safe_dump", False),
    ],
)
def test_which_lines_count_as_loading(line, refused):
    assert bool(_LOAD.search(line)) == refused
