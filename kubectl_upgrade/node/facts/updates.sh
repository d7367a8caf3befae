# Which updates of the operating system this node would get; the argument is `security` or `all`. Only the node's package lists
# are read, because querying every repository would take minutes.
# Time limit: 120 s.

include apt-updates common rpm-updates updates

# run_apt apt-get|apt-cache ARGUMENT…: run it with a cache file in `scratch`, so that only the first call takes seconds.
run_apt() {
    local program="$1"
    shift
    "$program" -o "Dir::Cache::pkgcache=$scratch/pkgcache.bin" -o Dir::Cache::srcpkgcache= -o APT::Solver=internal "$@" </dev/null
}

query_manager() {
    if [ "$family" = dnf ]; then
        dnf "$@"
    else
        ZYPP_READONLY_HACK=1 ZYPP_LOGFILE=/dev/null zypper --non-interactive "$@"
    fi </dev/null
}

case ${1-} in
    security | all) ;;
    *) die "expected security or all, not: ${1-}" ;;
esac
[ "${2-}" != except-containerd ] || manage_containerd_separately
if ! find_manager; then
    echo "manager none"
    exit 0
fi
make_scratch updates
echo "manager $family"
# `listed SECONDS` is the age of the package lists, if there are any. `errata no`: the repositories do not mark security updates.
# `release-locked yes`: they are frozen at the installed release.
state=$(if [ "$family" = apt ]; then apt_lists_state "$1"; else rpm_lists_state "$1"; fi)
[ -z "$state" ] || printf '%s\n' "$state"
case $state in *listed*) ;; *) exit 0 ;; esac
updates=$(list_updates "$1") || die "$updates"
[ -z "$updates" ] || printf '%s\n' "$updates" | sed '/^removes /d'
printf '%s\n' "$updates" | unsafe_updates | sed 's/^/refused /'
