# Prepare a refreshed copy of the keyring with which apt verifies the Kubernetes repository.
#
# The signing key expires, and the Kubernetes project then publishes the same key with a later expiry date as Release.key in its
# repositories. A node keeps the copy that was installed with it, so apt starts to refuse the repository. compare_keys, the entry
# point, merges the newer signatures into a copy of the node's keyring. It never adds a key, and never changes the keyring itself.
#
# Call find_source first, which sets `source_file` and `source_minor` to the apt source of Kubernetes and the minor that it serves.
# Files are written only to the directory `scratch`:
#   trusted     the keys that the node trusts
#   published   the keys in the repository's Release.key; empty if there is none
#   refreshed   the trusted keys with their new signatures
#   keyrings/   the refreshed keys, with the name and in the format of the node's keyring
# The first three are binary OpenPGP. Beside each is NAME.packets, which has one line per packet (list_packets in openpgp.sh).

include apt-keyrings apt-offers apt-repository key-renewal openpgp package-family

# compare_keys v1.N: look for new signatures in that minor's repository, and in those of other minors if a key still expires soon.
# Returns 1 if the source has no keyring that can be read. It sets:
# `keyring`            the path of the node's keyring
# `refreshed_keyring`  the path of its refreshed copy, which query_apt_repository uses from now on; empty if nothing is new
# `key_minor`          the minor whose Release.key is in $scratch/published
# `renewed_from`       the other minor that had new signatures, or empty
# `key_timed_out`      `yes` if the repository did not respond, or empty
compare_keys() {
    local refreshed="$scratch/refreshed" oldest_minor
    keyring='' refreshed_keyring='' renewed_from='' key_timed_out=''
    key_minor=$(download_published_key "$1")
    [ "$?" -ne 124 ] || key_timed_out=yes
    keyring=$(find_keyring) || return 1
    cp "$scratch/trusted" "$refreshed" && cp "$scratch/trusted.packets" "$refreshed.packets" || return 1
    [ -z "$key_timed_out" ] || return 0

    add_signatures "$refreshed" "$scratch/published.packets"
    if expires_soon "$refreshed.packets"; then
        oldest_minor=$(printf '%s\n' "$1" "$source_minor" | sort -V | head -n 1)
        renew_from_other_minors "$refreshed" apt_download "$(key_url "$1")" "$oldest_minor"
    fi
    if ! cmp -s "$scratch/trusted" "$refreshed"; then
        refreshed_keyring=$(write_refreshed_keyring "$keyring")
    fi
    return 0
}

# download_published_key v1.N: save Release.key of that minor's repository or, if it has none, of the source's own minor as
# $scratch/published. Print the minor that it came from, or v1.N if neither has one. Returns 124 after a timeout.
download_published_key() {
    local minor code
    true >"$scratch/published"
    true >"$scratch/published.packets"
    for minor in "$1" "$source_minor"; do
        download_key apt_download "$(key_url "$minor")"
        code=$?
        if [ "$code" -eq 0 ]; then
            echo "$minor"
            cp "$key_file" "$scratch/published" && cp "$key_file.packets" "$scratch/published.packets"
            return
        fi
        [ "$code" -ne 124 ] || break
    done
    echo "$1"
    return "$code"
}

# Print the path of the keyring that verifies the source, and load it as $scratch/trusted. Returns 1 if there is none.
find_keyring() {
    local signed_by
    signed_by=$(signed_by_values)
    case $signed_by in
        '') find_global_keyring ;;
        embedded)
            # The source file is its own keyring. If it also has the keys of other sources, they must not be mixed.
            [ "$(grep -c -e '-----BEGIN PGP' "$source_file")" -eq 1 ] && load_keyring "$source_file" && echo "$source_file"
            ;;
        *) load_keyring "$signed_by" && echo "$signed_by" ;;
    esac
}

# A source without Signed-By trusts all of apt's global keyrings. Print and load the first one that has a published key.
find_global_keyring() {
    local file
    [ -s "$scratch/published.packets" ] || return 1
    for file in /etc/apt/trusted.gpg /etc/apt/trusted.gpg.d/*.gpg /etc/apt/trusted.gpg.d/*.asc; do
        if load_keyring "$file" && public_keys "$scratch/published.packets" | grep -Fqf - "$scratch/trusted.packets"; then
            echo "$file"
            return 0
        fi
    done
    return 1
}

# public_keys PACKETS: print the body of each primary public key, which is a packet with the tag 6.
# PACKETS is the path of a NAME.packets file, in which the tag is the first field and the body the fourth.
public_keys() {
    grep '^6 ' "$1" | cut -d ' ' -f 4
}

# load_keyring FILE: save its keys as $scratch/trusted. Returns 1 if it is missing, too large, or not a keyring.
load_keyring() {
    # The path is later used in a sed expression, so it must be absolute and plain.
    case $1 in [!/]* | *[!A-Za-z0-9._@:+/-]*) return 1 ;; esac
    [ -f "$1" ] && [ "$(wc -c <"$1")" -le "$largest_keyring" ] || return 1
    read_keyring "$1" >"$scratch/trusted" || return 1
    list_packets <"$scratch/trusted" >"$scratch/trusted.packets" && [ -s "$scratch/trusted.packets" ]
}

# write_refreshed_keyring KEYRING: write $scratch/refreshed in the format of this keyring, and print the path of that copy.
write_refreshed_keyring() {
    local copy="$scratch/keyrings/${1##*/}"
    mkdir -p "$scratch/keyrings" && write_keyring "$1" <"$scratch/refreshed" >"$copy" && echo "$copy"
}

# key_url v1.N: print the URL of that repository's Release.key.
key_url() {
    write_probe_source "$1" || return
    # apt prints lines such as `'URL/InRelease' FILE SIZE`. The key is beside InRelease, or above dists/ if the repository has that.
    apt_uris "$probe_source" | sed -n "s#/dists/.*/InRelease'#/InRelease'#; s#^'\(.*/\)InRelease' .*#\1Release.key#p" | head -n 1
}

# apt_download URL FILE: download with apt's own proxies and credentials.
apt_download() {
    # shellcheck disable=SC2086 # a list of words
    /usr/lib/apt/apt-helper $probe_options download-file "$1" "$2"
}
