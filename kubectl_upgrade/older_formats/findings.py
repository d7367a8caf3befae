"""What the plans of earlier releases say only in the text of their findings."""

from collections.abc import Iterable, Iterator


def regenerated_fields(findings: Iterable[tuple[str, str, Iterable[str]]]) -> Iterator[str]:
    """The fields of config.yaml that keep-settings lists in `regenerated` today. `findings`: check, result and diff."""
    for check, result, diff in findings:
        if (check, result) == ("settings-kept", "warn"):
            yield from (f"kubelet/{line[2:].partition(':')[0]}" for line in diff)
