"""What the plans of earlier releases say only in the text of their findings."""

from collections.abc import Iterable, Iterator


def regenerated_fields(findings: Iterable[tuple[str, str, Iterable[str]]]) -> Iterator[str]:
    """Yield the fields of config.yaml that today's keep-settings would list in `regenerated`: `kubelet/maxPods`.

    `findings`: the check, result and diff of each finding. In a line of the diff, the field's name is between a
    two-character prefix and the first colon.
    """
    for check, result, diff in findings:
        if (check, result) == ("settings-kept", "warn"):
            yield from (f"kubelet/{line[2:].partition(':')[0]}" for line in diff)
