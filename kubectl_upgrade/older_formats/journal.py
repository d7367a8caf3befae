"""Converts the journal entries of earlier releases. A field that they did not record keeps its default."""

from typing import Any

# Each excuse of the health gate was a text, `SUBJECT (REASON)`. This maps the reasons to today's kinds.
_EXCUSE_KINDS = {
    "ignored": "ignored",
    "redeployed during the run": "redeployed",
    "failed where the run had changed nothing": "unrelated",
}


def convert_entry(entry: dict[str, Any]) -> dict[str, Any]:
    """The entry in today's format."""
    event = entry.get("event")
    if event == "health" and entry.get("not_healthy"):
        return entry | {"excuses": [_excuse(text) for text in entry["not_healthy"]]}
    if event == "availability" and "until" not in entry:
        return entry | {"until": entry["at"]}
    if event == "step-failed" and "output" not in entry and "your hook" in entry["message"].partition("\n")[0]:
        # only the output of hooks was saved, in the file that has the node's diagnostics today
        return entry | {"output": f"{entry['subject']}.txt".replace("/", "_")}
    return entry


def _excuse(text: str) -> dict[str, str]:
    subject, _, reason = text.removesuffix(")").rpartition(" (")
    return {"kind": _EXCUSE_KINDS.get(reason, "not compared"), "subject": subject, "evidence": reason}
