"""Time writing, reading and validating the plan file of 5,000 workers."""

import time
from dataclasses import replace

import yaml
from jsonschema import Draft202012Validator

from bench.figures import MIB, median_seconds, print_figure
from kubectl_upgrade.model.plan.inventory import PoolNode
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.schema import schema, validate
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world

WORKERS = 5000


def big_plan() -> Plan:
    """Plan an upgrade of the simulated sample cluster, and put 5,000 workers into the plan's pool."""
    plan = plan_upgrade(loop.run(check_upgrade(simulated_world(sample()), RequestedVersion.parse("v1.35.4"))))
    uid = "00000000-0000-4000-8000-{:012d}"
    nodes = tuple(
        PoolNode(name=f"worker-{i}", uid=uid.format(i), address=f"10.9.{i // 250}.{i % 250 + 1}")
        for i in range(WORKERS)
    )
    return replace(plan, pools=(replace(plan.pools[0], nodes=nodes),))


def main() -> None:
    """Print the figures. PyYAML's C loader with jsonschema reads the same file for comparison."""
    plan = big_plan()
    began = time.perf_counter()
    text = write(plan).encode()
    write_seconds = time.perf_counter() - began
    validator = Draft202012Validator(schema())
    read_seconds, validate_seconds, jsonschema_seconds = median_seconds(
        lambda: load_checked(text, "big.yaml"),
        lambda: validate(text, "big.yaml"),
        lambda: validator.validate(yaml.load(text, Loader=yaml.CSafeLoader)),
    )
    print_figure("plan-read-to-pyyaml-and-jsonschema", read_seconds / jsonschema_seconds, "ratio", "<= 1")
    print_figure("plan-read-5000-workers", read_seconds, "s", "<= 1")
    print_figure("plan-validate-5000-workers", validate_seconds, "s", "<= 2")
    print_figure("plan-write-5000-workers", write_seconds, "s", "<= 1")
    print_figure("plan-size-5000-workers", len(text) / MIB, "MiB", "<= 2")


if __name__ == "__main__":
    main()
