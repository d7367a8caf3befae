# The lines in which an action reports a result to the client. model/tagged_lines.py parses them. Print a tag only through its
# function here; the text after it can be reworded freely. The lines `update` and `held` are in updates.sh, because a fact shares them.

# warn TEXT: the action continues, but the operator should know.
warn() {
    printf 'Attention: %s\n' "$*"
}

# report_failure WHAT WHAT_TO_DO
report_failure() {
    printf 'Failed: %s\nWhat to do: %s\n' "$1" "$2"
}

# report_tried TEXT: what a trial has shown.
report_tried() {
    printf 'Tried: %s\n' "$*"
}

# report_not_tried WHY: a trial, or a part of it, was skipped. The summary of the run repeats this.
report_not_tried() {
    printf 'Not tried: %s\n' "$*"
}

# report_not_saved TEXT: what a backup lacks, and why.
report_not_saved() {
    printf 'Not saved: %s\n' "$*"
}

# report_cleaned TEXT: what a cleanup has freed, or kept and why.
report_cleaned() {
    printf 'Cleaned: %s\n' "$*"
}

# report_kernel OLD NEW
report_kernel() {
    printf 'kernel %s %s\n' "$1" "$2"
}

# report_downtime SECONDS
report_downtime() {
    printf 'seconds %s\n' "$1"
}

# report_renewed CERTIFICATE NEW_EXPIRY_DATE OLD_EXPIRY_DATE
report_renewed() {
    printf 'renewed %s %s %s\n' "$1" "$2" "$3"
}

# report_revision REVISION: a resumed repair reads this line again, so it has to survive a power cut.
report_revision() {
    printf 'etcd-revision %s\n' "$1" && { [ ! -f /dev/stdout ] || sync -d /dev/stdout; }
}
