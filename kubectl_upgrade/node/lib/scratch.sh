# A temporary directory for facts, which must leave nothing on the node.

# make_scratch NAME: set `scratch` to a new directory in /run, which is removed when the script exits.
make_scratch() {
    scratch=$(mktemp -d "/run/upgrade-cp-$1.XXXXXX") || exit 1
    trap 'rm -rf "$scratch"' EXIT
    trap 'exit 129' HUP
    trap 'exit 130' INT
    trap 'exit 143' TERM
}
