# Verify and renew the keys that `gpgkey` names for the Kubernetes repository of dnf or zypper. rpm.sh includes this file, and
# sets `run_sandbox` to the run's sandbox and `sandbox` to the one in use.
# `gpgkey` is the option of a .repo file that lists the URLs of signing keys. PACKETS is a file with the output of list_packets
# (openpgp.sh). download_key (key-renewal.sh) sets `key_file` to the downloaded keys, and writes their packets to
# $key_file.packets.

include key-renewal minor-in-url openpgp packages repository-timeout

# the fix for a failed download, if an expired or unknown key is its probable cause
fix_download=

# repository_option NAME FILE…: print the value of the first `NAME = VALUE` in these INI files, one word per line. Indented lines
# continue a value. Commas and double quotes separate words, like spaces.
repository_option() {
    local name="$1"
    shift
    cat "$@" 2>/dev/null | awk -v name="$name" '
        /^[ \t]*([#;]|$)/ { next }
        /^[^ \t]/ { if (found) exit; found = sub("^" name "[ \t]*=", "") }
        found { gsub(/[,"]/, " "); for (i = 1; i <= NF; i++) print $i }
    '
}

# Print the package manager's proxy, certificates and credentials as a configuration file for curl, because any user can read a
# process's arguments. Each `pair` is DNF_OPTION=CURL_OPTION; in the second loop, the left side is the prefix of dnf's `username`
# and `password`.
curl_configuration() {
    local pair user
    if [ "$family" = zypper ]; then
        set -- /etc/sysconfig/proxy
        [ "$(repository_option PROXY_ENABLED "$1")" = yes ] || return 0
        echo "proxy = \"$(repository_option "$(echo "${source_url%%:*}" | tr '[:lower:]' '[:upper:]')_PROXY" "$1")\""
        echo "noproxy = \"$(repository_option NO_PROXY "$1" | paste -s -d ,)\""
        return
    fi
    set -- "$run_sandbox/repos/kubernetes.repo" /etc/dnf/dnf.conf
    for pair in proxy=proxy sslcacert=cacert sslclientcert=cert sslclientkey=key; do
        repository_option "${pair%=*}" "$@" | sed "/^_none_\$/d; s/^/${pair#*=} = /"
    done
    for pair in '=user' proxy_=proxy-user; do
        user=$(repository_option "${pair%=*}username" "$@")
        [ -z "$user" ] || echo "${pair#*=} = $user:$(repository_option "${pair%=*}password" "$@")"
    done
}

# curl_download URL FILE: download with the package manager's proxy and credentials.
curl_download() {
    { curl_configuration && echo "url = $1"; } | curl --config - --silent --show-error --fail --location --globoff \
        --connect-timeout "$idle_seconds" --speed-limit 1 --speed-time "$idle_seconds" --output "$2"
}

# replace_key_url FILE OLD NEW: replace the URL OLD with NEW in this .repo file, as plain text.
replace_key_url() {
    # shellcheck disable=SC2016 # a program of awk
    replace_file "$1" awk -v old="$2" -v new="$3" \
        '(at = index($0, old)) { $0 = substr($0, 1, at - 1) new substr($0, at + length(old)) } { print }'
}

# Print all keys in rpm's database in binary, provided that one of them has signed the installed kubelet.
keys_if_kubelet_is_signed() {
    local id copy="$run_sandbox/keys/database.asc"
    id=$(rpm -q --info kubelet | sed -n 's/.*Key ID [0-9a-f]*\([0-9a-f]\{8\}\)$/\1/p' | head -n 1)
    if [ -n "$id" ] && rpm -q --qf '%{VERSION}\n' gpg-pubkey | grep -q "$id\$"; then
        rpm -q --qf '%{DESCRIPTION}\n' gpg-pubkey >"$copy" && read_keyring "$copy"
    fi
}

# is_imported PACKETS [MORE]: is each of these keys and subkeys in rpm's database, or in the second list of packets?
is_imported() {
    rpm -q --qf '%{DESCRIPTION}\n' gpg-pubkey >"$scratch/database.asc" 2>/dev/null
    {
        read_keyring "$scratch/database.asc" | list_packets
        cat "${2-/dev/null}"
    } | has_all_keys_of "$1"
}

# configured_key_url URL: print the URL that the node's .repo file had for this key before this run switched it to another minor.
# That is URL itself if the file has it, or else a word that differs from it only in its minor, or else URL again.
configured_key_url() {
    local file="$UPGRADE_CP_KEEP/source"
    [ -e "$file" ] || file=$source_file
    awk -v url="$1" "$awk_match_minor"'
        function without_minor(text) { return match_minor(text) ? substr(text, 1, RSTART - 1) substr(text, RSTART + RLENGTH) : text }
        /^[ \t]*[#;]/ { next }
        { sub(/^gpgkey[ \t]*=/, ""); gsub(/[,"]/, " ") }
        { for (i = 1; i <= NF; i++) if (found != url && without_minor($i) == without_minor(url)) found = $i }
        END { print found ? found : url }
    ' "$file"
}

# is_known_key URL CONFIGURED_URL: is every key at URL either imported in rpm, or also published at CONFIGURED_URL? If one is
# neither, sets `fix_download` to advice on trusting the key.
is_known_key() {
    local packets
    download_key curl_download "$1" || return 1
    packets=$key_file.packets
    is_imported "$packets" && return
    download_key curl_download "$2" && is_imported "$packets" "$key_file.packets" && return
    fix_download="the repository publishes a signing key that this node does not trust. Verify its fingerprint with the publisher, \
run \`rpm --import $(printf '%s\n' "$1" | sed 's#//[^/]*@#//#')\` on this node, then apply again"
    return 1
}

# choose_keys SANDBOX v1.N: decide which keys verify this minor's repository, and rewrite `gpgkey` in the sandbox's .repo file.
#   - The switch to this minor may have changed a URL to one that nobody has reviewed. If the node knows the keys there, use a
#     local copy of them. Otherwise use the URL that the node has configured.
#   - If a key expires soon and another minor has extended it, use a renewed copy, which has only the keys of the original.
# Keys are downloaded to `scratch`, a directory in the sandbox. If one has expired, sets `fix_download` to advice on renewing it.
choose_keys() {
    local scratch="$run_sandbox/keys" file="$1/repos/kubernetes.repo" configured url published renewed
    for url in $(repository_option gpgkey "$file"); do
        configured=$(configured_key_url "$url")
        if [ "$url" != "$configured" ] && ! is_known_key "$url" "$configured"; then
            replace_key_url "$file" "$url" "$configured"
            url=$configured
        fi
        download_key curl_download "$url" || continue
        renewed=$key_file-renewed
        { cp "$key_file" "$renewed" && cp "$key_file.packets" "$renewed.packets"; } || fail_to_write "$renewed"
        published=$(url_with_minor "$url" "$2") ||
            published=$(repository_option baseurl "$file" | sed 's#/*$#/repodata/repomd.xml.key#; q')
        renew_from_other_minors "$renewed" curl_download "$published" "$2"
        if ! key_expiries "$renewed.packets" | awk -v now="$(date +%s)" '$1 > now { valid = 1 } END { exit !valid }'; then
            [ -n "$fix_download" ] || fix_download="the repository's signing key has expired, and no minor has renewed it: copy \
repodata/repomd.xml.key of the newest minor on pkgs.k8s.io to the $2 repository of your mirror, then apply again"
        fi
        [ -n "$renewed_from" ] || [ "$url" != "$configured" ] || continue
        armor_keys <"$renewed" >"$renewed.asc" || fail_to_write "$renewed.asc"
        replace_key_url "$file" "$url" "file://$renewed.asc"
        [ -n "$renewed_from" ] || continue
        rm -rf "$1/cache" # dnf keeps the key of an earlier attempt there
        info "verifying the $2 repository with the renewed signing key from $renewed_from; its fingerprint is unchanged"
    done
}

# Import the keys that choose_keys has chosen, if rpm lacks them. Keys are downloaded to `scratch`, a directory in the sandbox.
import_chosen_keys() {
    local scratch="$run_sandbox/keys" url
    for url in $(repository_option gpgkey "$sandbox/repos/kubernetes.repo"); do
        download_key curl_download "$url" || continue
        is_imported "$key_file.packets" || retry_while_locked rpmkeys --import "$key_file.download"
    done
}

# Update the keys in rpm's database that `gpgkey` has with a later expiry date: dnf and zypper skip keys that rpm already has.
# Keys are downloaded to `scratch`, a directory in the sandbox.
update_imported_keys() {
    local scratch="$run_sandbox/keys" imported="$run_sandbox/keys/imported" url key
    for url in $(repository_option gpgkey "$run_sandbox/repos/kubernetes.repo"); do
        download_key curl_download "$url" || continue
        for key in $(rpm -q gpg-pubkey 2>/dev/null | grep -v ' '); do
            rpm -q --qf '%{DESCRIPTION}\n' "$key" >"$imported.asc" || continue
            read_keyring "$imported.asc" >"$imported" || continue
            list_packets <"$imported" >"$imported.packets" || continue
            extends_keys "$imported.packets" "$key_file.packets" || continue
            add_signatures "$imported" "$key_file.packets" || continue
            armor_keys <"$imported" >"$imported-new.asc" || fail_to_write "$imported-new.asc"
            retry_while_locked rpmkeys --import "$imported-new.asc" || continue
            # older versions of rpm cannot update a key in place
            if rpm -q --qf '%{DESCRIPTION}\n' "$key" | cmp -s - "$imported.asc"; then
                { retry_while_locked rpm -e "$key" && retry_while_locked rpmkeys --import "$imported-new.asc"; } ||
                    fail "cannot replace the signing key $key" "$fix_package_error"
            fi
            warn "refreshed the signing key $key in rpm's database; its fingerprint is unchanged"
        done
    done
}
