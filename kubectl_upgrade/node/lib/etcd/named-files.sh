# Back up the certificates, keys and configuration files that the static pod manifests name, wherever they are on the node.

include common configuration-files static-pod

# archive_named_files ARCHIVE: append those that the archive lacks, and report those that cannot be saved.
archive_named_files() {
    local archive="$1" archived component pod flag named path
    archived=$(tar --list --quoting-style=literal --file "$archive") || fail "cannot read $archive" "$fix_error_above"
    for component in $all_components; do
        pod=$(static_pod "$manifests/$component.yaml" "$component")
        # Each line is a flag and the path that it names inside the container, such as `--tls-cert-file
        # /etc/kubernetes/pki/apiserver.crt`.
        while read -r flag named; do
            [ -n "$flag" ] || continue
            path=$(printf '%s\n' "$pod" | host_path_in_pod "$named")
            if [ -f "$path" ]; then
                _archive_file "$path"
            else
                _report_missing "$component" "$flag" "$named" "$path"
            fi
        done <<END
$(printf '%s\n' "$pod" | paths_in_pod | grep -E '^--[^ ]*(file|config|certificate|authority|key) ')
END
    done
}

# _archive_file PATH: append the file to `archive`, unless `archived`, the list of its entries, has it. A symbolic link is saved
# with its target. The target's directory is saved without its other files, because its mode may be all that protects a key.
_archive_file() {
    local target entry
    target=$(readlink -f "$1")
    for entry in "${target%/*}/" "$target" "$(readlink -f "${1%/*}/")/${1##*/}"; do
        # Remove leading slashes, as tar does.
        entry=${entry#"${entry%%[!/]*}"}
        if [ -z "$entry" ] || printf '%s\n' "$archived" | grep -Fxq -e "$entry"; then
            continue
        fi
        tar --append --file "$archive" --directory / --numeric-owner --no-recursion -- "$entry" ||
            fail "cannot archive /$entry" "$fix_error_above"
        archived=$(printf '%s\n' "$archived" "$entry")
    done
}

# _report_missing COMPONENT FLAG PATH HOST_PATH
_report_missing() {
    local reason="$4 is not a file on this node"
    if [ -z "$4" ]; then
        reason="it is not in a hostPath volume of $1"
    fi
    if [ "$2" = --encryption-provider-config ]; then
        report_not_saved "the encryption configuration $3: $reason. Save it yourself: the snapshot's Secrets cannot be read without it"
    else
        report_not_saved "$3 ($2 of $1): $reason. Save it yourself"
    fi
}
