"""The stages for a patch release of etcd."""

from collections.abc import Sequence

FIRST = "  - stage: first-control-plane\n"


def with_etcd_stages(text: str, version: str, tag: str, nodes: Sequence[str]) -> str:
    """Add the stages to the first hop, before kubeadm runs. `version` is where that hop starts."""
    targets = f"[{', '.join(nodes)}]"
    stages = f"""\
  # {", ".join(nodes)}: pull etcd's image.
  - stage: prepare-etcd
    targets: {targets}
    workersInParallel: true
    steps:
    - {{do: pull-etcd, with: {{version: {version}, tag: {tag}}}}}
  # {", ".join(nodes)}, one at a time: move etcd to the tag.
  - stage: etcd-members
    targets: {targets}
    steps:
    - {{do: mark-node}}
    - {{do: replace-etcd, with: {{tag: {tag}}}}}
    - {{do: wait-control-plane, with: {{version: {version}, timeoutSeconds: 600}}}}
    - {{do: wait-etcd, with: {{members: {len(nodes)}, timeoutSeconds: 300}}}}
    - {{do: unmark-node}}
"""
    before, found, after = text.partition(FIRST)
    if not found:
        raise ValueError("this plan has no first-control-plane")
    # together with the comment above that stage
    at = before.rindex("\n  - ") if "\n  - " in before else len(before)
    lines = before[at:].splitlines(keepends=True)
    own = next((i for i, line in enumerate(lines) if line.startswith("  #")), len(lines))
    head = before[:at] + "".join(lines[:own])
    return head + stages + "".join(lines[own:]) + found + after
