"""A required webhook in a simulated cluster, and the commands that an error offers against one."""

import json
import re
import shlex

from kubectl_upgrade.simulation.resources.api_paths import VALIDATING_WEBHOOKS
from tests.support.admission import Webhook, register_webhook
from tests.support.harm import deploy

NAME = "policy.example.org"


def add_policy_engine(model, kinds, *nodes, spares=(), **fields):
    """The Deployment policy/engine, with a pod on each of these nodes. Its webhook gets the `fields`."""
    deploy(model, "engine", *nodes, space="policy")
    add_webhook(model, NAME, kinds, spares).update(fields)


def add_webhook(model, name, kinds, spares=()):
    """A webhook that policy/engine serves."""
    kinds, spares = frozenset(kinds.split()), frozenset(spares)
    text = 'no endpoints available for service "engine"'
    register_webhook(
        model, Webhook(name=name, kinds=kinds, does="fail", text=text, spares=spares, service="policy/engine")
    )
    return model.store.find(VALIDATING_WEBHOOKS, name)["webhooks"][0]


def patch_commands(advice, policy):
    """The words of each `kubectl patch` in the advice that sets this failurePolicy."""
    lines = re.findall(r"kubectl(?: --\S+ \S+)* patch .*", advice)
    return [shlex.split(line) for line in lines if f'"{policy}"' in line]


def follow(model, advice, policy):
    """Run these commands as the API server would: it merges webhooks by their names."""
    commands = patch_commands(advice, policy)
    assert commands, advice
    for _, _, target, _, patch in commands:
        kind, name = target.split("/")
        assert kind == "validatingwebhookconfiguration"
        webhooks = {one["name"]: one for one in model.store.find(VALIDATING_WEBHOOKS, name)["webhooks"]}
        for entry in json.loads(patch)["webhooks"]:
            webhooks[entry["name"]].update(entry)
