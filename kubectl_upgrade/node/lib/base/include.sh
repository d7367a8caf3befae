# Load libraries with `include`. A fact is sent as a single script, so Python replaces its `include` lines with the files.

set -u
included=

# include NAME…: source each of these files from the directory $lib, unless it is already in the list `included`.
include() {
    while [ "$#" -gt 0 ]; do
        case "$included " in
            *" $1 "*) ;;
            *)
                included="$included $1"
                # shellcheck source=/dev/null # tools/lint_shell.py resolves includes
                . "$lib/$1.sh"
                ;;
        esac
        shift
    done
}
