"""Reads and writes repair plans, and refuses those that are unsafe."""

from collections.abc import Iterator

from kubectl_upgrade.documents.codec import decoder, encode
from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.documents.yaml import Document
from kubectl_upgrade.documents.yaml_writer import write_yaml
from kubectl_upgrade.planfile.plan import REPAIR_KIND, Plan
from kubectl_upgrade.planfile.read import checked_plan, document_of, refuse, unchecked_plan
from kubectl_upgrade.repair.plans.order import stages_for
from kubectl_upgrade.repair.plans.plan import GONE, MEMBERS, EtcdRepair, Renewal, RepairPlan, is_node_address

_HEADER = """\
# A repair of the control plane. `apply` repeats the diagnosis, and runs the stages only if it leads to the same repair.
#   kubectl upgrade-cp show PLAN                        review it, including what will be lost
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed"""


def write_repair(plan: RepairPlan) -> str:
    """The text of the plan's file."""
    return "".join(f"{line}\n" for line in (_HEADER, *write_yaml(encode(plan))))


def is_repair(document: Document) -> bool:
    """Whether the document claims to be a repair plan."""
    return isinstance(document.data, dict) and document.data.get("kind") == REPAIR_KIND


def load_any(data: bytes, name: str, *, checked: bool = True, for_review: bool = False) -> Plan | RepairPlan:
    """Read a plan of either kind. Without `checked`, or `for_review`, the result may be shown, but never applied."""
    document = document_of(data, name)
    if is_repair(document):
        return repair_plan(document, name, checked=checked)
    return checked_plan(document, name, for_review=for_review) if checked else unchecked_plan(document, name)


def repair_plan(document: Document, name: str, *, checked: bool = True) -> RepairPlan:
    """Convert a document to a repair plan. PlanError lists its problems."""
    problems: list[Problem] = []
    plan: RepairPlan = decoder(RepairPlan)(document.data, (), problems)
    refuse(problems or ([*_violations(plan)] if checked else []), document, name)
    return plan


def _violations(plan: RepairPlan) -> Iterator[Problem]:
    nodes = (*plan.control_planes, *plan.workers)
    if len(plan.nodes) != len(nodes) or len({node.address for node in nodes}) != len(nodes):
        yield Problem(("controlPlanes",), "two nodes have the same name or address")
    for node in nodes:
        if not is_node_address(node.address):
            yield Problem(("controlPlanes",), f"{node.address} cannot be the address of {node.name}")
    renewal, etcd = plan.renewal or Renewal(), plan.etcd or EtcdRepair()
    named = {*renewal.together, *renewal.in_turn, *renewal.keep_stopped, *etcd.healthy, *etcd.rejoin}
    named |= {copy.node for copy in etcd.restore.copies} if etcd.restore else set()
    for name in sorted(named - {node.name for node in plan.control_planes}):
        yield Problem(("controlPlanes",), f"the plan repairs {name}, which is not one of its control planes")
    if plan.etcd:
        yield from (Problem(("etcd",), message) for message in _etcd_violations(plan, etcd))
    if plan.stages != stages_for(plan):
        yield Problem(("stages",), "these are not the stages of this repair", "the stages of a repair cannot be edited")


def _etcd_violations(plan: RepairPlan, etcd: EtcdRepair) -> Iterator[str]:
    if etcd.gone and not plan.waivers:
        yield f"a control plane counts as gone only with a waiver for {GONE}"
    if set(etcd.gone) & set(plan.nodes) or set(etcd.healthy) & set(etcd.rejoin):
        yield "a node cannot be both kept and replaced"
    kept = {node.address for node in plan.nodes.values()}
    for node in etcd.gone_addresses:
        if node.name not in etcd.gone or node.address in kept or not is_node_address(node.address):
            yield f"{node.address} cannot be the address of a control plane that is gone"
    if etcd.restore is None and not etcd.healthy:
        yield "without a restore, the repair needs a healthy control plane"
    if etcd.restore and etcd.restore.source == MEMBERS and etcd.restore.despite_quorum:
        yield "an etcd that has quorum is restored only from a snapshot that you have chosen"
