"""Writes a simulated run to a real state directory."""

import json

from kubectl_upgrade.world.state.journal import JournalFile


def store(state, stored, edit=lambda entry: entry):
    """Returns the run's directory. `edit` may change each entry of the journal."""
    folder = state / "e57f8628-b39f-45ce-91d2-9f598e8027e9" / stored.run
    folder.mkdir(parents=True)
    (folder / "run.json").write_text("{}")
    (folder.parent / "unfinished").write_text(stored.run)
    journal = JournalFile(folder / "journal.jsonl")
    for entry in stored.entries:
        journal.append(edit(json.loads(entry)))
    journal.close()
    for name, text in stored.kept.items():
        (folder / name).write_text(text)
    return folder
