"""Random spellings of a YAML document, and a way to run the readers of nodes on them."""

import json
import re
import subprocess
from random import Random

import yaml

from kubectl_upgrade import node


def seeded(count):
    """The same generators in every run, one for each case."""
    return map(Random, range(count))


def spelled(value, random):
    """The value as YAML or JSON, in one of the ways in which people and their tools write it."""
    if random.random() < 0.15:
        text = json.dumps(value, indent=random.choice([None, 2, "\t"]), ensure_ascii=random.random() < 0.5) + "\n"
    else:
        # an object that occurs twice in the value becomes an anchor and an alias
        tree = yaml.SafeDumper(None, sort_keys=random.random() < 0.5).represent_data(value)
        _restyle(tree, random)
        layout = {"indent": random.choice([2, 3, 4]), "width": random.choice([20, 80, 1000])}
        text = yaml.serialize(tree, Dumper=yaml.SafeDumper, allow_unicode=random.random() < 0.5, **layout)
        if not re.search(r": [|>]|- [|>]|\n\n", text):
            text = _edited(text, random)
        header = random.choice(["", "", "---\n", "# managed by Ansible\n--- # v2\n", "%YAML 1.1\n---\n"])
        text = header + text.removesuffix("...\n") + random.choice(["", "", "---\n", "...\n", "---\nkind: Other\n"])
    return text.replace("\n", "\r\n") if random.random() < 0.2 else text


def _restyle(tree, random):
    if isinstance(tree, yaml.ScalarNode):
        if tree.tag.endswith(":str"):
            tree.style = random.choice([None] * 6 + ["'", '"', "|", ">"])
        return
    tree.flow_style = random.random() < 0.2
    for item in tree.value:
        for part in item if isinstance(item, tuple) else (item,):
            _restyle(part, random)


def _edited(text, random):
    """Add what only people write: blanks before colons, comments, empty lines, and an indentation of the whole file."""

    def top_level_key(found):
        return random.choice(["", "", "\n", f"# {found[1]}: old\n"]) + found[1] + random.choice([":", ":", " :"])

    text = re.sub(r"(?m)^([A-Za-z-]+):(?=\s)", top_level_key, text)
    return re.sub(r"(?m)^(?=.)", "  ", text) if random.random() < 0.2 else text


def run_script(script, directory):
    """Run a script, which may include libraries, in a directory. Return its output; it must print no error."""
    text = node.inline_libraries(f"set -u\nSLOWNESS=1 UPGRADE_CP_KEEP=.\nexport LC_ALL=C\n{script}")
    done = subprocess.run(["sh"], input=text.encode(), cwd=directory, capture_output=True, check=False, timeout=120)
    assert done.stderr == b""
    return done.stdout.decode()
