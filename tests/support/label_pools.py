"""Policy files, and simulated clusters whose workers have labels."""

from pathlib import Path

import typer

from kubectl_upgrade.cli.app import Command
from kubectl_upgrade.cli.flag_groups import with_flag_group
from kubectl_upgrade.cli.flags.choices import PlanFlags, PolicyFile
from kubectl_upgrade.cli.policy.choices import Choices, choices_from
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.sample import sample

HEADER = "apiVersion: upgrade-cp/v1\nkind: UpgradePolicy\n"


def labelled(*tiers: str, version: str = "v1.34.4") -> ModelCluster:
    """One control plane, and a worker for each value of the label `tier`. An empty value means no label."""
    model = sample(1, len(tiers), version)
    for number, tier in enumerate(tiers, 1):
        if tier:
            label(model, f"w{number}", "tier", tier)
    return model


def label(model: ModelCluster, node: str, key: str, value: str) -> None:
    found = model.node_object(model.nodes[node])
    found["metadata"]["labels"][key] = value
    model.store.touch(found)


def write_policy(text: str, header: str = HEADER) -> None:
    """Write upgrade.yaml in the working directory."""
    Path("upgrade.yaml").write_text(header + text)


def choices_of(*words: str) -> Choices:
    """What the flags of `plan` make of this command line."""
    found = []
    app = typer.Typer(add_completion=False)

    @app.command(cls=Command)
    @with_flag_group("flags", PlanFlags)
    def plan(*, invocation: typer.Context, flags: PlanFlags, policy: PolicyFile = None) -> None:
        with choices_from(flags, policy, invocation) as choices:
            found.append(choices)

    app(list(words), standalone_mode=False)
    return found[0]


def policy_choices(text: str, *words: str) -> Choices:
    write_policy(text)
    return choices_of("-f", "upgrade.yaml", *words)
