# Switch the node's Kubernetes source to another minor.

include package-family packages

# switch_repository v1.N: rewrite the node's source file for Kubernetes to serve this minor. Does nothing if no source has a minor
# in its URL. The first switch saves the original file as `source` in the run's directory, and its path as `source-path`.
switch_repository() {
    require_source "$1"
    if [ -z "$source_file" ]; then
        info "no $family source of this node has a minor version in its URL: nothing to switch"
        return
    elif [ "$source_minor" = "$1" ]; then
        info "$source_file already serves $1"
        return
    fi
    if [ ! -e "$UPGRADE_CP_KEEP/source-path" ]; then
        save_state source <"$source_file"
        printf '%s\n' "$source_file" | save_state source-path || exit 1
    fi
    replace_file "$source_file" with_minor "$1"
    info "switched $source_file from $source_minor to $1"
    require_source "$1"
    [ "$source_minor" = "$1" ] || fail "$source_file still does not serve $1" "correct the file; its original is in $UPGRADE_CP_KEEP"
    after_switch
}
