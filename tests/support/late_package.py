"""The order in which earlier releases upgraded a worker."""

from kubectl_upgrade.planfile.write import write


def with_late_package(plan):
    """The text of the plan, in whose last stage install-kubelet directly precedes unmark-node."""
    lines = write(plan).splitlines(keepends=True)

    def last(step):
        return max(index for index, line in enumerate(lines) if f"do: {step}" in line)

    install = lines.pop(last("install-kubelet"))
    lines.insert(last("unmark-node"), install)
    return "".join(lines)
