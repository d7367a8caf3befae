"""The events in a run's journal."""

from enum import StrEnum


class JournalEvent(StrEnum):
    """The `event` of a journal entry. Every entry also has a time `at` and a `subject`.

    The values are stored, so they never change. A journal of another version can have events that are not listed here,
    and readers skip them: compare an entry's event with a member, and never convert it to one.
    """

    APPLY_BEGINS = "apply-begins"
    """A client starts or continues the run. The subject is its user, and `tool` its version since 0.2.0.
    `estimate` has the seconds that it expects the rest of the run to take."""
    APPLY_ENDS = "apply-ends"
    """It exits before the end of the run, with a `message` and a `fix`. The subject is `stopped` or `failed`."""
    RUN_BEGINS = "run-begins"
    """The subject is the plan's digest, and `plan` is its text."""
    RUN_ENDING = "run-ending"
    """The cleanup starts. The subject is `done` or `aborted`."""
    RUN_ENDS = "run-ends"
    """The subject is `elsewhere` if another client has ended the run."""
    TAKES_OVER = "takes-over"
    """The client claims the epoch in the subject."""
    TAKEN_OVER = "taken-over"
    """The takeover with that epoch is complete."""
    ADOPTED = "adopted"
    """The node in the subject has the run's marks, but this journal does not have the changes to it."""
    PREPARED = "prepared"
    """The same for a node on which the run has only run harmless stages."""
    PAUSE = "pause"
    """The run has passed or stopped at the pause in the subject, which is not repeated."""

    TARGET_BEGINS = "target-begins"
    """The subject of a target's events is `hop/stage/target`."""
    TARGET_DONE = "target-done"
    """`gate` has the seconds in its gate, and `between` the other seconds outside its steps."""
    TARGET_SKIPPED = "target-skipped"
    """`message` says why the worker could not be drained."""

    STEP_BEGINS = "step-begins"
    """The subject of a step's events is its id."""
    STEP_DONE = "step-done"
    """It took `seconds`, and reported the lines in `told`. `already` is true if it had nothing to do."""
    STEP_FAILED = "step-failed"
    """It failed with `message` after `seconds`."""
    STEP_UNDONE = "step-undone"
    """The step has to run again."""

    DIFFERENCES = "differences"
    """The trial in the subject has rendered these redacted `differences`; see `Comparison` for the other fields."""
    BASELINE = "baseline"
    """The encoded health `baseline`."""
    HEALTH = "health"
    """The number of `workloads` that were compared with the baseline, and the `excuses`."""
    AVAILABILITY = "availability"
    """The figures of the availability probes in one apply."""
    NEIGHBOURS = "neighbours"
    """The third-party add-ons, which the run does not upgrade."""

    RESTORE_SOURCE = "restore-source"
    """A repair restores etcd from the data of the node in the subject."""
    WRITES_TESTED = "writes-tested"
    """A repair has tested writes to the API, with these `errors`."""
