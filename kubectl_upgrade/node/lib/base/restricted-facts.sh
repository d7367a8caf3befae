# Facts for a user whom sudo allows only helper.sh, which sources this file in a bundle that an administrator has installed.
# helper.sh sets `bundle` to its directory, and defines:
#   is_argument WORD   may a fact get this argument?
#   fail CODE MESSAGE  exit with this error

# run_facts FACT ARGUMENT… [/ FACT ARGUMENT…]…: run these facts as probe.sh does. This is helper.sh's command `look`.
run_facts() {
    local asked word program
    # shellcheck source-path=SCRIPTDIR/.. source=probe.sh
    . "$bundle/probe.sh"
    asked=
    for word in "$@" /; do
        if [ "$word" != / ]; then
            is_argument "$word" || fail 64 "invalid fact or argument: $word"
            asked="$asked $word"
            continue
        fi
        # shellcheck disable=SC2086 # a list of plain words
        set -- $asked
        case ${1-} in '' | *[!a-z0-9-]*) fail 64 "invalid fact: ${1-}" ;; esac
        [ -f "$bundle/facts/$1.sh" ] || fail 64 "this bundle has no fact $1"
        program=$(cat "$bundle/facts/$1.sh")
        asked=$1
        shift
        fact "$asked" "$program" "$@"
        asked=
    done
}
