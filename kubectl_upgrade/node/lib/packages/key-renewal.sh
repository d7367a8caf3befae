# Find a later expiry date for a signing key. Every minor has its own repository with a copy of the same key, but the copy of a
# minor that has reached its end of life is no longer updated. Files are written only to the directory `scratch`.

include minor-in-url openpgp repository-timeout time-limits

largest_keyring=65536
# the same as in model/host/repository_key.py
key_notice_seconds=$((60 * 24 * 3600))
# Five years of releases. A repository has no list of its minors, and a mirror may have gaps.
minors_to_search=15

# download_key COMMAND URL: set `key_file` to the keys at this URL in binary. Their packets are in $key_file.packets. The command
# gets a URL and a file to write. Each URL is requested only once. Returns 124 after a timeout.
download_key() {
    local started output copy
    key_file=$scratch/key-$(printf '%s' "$2" | sha256sum | cut -c 1-16)
    if [ ! -e "$key_file" ]; then
        started=$(seconds_since_boot)
        if output=$(ulimit -f $((largest_keyring / 512)) && "$1" "$2" "$key_file.download" 2>&1 </dev/null); then
            copy=$key_file.gpg
            if grep -qs -e '-----BEGIN PGP' "$key_file.download"; then
                copy=$key_file.asc
            fi
            head -c "$largest_keyring" "$key_file.download" >"$copy" && read_keyring "$copy"
        elif timed_out "$started" "$output"; then
            : >"$key_file.timeout"
        fi >"$key_file"
    fi
    [ ! -e "$key_file.timeout" ] || return 124
    [ -s "$key_file" ] && list_packets <"$key_file" >"$key_file.packets" && grep -q '^6 ' "$key_file.packets"
}

# add_signatures KEYRING PACKETS: merge them into this binary keyring and into KEYRING.packets. Returns 1 if none is new.
add_signatures() {
    merge_signatures "$1.packets" "$2" >"$1.new" && mv "$1.new" "$1" && list_packets <"$1" >"$1.packets"
}

# expires_soon PACKETS: does a key in this file of packets (list_packets in openpgp.sh) expire within 60 days, or has it expired?
expires_soon() {
    key_expiries "$1" | awk -v limit="$(($(date +%s) + key_notice_seconds))" '$1 < limit { soon = 1 } END { exit !soon }'
}

# renew_from_other_minors KEYRING COMMAND URL v1.N: while a key in the keyring expires soon, add the signatures that extend it
# from this URL with other minors, starting at v1.N. Sets `renewed_from` to the last minor that had any, or to nothing.
# KEYRING is changed in place, as by add_signatures. COMMAND downloads a file, as for download_key.
renew_from_other_minors() {
    local minor
    renewed_from=
    expires_soon "$1.packets" || return 0
    for minor in $(seq "${4#v1.}" $((${4#v1.} + minors_to_search))); do
        download_key "$2" "$(url_with_minor "$3" "v1.$minor")"
        case $? in 0) ;; 124) break ;; *) continue ;; esac
        extends_keys "$1.packets" "$key_file.packets" || continue
        add_signatures "$1" "$key_file.packets" || continue
        # shellcheck disable=SC2034 # for the caller
        renewed_from=v1.$minor
        expires_soon "$1.packets" || break
    done
}
