# What dnf and zypper offer, for the fact `offers`. Call find_source first.

include package-family repository-timeout time-limits

# query_rpms COMMAND…: list the available kubeadm and kubelet packages. COMMAND is dnf or zypper with options. Prints
# `PACKAGE|REVISION` for each, among other lines that the caller has to filter out.
query_rpms() {
    if [ "$family" = dnf ]; then
        "$@" --quiet '--setopt=disable_excludes=all,*' repoquery --queryformat '%{name}|%{version}-%{release}\n' kubeadm kubelet
    else
        "$@" --non-interactive --no-refresh --xmlout search --details --match-exact --type package kubeadm kubelet |
            sed '/(System Packages)/d; s/^<solvable .* name="\([^"]*\)".* edition="\([^"]*\)".*/\1|\2/'
    fi
}

# Print `PACKAGE|REVISION` from the package manager's cache.
rpms_listed() {
    if [ "$family" = dnf ]; then set -- dnf --cacheonly; else set -- zypper; fi
    query_rpms "$@" 2>/dev/null </dev/null | grep -E '^(kubeadm|kubelet)[|]'
}

# query_rpm_repository v1.N: download that minor's index to the directory `scratch`. Sets `packages` to its lines of
# `PACKAGE|REVISION`, and `error` to the last other line of output. Returns 124 after a timeout. The index is not verified here;
# packages are, when they are downloaded.
query_rpm_repository() {
    # dnf and zypper retry for minutes despite their own timeouts
    local started seconds=$((2 * idle_seconds * SLOWNESS))
    mkdir -p "$scratch/repos" || return 1
    kubernetes_entries "$1" <"$source_file" | sed '/^repo_gpgcheck/d' >"$scratch/repos/kubernetes.repo"
    [ -s "$scratch/repos/kubernetes.repo" ] || return 1
    export ZYPP_READONLY_HACK=1 ZYPP_LOGFILE=/dev/null
    started=$(seconds_since_boot)
    if [ "$family" = dnf ]; then
        set -- timeout -k 1 "$seconds" dnf --assumeyes --refresh --setopt=retries=1 "--setopt=timeout=$seconds" \
            --setopt=repo_gpgcheck=0 "--setopt=reposdir=$scratch/repos" "--setopt=cachedir=$scratch/cache" "--setopt=logdir=$scratch"
        error=$(query_rpms "$@" 2>&1 </dev/null)
    else
        set -- zypper --reposd-dir "$scratch/repos" --cache-dir "$scratch/cache"
        error=$(timeout -k 1 "$seconds" "$@" --non-interactive --quiet --no-gpg-checks refresh --force 2>&1 </dev/null) &&
            error=$(query_rpms "$@" 2>&1 </dev/null)
    fi
    case $? in 124 | 137) return 124 ;; esac
    packages=$(printf '%s\n' "$error" | grep -E '^(kubeadm|kubelet)[|]')
    if [ -z "$packages" ] && timed_out "$started" "$error"; then
        return 124
    fi
    error=$(printf '%s\n' "$error" | grep -Ev '^(kubeadm|kubelet)[|]|^$' | tail -n 1 | cut -c 1-300)
}
