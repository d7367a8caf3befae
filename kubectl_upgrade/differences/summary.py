"""Groups the differences of all nodes, and says which are not shown and why."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from kubectl_upgrade.differences.compare import CONFIG_MAP, Lines, shows_differences
from kubectl_upgrade.differences.kubelet import CONFIG
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Hop, Plan, Stage
from kubectl_upgrade.planfile.stages.targets import targets_of_hop
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.kubeadm import KeepSettings, KubeadmUpgrade
from kubectl_upgrade.steps.maintenance.renewal import ReconfigureNode
from kubectl_upgrade.steps.software.binaries import TryControlPlane, TryKubelet
from kubectl_upgrade.steps.targets import Target
from kubectl_upgrade.text.formatting import natural_sort_key

# if a document differs in more ways than this, only the nodes of the rarest ones are named
MAX_VARIANTS = 10
_CONFIG_MAPS, _NOT_REPORTED = "ConfigMaps", "the trial did not report them"
_KUBELETS, _CONTROL_PLANES = "kubelet configurations", "manifests and ConfigMaps"


@dataclass(frozen=True, slots=True, kw_only=True)
class Document:
    """A file that changes in the same way on these nodes, or a ConfigMap."""

    version: str
    """the target of the hop"""
    name: str
    nodes: tuple[str, ...]
    """empty for a ConfigMap"""
    lines: Lines


@dataclass(frozen=True, slots=True, kw_only=True)
class Kept:
    """Settings that the plan keeps on these nodes, which is why no difference removes them."""

    settings: tuple[str, ...]
    nodes: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class NotShown:
    """Differences that are not known."""

    version: str
    what: str
    nodes: tuple[str, ...] = ()
    reason: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Differences:
    """What a plan changes, as far as its trials have rendered that."""

    changed: list[Document] = field(default_factory=list)
    unchanged: list[Document] = field(default_factory=list)
    kept: list[Kept] = field(default_factory=list)
    omitted: list[NotShown] = field(default_factory=list)

    def __bool__(self) -> bool:
        return bool(self.changed or self.unchanged or self.omitted)


def differences_of(
    plan: Plan, comparisons: Mapping[str, journal_event.Differences], *, before_run: bool
) -> Differences:
    """Summarize the comparisons, which are given by step ID. `before_run`: they are those of `prepare`."""
    summary = Differences()
    for number, hop in enumerate(plan.hops):
        version = str(hop.to)
        if plan.is_rollback:
            why = "a rollback restores them from its backups"
            summary.omitted.append(NotShown(version=version, what=f"{_KUBELETS}, {_CONTROL_PLANES}", reason=why))
        elif number and before_run:
            why = "it starts from the result of the hop before it; the run's report will have its differences"
            summary.omitted.append(NotShown(version=version, what=f"the hop to {version}", reason=why))
        else:
            stages = list(zip(hop.stages, targets_of_hop(plan, hop), strict=True))
            _OneHop(hop, stages, before_run).add_to(summary, comparisons)
    return summary


@dataclass(frozen=True, slots=True)
class _OneHop:
    """Summarizes the trials of one hop."""

    hop: Hop
    stages: list[tuple[Stage, tuple[Target, ...]]]
    before_run: bool

    def add_to(self, summary: Differences, comparisons: Mapping[str, journal_event.Differences]) -> None:
        """Add this hop's changed and unchanged documents, its kept settings, and what cannot be shown, to `summary`."""
        version = str(self.hop.to)
        documents: defaultdict[str, dict[str, journal_event.Differences]] = defaultdict(dict)
        missing = defaultdict[tuple[str, str], list[str]](list, {gap: [] for gap in self._without_trial()})
        for step, step_id, why_absent in self._trials():
            comparison, node = comparisons.get(str(step_id)), step_id.target
            if comparison is None:
                missing[_subject(step), why_absent].append(node)
                continue
            for name in comparison.differences:
                documents[name][node] = comparison
            for gap in _gaps(step, comparison):
                missing[gap].append(node)
        if any(name.startswith(CONFIG_MAP) for name in documents):  # one node's trial reports them for all
            missing.pop((_CONFIG_MAPS, _NOT_REPORTED), None)
        for name in sorted(documents, key=lambda name: (name.startswith(CONFIG_MAP), name)):
            variants = _variants(version, name, documents[name])
            for variant in variants[:MAX_VARIANTS]:
                (summary.changed if variant.lines else summary.unchanged).append(variant)
            for variant in variants[MAX_VARIANTS:]:
                missing[name, f"only its {MAX_VARIANTS} most common differences are shown"] += variant.nodes
        summary.omitted.extend(
            NotShown(version=version, what=what, nodes=tuple(sorted(nodes, key=natural_sort_key)), reason=why)
            for (what, why), nodes in missing.items()
        )
        if documents:
            summary.kept.extend([kept for kept in self._kept() if kept not in summary.kept])

    def _kept(self) -> Iterator[Kept]:
        for stage, targets in self.stages:
            for keep in stage.steps_of(KeepSettings):
                if keep.settings:
                    yield Kept(settings=tuple(keep.settings), nodes=tuple(target.name for target in targets))

    def _trials(self) -> Iterator[tuple[Step, StepId, str]]:
        """Each trial on a node that this hop changes, and why it would have no result."""
        changed = {target.name for stage, targets in self.stages if not stage.is_non_disruptive for target in targets}
        why = "the trial has not passed" if self.before_run else "this run's journal has no result of the trial"
        reached = self.before_run
        for stage, targets in self.stages:
            if reached and not stage.is_non_disruptive:
                reached = False
                why = f"the trial runs after the stage {stage.stage}, which changes the cluster; see the run's report"
            for planned in stage.steps:
                if not shows_differences(planned.step):
                    continue
                for target in targets:
                    if target.name in changed:
                        yield planned.step, StepId(str(self.hop.to), stage.stage, target.name, planned.name), why

    def _without_trial(self) -> Iterator[tuple[str, str]]:
        """What cannot be shown because the hop has no trial for it, and the reason."""
        upgrades = self.hop.steps_of(KubeadmUpgrade)
        # a reconfiguration that changes no manifest needs no try-control-plane
        reconfigures_untried = self.hop.steps_of(ReconfigureNode) and not self.hop.steps_of(TryKubelet)
        for what, step in ((_KUBELETS, TryKubelet), (_CONTROL_PLANES, TryControlPlane)):
            if (upgrades or reconfigures_untried) and not self.hop.steps_of(step):
                yield what, f"the plan has no step {step.NAME}, as with --no-trial"


def _subject(step: Step) -> str:
    return _KUBELETS if isinstance(step, TryKubelet) else _CONTROL_PLANES


def _gaps(step: Step, comparison: journal_event.Differences) -> Iterator[tuple[str, str]]:
    """What a trial that has passed does not show, and why."""
    yield from ((_KUBELETS if name == CONFIG else name, why) for name, why in comparison.not_shown.items())
    why = f"the trial was skipped: {comparison.skipped}" if comparison.skipped else _NOT_REPORTED
    names = [*comparison.differences, *comparison.not_shown]
    if not names:
        yield _subject(step), why
    elif isinstance(step, TryControlPlane) and step.add_ons and not any(name.startswith(CONFIG_MAP) for name in names):
        yield _CONFIG_MAPS, why


def _variants(version: str, name: str, nodes: Mapping[str, journal_event.Differences]) -> list[Document]:
    """The distinct differences of a document, the most common first. Placeholders appear only where they are needed."""
    is_config_map = name.startswith(CONFIG_MAP)
    lines_on = {node: tuple(comparison.differences[name]) for node, comparison in nodes.items()}
    alike: defaultdict[Lines, list[str]] = defaultdict(list)
    for node in sorted(nodes, key=natural_sort_key):
        alike[_anonymous(lines_on[node], {} if is_config_map else nodes[node].identity)].append(node)
    variants = []
    for anonymous, names in sorted(alike.items(), key=lambda item: -len(item[1])):
        exact = {lines_on[node] for node in names}
        lines = exact.pop() if len(exact) == 1 else anonymous
        on = () if is_config_map and len(alike) == 1 else tuple(names)
        variants.append(Document(version=version, name=name, nodes=on, lines=lines))
    return variants


def _anonymous(lines: Lines, identity: Mapping[str, str]) -> Lines:
    """Replace the node's own name, address and similar values with their placeholders."""
    if not identity:
        return lines
    values = "|".join(map(re.escape, sorted(identity, key=len, reverse=True)))
    pattern = re.compile(rf"(?<![\w.-])(?:{values})(?![\w.-])")
    return tuple(pattern.sub(lambda match: identity[match[0]], line) for line in lines)
