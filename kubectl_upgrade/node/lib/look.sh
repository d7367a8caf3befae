# Facts, for whoever may run nothing but helper.sh as root. Sourced by it, in a bundle that an administrator has installed.

# FACT ARGUMENTS… / FACT … of a bundle that has them → what probe.sh answers
look() {
    local asked word program
    # shellcheck source-path=SCRIPTDIR/.. source=probe.sh
    . "$bundle/probe.sh"
    asked=
    for word in "$@" /; do
        if [ "$word" != / ]; then
            is_argument "$word" || fail 64 "no fact, or no argument of one: $word"
            asked="$asked $word"
            continue
        fi
        # shellcheck disable=SC2086 # a list of plain words
        set -- $asked
        case ${1-} in '' | *[!a-z0-9-]*) fail 64 "no fact: ${1-}" ;; esac
        [ -f "$bundle/facts/$1.sh" ] || fail 64 "no fact of this bundle: $1"
        program=$(cat "$bundle/facts/$1.sh")
        asked=$1
        shift
        fact "$asked" "$program" "$@"
        asked=
    done
}
