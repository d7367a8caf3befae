# Output, errors and argument checks of actions, which all source this file first.
# An action is a script that carries out one step on a node. UPGRADE_CP_KEEP is the run's directory on this node, keep-RUN_ID,
# where actions keep their state between attempts.

umask 022
export HOME=/root
: "${UPGRADE_CP_KEEP:?is the directory of this run on this node}"
lib=${lib:-${0%/*}/../lib}
. "$lib/include.sh"
include common files node-binaries static-pod tagged-lines
(umask 077 && mkdir -p "$UPGRADE_CP_KEEP") || exit 1

info() {
    printf '%s\n' "$*"
}

# fail WHAT WHAT_TO_DO: exit with an error. An action that runs without a plan sets `retry_with` to what replaces "apply again".
retry_with=''
fail() {
    case ${retry_with:+$2} in *"apply again"*) set -- "$1" "${2%%apply again*}$retry_with${2#*apply again}" ;; esac
    report_failure "$1" "$2"
    exit 1
}

# fail_with_code CODE WHAT WHAT_TO_DO: like fail, after a command has exited with CODE. If that is 124, a timeout, there is no
# error to correct, so advice about the node's load replaces WHAT_TO_DO.
fail_with_code() {
    [ "$1" != 124 ] || fail "$2" "check the load on this node, and what the output says that it was waiting for; then apply again"
    fail "$2" "$3"
}

# check_argument NAME TEXT PATTERN: exit unless the pattern matches the whole text.
check_argument() {
    case $2 in *[!A-Za-z0-9._,:=+/-]*) ;; *) printf '%s' "$2" | grep -Exq -e "$3" && return ;; esac
    printf 'Refused: %s may not be %s\n' "$1" "$2"
    exit 2
}

# shellcheck disable=SC2034 # actions use it
fix_error_above="fix the error above, then apply again"
# patterns for check_argument
number='(0|[1-9][0-9]{0,3})'
# shellcheck disable=SC2034 # actions use it
version_pattern="$number\\.$number\\.$number(-[0-9A-Za-z.-]{1,64})?"

# The first 8 characters of the run's ID, with which the names of its backups start.
# shellcheck disable=SC2034 # actions use it
short_run_id=$(printf '%.8s' "${UPGRADE_CP_KEEP##*/keep-}")
# shellcheck disable=SC2034 # actions use it
backups=/var/backups/upgrade-cp

# Does this action belong to a repair? Its run ID ends with "repair" in hexadecimal (model/names.py).
in_repair() {
    case $UPGRADE_CP_KEEP in *726570616972) ;; *) return 1 ;; esac
}

# Does it belong to a repair or a rollback? record_direction notes the latter.
in_recovery() {
    in_repair || [ -e "$UPGRADE_CP_KEEP/rollback" ]
}

# Does it belong to `prepare`? That has a run ID of zeros (model/names.py).
in_prepare() {
    case $UPGRADE_CP_KEEP in */keep-00000000000000000000000000000000) ;; *) return 1 ;; esac
}

# `abort_first` goes before advice to plan again. It is empty in `prepare`, which leaves no run to abort.
# shellcheck disable=SC2034 # actions use it
if in_prepare; then abort_first=''; else abort_first="run 'kubectl upgrade-cp abort' and "; fi

# is_older VERSION OTHER: is the first Kubernetes version lower than the second? False if one of them is empty.
is_older() {
    [ -n "$1" ] && [ -n "$2" ] && [ "$1" != "$2" ] && [ "$(printf '%s\n%s\n' "$1" "$2" | sort -V | head -n 1)" = "$1" ]
}
