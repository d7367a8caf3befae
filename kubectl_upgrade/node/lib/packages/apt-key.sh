# The key that verifies the Kubernetes repository, and a refreshed copy of it. Call find_source first. Files are written only
# to the directory `scratch`.

include apt-keyrings apt-offers apt-repository key-renewal openpgp package-family

# apt_download URL FILE: with apt's own proxies and credentials.
apt_download() {
    # shellcheck disable=SC2086 # a list of words
    /usr/lib/apt/apt-helper $probe_options download-file "$1" "$2"
}

# key_url v1.N: print the URL of that repository's Release.key.
key_url() {
    write_probe_source "$1" && apt_uris "$probe_source" |
        sed -n "s#/dists/.*/InRelease'#/InRelease'#; s#^'\(.*/\)InRelease' .*#\1Release.key#p" | head -n 1
}

# load_keyring FILE: save its keys as $scratch/trusted and its packets as trusted.packets, and set `keyring`.
load_keyring() {
    case $1 in [!/]* | *[!A-Za-z0-9._@:+/-]*) return 1 ;; esac
    [ -f "$1" ] && [ "$(wc -c <"$1")" -le "$largest_keyring" ] && read_keyring "$1" >"$scratch/trusted" &&
        list_packets <"$scratch/trusted" >"$scratch/trusted.packets" && [ -s "$scratch/trusted.packets" ] && keyring=$1
}

# Load the file that Signed-By names, or the source file if the key is embedded in it. Without Signed-By, load the one of
# apt's global keyrings that has the published key.
find_keyring() {
    local signed_by file
    signed_by=$(signed_by_values)
    case $signed_by in
        # the keys of other sources in the same file must stay apart
        embedded) [ "$(grep -c -e '-----BEGIN PGP' "$source_file")" -eq 1 ] && load_keyring "$source_file" ;;
        ?*) load_keyring "$signed_by" ;;
        *)
            [ -s "$scratch/published.packets" ] || return 1
            for file in /etc/apt/trusted.gpg /etc/apt/trusted.gpg.d/*.gpg /etc/apt/trusted.gpg.d/*.asc; do
                if load_keyring "$file" && grep '^6 ' "$scratch/published.packets" | cut -d ' ' -f 4 |
                    grep -Fqf - "$scratch/trusted.packets"; then
                    return 0
                fi
            done
            return 1
            ;;
    esac
}

# download_published_key v1.N: save Release.key of that minor's repository or, if it has none, of the source's own minor as
# $scratch/published, which is empty if neither has one. Sets `key_minor` to the minor that it came from. Returns 124 after a timeout.
download_published_key() {
    local minor
    key_minor=$1
    : >"$scratch/published" 2>"$scratch/published.packets"
    for minor in "$1" "$source_minor"; do
        download_key apt_download "$(key_url "$minor")"
        case $? in 0) ;; 124) return 124 ;; *) continue ;; esac
        key_minor=$minor
        cp "$key_file" "$scratch/published" && cp "$key_file.packets" "$scratch/published.packets"
        return
    done
}

# compare_keys v1.N: look for new signatures on the source's keys, in that minor's repository and if necessary in others. If
# there are any, set `refreshed_keyring` to an updated copy of `keyring`, which query_apt_repository uses from then on. Its keys
# are in $scratch/refreshed. Sets `key_timed_out` if the repository did not respond. Returns 1 if the source has no keyring.
# `renewed_from` is the other minor that had new signatures, or empty.
compare_keys() {
    local refreshed="$scratch/refreshed"
    keyring='' refreshed_keyring='' renewed_from='' key_timed_out=''
    download_published_key "$1"
    [ "$?" -ne 124 ] || key_timed_out=yes
    find_keyring && cp "$scratch/trusted" "$refreshed" && cp "$scratch/trusted.packets" "$refreshed.packets" || return 1
    [ -z "$key_timed_out" ] || return 0
    add_signatures "$refreshed" "$scratch/published.packets"
    if expires_soon "$refreshed.packets"; then
        renew_from_other_minors "$refreshed" apt_download "$(key_url "$1")" "$(printf '%s\n' "$1" "$source_minor" | sort -V | head -n 1)"
    fi
    ! cmp -s "$scratch/trusted" "$refreshed" && mkdir -p "$scratch/keyrings" &&
        write_keyring "$keyring" <"$refreshed" >"$scratch/keyrings/${keyring##*/}" &&
        refreshed_keyring=$scratch/keyrings/${keyring##*/}
    return 0
}
