"""Generates docs/reference/rules.md from the rules of each Kubernetes minor version."""

from collections.abc import Iterator
from pathlib import Path

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import known_minors, rules_for
from kubectl_upgrade.rules.rule_types import Rules

PUBLISHED = Path(__file__).parents[1] / "docs/reference/rules.md"
_HEAD = """\
# Rules for each minor version

`make docs` generates this page from [kubectl_upgrade/rules](../../kubectl_upgrade/rules), which has a file for each
minor version that you can upgrade to. The [checks](checks.md) apply these rules to your cluster and tell you what to
fix.
Use this page to plan ahead. Every line links to its source.
"""


def page() -> str:
    """The text of the page, with the newest minor first."""
    found = (rules_for(Version.parse(f"v{minor}.0")) for minor in reversed(known_minors()))
    return _HEAD + "".join(f"\n{part}\n" for rules in found if rules for part in _section(rules))


def _section(rules: Rules) -> Iterator[str]:
    yield f"## {rules.minor}"
    if end := rules.end_of_life:
        yield f"End of life: {end.date} ([source]({end.source}))."
    yield "\n".join(f"- {line}" for line in (*_needs(rules), *_changes(rules), *_undrained(rules), *_removes(rules)))


def _needs(rules: Rules) -> Iterator[str]:
    if rules.cgroup_v1 == "refused":
        yield "The kubelet does not start on cgroup v1 unless `failCgroupV1: false` is set."
    if etcd := rules.etcd:
        better = f", preferably {etcd.better.bare}" if etcd.better else ""
        yield f"**etcd** {etcd.minimum.bare} or later is required first{better}: {etcd.why} ([source]({etcd.source}))."
        if single := etcd.single_member:
            yield f"A **single member** needs only {single.minimum.bare}: {single.why} ([source]({single.source}))."
    if kernel := rules.kernel:
        what = "refuses" if kernel.kubeadm == "refuses" else "warns about"
        yield f"**Linux** {kernel.minimum}: kubeadm {what} older kernels ([source]({kernel.source}))."
    if containerd := rules.containerd.recommended:
        lines = ", ".join(line.minimum.bare for line in containerd.lines)
        earlier = f", as for v{containerd.published_for}" if containerd.published_for else ""
        reasons = "".join(f" {line.why}." for line in containerd.lines if line.why)
        recommended = f"or a later patch release is recommended{earlier}"
        yield f"**containerd** {lines} {recommended} ([source]({containerd.source})).{reasons}"
    if refused := rules.containerd.refused:
        yield f"The kubelet refuses containerd older than {refused.below.bare} ([source]({refused.source}))."
    if losing := rules.containerd.losing:
        below = losing.below.bare
        yield (
            f"containerd older than {below} still works, but a later minor version will reject it "
            f"([source]({losing.source}))."
        )


def _changes(rules: Rules) -> Iterator[str]:
    for mode in rules.deprecated_proxy_modes:
        yield (
            f"**kube-proxy**'s {mode.mode} mode is deprecated. v{mode.disabled_in} disables it unless the feature gate "
            f"`{mode.gate}` is set, and v{mode.removed_in} removes it ([source]({mode.source}))."
        )
    if default := rules.next_proxy_default:
        yield f"**kube-proxy**'s default mode becomes {default.mode} in v{default.since} ([source]({default.source}))."
    for conversion in rules.kubelet_conversions:
        yield (
            f"The kubelet converts {conversion.what} to the format that v{conversion.required_by} requires, so workers "
            f"cannot skip this conversion ([source]({conversion.source}))."
        )
    for first in rules.created_first:
        what = f"New API servers create {first.resource} before they become ready"
        yield f"{what}, so webhooks must not reject them ([source]({first.source}))."
    if last := rules.last_id:
        refuses = "the kubelet does not start if its range in /etc/subuid includes the last ID, 4294967295"
        yield f"Since {last.since}, {refuses} ([source]({last.source}))."
    if docker := rules.cri_dockerd:
        yield (
            f"With **cri-dockerd** up to at least {docker.last_affected.bare}, `kubectl exec` and `attach` fail unless "
            f"the feature gate `{docker.gate}` is off ([source]({docker.source}))."
        )
    for patch in rules.bad_patches:
        yield f"**{patch.version}** has a known defect: {patch.why}; {patch.fix} ([source]({patch.source}))."
    for note in rules.notes:
        yield f"Since {note.since}, {note.what}: {note.fix} ([source]({note.source}))."


def _undrained(rules: Rules) -> Iterator[str]:
    if rules.undrained.tested:
        yield "`--no-drain` is allowed for the upgrade from the previous minor version."
    for hazard in rules.undrained.hazards:
        releases = f"from {hazard.first} to {hazard.last}" if hazard.last else f"since {hazard.first}"
        yield f"**Without a drain**, {releases}, {hazard.what}: {hazard.fix} ([source]({hazard.source}))."


def _removes(rules: Rules) -> Iterator[str]:
    """One line for all removals with the same fix and source."""
    lines: dict[tuple[str, str], list[str]] = {}
    for flag in rules.removed_flags:
        lines.setdefault((f"Removed flags of {flag.component}", f"{flag.fix} ([source]({flag.source}))"), []).append(
            f"`--{flag.flag}`"
        )
    for replaced in rules.replaced_flags:
        what = f"Flags of {replaced.component} that a plan replaces in kubeadm-config"
        successor = f"the feature gate `{replaced.gate}`" if replaced.gate else f"`--{replaced.by}`"
        lines.setdefault((what, f"[source]({replaced.source})"), []).append(f"`--{replaced.flag}` with {successor}")
    for gate in rules.removed_gates:
        of = f" of {', '.join(gate.components)}" if gate.components else ""
        name = gate.gate if gate.value is None else gate.setting
        what = f"Removed feature gates{of}, with the value that becomes permanent"
        lines.setdefault((what, f"[source]({gate.source})"), []).append(f"`{name}`")
    for locked in rules.locked_gates:
        what = f"Feature gates locked to {'true' if locked.value else 'false'}"
        lines.setdefault((what, f"[source]({locked.source})"), []).append(f"`{locked.gate}`")
    for plugin in rules.removed_admission_plugins:
        lines.setdefault(("Removed admission plugins", f"[source]({plugin.source})"), []).append(f"`{plugin.plugin}`")
    for api in rules.removed_apis:
        stored = f"delete all {' and '.join(api.stored)} first; " if api.stored else ""
        lines.setdefault(("Removed APIs", f"{stored}[source]({api.source})"), []).append(f"`{api.group_version}`")
    yield from (f"{what}: {', '.join(names)}. {rest[0].upper()}{rest[1:]}." for (what, rest), names in lines.items())


if __name__ == "__main__":
    PUBLISHED.write_text(page())
