# What dnf and zypper offer, for the fact `offers`.

include rpm-repository repository-switch

# rpms DNF_OR_ZYPPER OPTIONS…: PACKAGE|REVISION for each kubeadm and kubelet that is offered, in whatever else it says.
rpms() {
    if [ "$family" = dnf ]; then
        "$@" --quiet '--setopt=disable_excludes=all,*' repoquery --queryformat '%{name}|%{version}-%{release}\n' kubeadm kubelet
    else
        "$@" --non-interactive --no-refresh --xmlout search --details --match-exact --type package kubeadm kubelet |
            sed '/(System Packages)/d; s/^<solvable .* name="\([^"]*\)".* edition="\([^"]*\)".*/\1|\2/'
    fi
}

only_rpms() {
    grep -E '^(kubeadm|kubelet)[|]' | sort -u
}

# What the caches say that are on this node.
rpms_listed() {
    if [ "$family" = dnf ]; then set -- dnf --cacheonly; else set -- zypper; fi
    rpms "$@" 2>/dev/null </dev/null | only_rpms
}

# As ask_apt. Nothing is written but in `world`; versions may come from anybody there: what is installed later is verified.
ask_rpms() {
    local address
    address=$(printf '%s\n' "$found" | cut -d ' ' -f 2 | head -n 1)
    mkdir -p "$world/repos" || refuse "cannot write $world"
    switched_to "$line" <"$source" | sections "$address$line" | sed '/^repo_gpgcheck/d' >"$world/repos/kubernetes.repo"
    [ -s "$world/repos/kubernetes.repo" ] || return 0
    export ZYPP_READONLY_HACK=1 ZYPP_LOGFILE=/dev/null
    set -- timeout -k 1 "$answer_seconds"
    if [ "$family" = dnf ]; then
        set -- "$@" dnf --assumeyes --refresh --setopt=retries=1 "--setopt=reposdir=$world/repos" \
            "--setopt=cachedir=$world/cache" "--setopt=logdir=$world"
        said=$(rpms "$@" 2>&1 </dev/null)
    else
        set -- "$@" zypper --reposd-dir "$world/repos" --cache-dir "$world/cache"
        said=$("$@" --non-interactive --quiet --no-gpg-checks refresh --force 2>&1 </dev/null) && said=$(rpms "$@" 2>&1 </dev/null)
    fi
    [ "$?" -ne 124 ] || return 124
    offers=$(printf '%s\n' "$said" | only_rpms | both_there)
    said=$(printf '%s\n' "$said" | grep -Ev '^(kubeadm|kubelet)[|]|^$' | tail -n 1 | cut -c 1-300)
}
