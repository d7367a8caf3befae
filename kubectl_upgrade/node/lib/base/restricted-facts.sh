# Run facts for a user whose sudo rule allows only helper.sh. That script sources this file from a bundle, the directory of node scripts
# that an administrator has installed. helper.sh sets `bundle` to that directory, and defines:
#   is_argument WORD   may a fact get this argument?
#   fail CODE MESSAGE  exit with this error

# run_facts FACT ARGUMENT… [/ FACT ARGUMENT…]…: run these facts as probe.sh does. This is helper.sh's command `look`.
run_facts() {
    local asked word program
    # shellcheck source-path=SCRIPTDIR/.. source=probe.sh
    . "$bundle/probe.sh"
    asked=
    # `asked` collects the words of one fact until a slash ends it.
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
