# Download the index of one Kubernetes minor to the directory `scratch`, without changing the node. Call find_source first.

include apt-repository package-family repository-timeout time-limits

probe_options="-o APT::Sandbox::User=root -o Acquire::Retries=0 -o Acquire::http::Timeout=$idle_seconds -o Acquire::https::Timeout=$idle_seconds"
# Without cache files, apt would parse the list of all installed packages in each call. These queries do not depend on it.
index_only='-o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= -o Dir::State::status=/dev/null'
# The node's keyring, and its copy with renewed signatures if there is one. compare_keys (apt-key.sh) sets them.
keyring='' refreshed_keyring=''

# write_probe_source v1.N: write a source file that has only the repository of that minor, and set `probe_source` to its path. If
# there is a refreshed keyring, the source uses it. A keyring named *.sources is a copy of the source file with the key embedded.
write_probe_source() {
    probe_source=$scratch/${source_file##*/}
    case $refreshed_keyring in
        '') kubernetes_entries "$1" <"$source_file" ;;
        *.sources) kubernetes_entries "$1" <"$refreshed_keyring" ;;
        *) kubernetes_entries "$1" <"$source_file" | sed "s|$keyring|$refreshed_keyring|" ;;
    esac >"$probe_source" && [ -s "$probe_source" ]
}

# apt_listed OPTION…: print `PACKAGE|REVISION` for each kubeadm and kubelet in apt's package lists. madison prints `kubeadm |
# 1.35.4-1.1 | URL Packages`. The third column is dropped, because the URL may contain a token.
apt_listed() {
    # shellcheck disable=SC2086 # a list of words
    apt-cache $index_only "$@" madison kubeadm kubelet </dev/null | sed 's/ //g' | cut -d '|' -f 1,2
}

# query_apt_repository v1.N: set `packages` to what the repository's index lists, and `error` to apt's first error. Returns 124
# after a timeout.
query_apt_repository() {
    local started hook
    write_probe_source "$1" && rm -rf "$scratch/lists" && mkdir -p "$scratch/lists/partial" || return 1
    # a query must not run the hooks of `apt-get update`
    for hook in Pre-Invoke Post-Invoke Post-Invoke-Success Post-Invoke-Stats; do
        echo "#clear APT::Update::$hook;"
    done >"$scratch/apt.conf"
    set -- -c "$scratch/apt.conf" -o "Dir::Etc::sourcelist=$probe_source" -o Dir::Etc::sourceparts=- \
        -o "Dir::State::lists=$scratch/lists" -o Acquire::Languages=none
    # for a source without Signed-By
    [ -z "$refreshed_keyring" ] || set -- "$@" -o "Dir::Etc::trusted=$scratch/none.gpg" -o "Dir::Etc::trustedparts=$scratch/keyrings"
    started=$(seconds_since_boot)
    # shellcheck disable=SC2086 # a list of words
    if ! error=$(apt-get -q $index_only "$@" $probe_options \
        -o APT::Update::Error-Mode=any update 2>&1 </dev/null) && timed_out "$started" "$error"; then
        return 124
    fi
    packages=$(apt_listed "$@")
    error=$(printf '%s\n' "$error" | sed -n 's/^[EW]: //p' | head -n 1 | cut -c 1-500)
}
