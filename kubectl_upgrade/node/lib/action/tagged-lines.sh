# The lines in which an action reports a result to the client. model/run/tagged_lines.py parses them. Print a tag only through its
# function here; the text after it can be reworded freely. The lines `update` and `held` are in updates.sh, because a fact shares them.

# warn TEXT: the action continues, but the operator should know.
warn() {
    printf 'Attention: %s\n' "$*"
}

# report_failure WHAT WHAT_TO_DO
report_failure() {
    printf 'Failed: %s\nWhat to do: %s\n' "$1" "$2"
}

# Report the lines on stdin, which are those of the fact `health`, as the cause of a failure that can no longer be observed.
report_health() {
    sed 's/^/Health: /'
}

# report_tried TEXT: what a trial has shown.
report_tried() {
    printf 'Tried: %s\n' "$*"
}

# report_not_tried WHY: a trial, or a part of it, was skipped. The summary of the run repeats this.
report_not_tried() {
    printf 'Not tried: %s\n' "$*"
}

# report_ended WHY: the node has ended its work early. The client continues a sentence with WHY, after "because".
report_ended() {
    printf 'Ended: %s\n' "$*"
}

# report_objects_read PROOF: what a trial has read, for the trials of other nodes (trial-equal-data.sh).
report_objects_read() {
    printf 'objects-read %s\n' "$1"
}

# report_not_saved TEXT: what a backup lacks, and why.
report_not_saved() {
    printf 'Not saved: %s\n' "$*"
}

# report_cleaned TEXT: what a cleanup has freed, or kept and why.
report_cleaned() {
    printf 'Cleaned: %s\n' "$*"
}

# report_lacking NUMBER: the position of a file that the client has offered to upload.
report_lacking() {
    printf 'lacks-file %s\n' "$1"
}

# report_kernel OLD NEW
report_kernel() {
    printf 'kernel %s %s\n' "$1" "$2"
}

# report_downtime SECONDS
report_downtime() {
    printf 'seconds %s\n' "$1"
}

# report_revision REVISION: a resumed repair reads this line again, so it has to survive a power cut.
report_revision() {
    printf 'etcd-revision %s\n' "$1" && { [ ! -f /dev/stdout ] || sync -d /dev/stdout; }
}

# report_document NAME old|new FILE: a file or ConfigMap as it is, or as the upgrade will write it. A missing FILE is reported as
# empty. The line may hold secrets: the client only shows a redacted difference. It has to fit into one answer of helper.sh.
report_document() {
    local encoded=''
    if [ -e "$3" ] && ! encoded=$(base64 -w 0 "$3" 2>/dev/null); then
        report_no_document "$1" "the file cannot be read"
    elif [ "${#encoded}" -gt 60000 ]; then
        report_no_document "$1" "it is larger than 45 kB"
    else
        printf 'Document: %s %s %s\n' "$1" "$2" "$encoded"
    fi
}

# report_no_document NAME WHY: why the difference of that document is not known.
report_no_document() {
    printf 'No document: %s %s\n' "$1" "$2"
}
