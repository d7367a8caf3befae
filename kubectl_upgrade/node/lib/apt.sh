# How packages.sh does it with apt and dpkg: locks, holds, interrupted transactions, simulation.

include package-family packages

export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 APT_LISTCHANGES_FRONTEND=none
# the folder of a private world (apt-world.sh), empty for the system's
world=

# aptly PROGRAM WORDS…: apt-get or apt-cache in that world. Packages, holds and preferences are the system's always.
aptly() {
    local apt="$1"
    shift
    if [ -n "$world" ]; then
        # apt's own user cannot look into the run's folder
        set -- -o "Dir::Etc::sourcelist=$world/sources/sources.list" \
            -o "Dir::Etc::sourceparts=$world/sources/sources.list.d" \
            -o "Dir::State::lists=$world/lists" -o "Dir::Cache::archives=$world/archives" \
            -o "Dir::Cache::pkgcache=$world/pkgcache.bin" -o "Dir::Cache::srcpkgcache=$world/srcpkgcache.bin" \
            -o APT::Sandbox::User=root -o APT::Keep-Downloaded-Packages=true "$@"
    fi
    "$apt" "$@"
}

# apt's own DPkg::Lock::Timeout covers neither the lists nor the archives nor apt-mark, and names no holder.
lock_holder() {
    grep -E 'Could not get lock|Unable to (lock|acquire)|lock (was|is) locked' "$output" | sed 's/^E: //; q' | grep .
}

apt_get() {
    patiently aptly apt-get -q -o Dpkg::Use-Pty=0 -o APT::Update::Error-Mode=any -o Acquire::Retries=3 \
        -o Acquire::http::Timeout=30 -o Acquire::https::Timeout=30 "$@"
}

# An explicit installation clears holds.
loosened_holds() {
    # shellcheck disable=SC2086 # a list of words
    dpkg-query -W -f '${db:Status-Want} ${Package}\n' $ours 2>/dev/null | sed -n 's/^hold //p'
}

source_switched() { :; }

hold_again() {
    patiently apt-mark hold "$@"
}

# Packages that dpkg left in a broken state. Pending triggers are none: the next transaction runs them.
broken_packages() {
    dpkg-query -W -f '${db:Status-Eflag} ${db:Status-Status} ${Package}\n' |
        grep -Ev '^ok (installed|config-files|not-installed|triggers-pending|triggers-awaited) ' | cut -d ' ' -f 3
}

# Sets `broken`, too.
dpkg_is_whole() {
    broken=$(broken_packages)
    [ -z "$broken" ] && ! ls /var/lib/dpkg/updates/[0-9]* >/dev/null 2>&1
}

# Whoever holds the locks may be in the middle of something that only looks broken.
let_others_finish() {
    patiently apt-get check
    [ $? -ne 75 ] || fail "somebody else is changing packages" "let them finish (most often unattended-upgrades), then apply again"
}

# Finish what an attempt of ours began when the machine went down; stop at anything that is not ours.
recover() {
    local package
    ! dpkg_is_whole || return 0
    let_others_finish
    ! dpkg_is_whole || return 0
    for package in $broken; do
        grep -Fxq "$package" "$UPGRADE_CP_KEEP/transaction" 2>/dev/null || not_ours
    done
    [ -e "$UPGRADE_CP_KEEP/transaction" ] || not_ours
    say "an earlier attempt was interrupted: putting dpkg in order"
    # writes dpkg's journal into its database, and changes nothing else
    patiently dpkg --set-selections || not_ours
    for package in $broken; do
        # a half-unpacked one cannot be configured; the installation below unpacks it again
        dpkg --force-confold --configure "$package" </dev/null 2>&1 || true
    done
    [ -n "$(broken_packages)" ] || rm -f "$UPGRADE_CP_KEEP/transaction"
}

not_ours() {
    dpkg --audit
    fail "dpkg on this node was left in the middle of something before this run" \
        "put it in order by hand (dpkg --audit, dpkg --configure -a), then apply again"
}

# Print the installed version of a package, nothing unless it is installed properly.
installed() {
    dpkg-query -W -f '${db:Status-Eflag} ${db:Status-Status} ${Version}\n' "$1" 2>/dev/null |
        sed -n 's/^ok installed //p'
}

# candidate PACKAGE VERSION: print the newest revision of exactly this version that a source offers.
candidate() {
    local offered
    aptly apt-cache madison "$1" </dev/null | sed 's/ //g' | cut -d '|' -f 2 | while read -r offered; do
        case $offered in "$2"-*) echo "$offered" && break ;; esac
    done
}

# The lists may be those of another minor, or older than the package.
search() {
    revision=$(candidate "$1" "$2")
    [ -z "$revision$world" ] || return 0
    update "$(kubernetes_sources | cut -d ' ' -f 1 | sort -u | head -n 1)"
    revision=$(candidate "$1" "$2")
}

# update FILE: fetch the index of this one source and leave all others as they are; of all when there is no such file.
update() {
    if [ -z "$1" ]; then
        say "fetching the package index"
        patiently aptly apt-get -q update
        return
    fi
    say "fetching the package index of $1"
    apt_get update -o "Dir::Etc::sourcelist=$1" -o Dir::Etc::sourceparts=- -o APT::Get::List-Cleanup=0 ||
        fail "apt-get update of $1" "make the repository reachable from this node, then apply again"
}

# The command line of every installation of ours, tried and real. Its flags win over apt's configuration on this node, which
# may ask to install or remove further packages. --ignore-hold is for dependencies on hold: cri-tools, kubernetes-cni.
install_words='--no-install-recommends --no-install-suggests --no-auto-remove --ignore-hold --allow-change-held-packages install'

allow_older() {
    install_words="--allow-downgrades $install_words"
}

# Would apt install this, and touch nothing else? Sets `others`. It tries without its locks.
_tried_alone() {
    others=
    # shellcheck disable=SC2086 # a list of words
    apt_get --simulate $install_words "$@" || return 1
    others=$(changes_besides "$@" <"$output")
    [ -z "$others" ]
}

# changes_alone PACKAGE=VERSION…: refuses when apt would touch anything else.
changes_alone() {
    ! _tried_alone "$@" || return 0
    let_others_finish
    ! _tried_alone "$@" || return 0
    [ -n "$others" ] || fail "apt sees no way to install this" "$read_manager"
    fail "this would also change other packages: $others" \
        "bring those to the wanted state on this node by hand, then apply again"
}

# install_only PACKAGE=VERSION…: these and nothing else; a package may also be the path of its file.
install_only() {
    say "installing $*"
    changes_alone "$@"
    # with the dependencies that change: `recover` repairs all of them
    sed -En 's/^(Inst|Conf) ([^ :]+).*/\2/p' "$output" | sort -u | keep transaction || exit 1
    # shellcheck disable=SC2086 # a list of words
    apt_get --assume-yes -o Dpkg::Options::=--force-confold $install_words "$@" || fail "apt-get install" "$read_manager"
    rm -f "$UPGRADE_CP_KEEP/transaction"
}

# The names in PACKAGE=VERSION… and PATH/PACKAGE_VERSION_….deb…; options have none.
names_of() {
    local package
    for package in "$@"; do
        package=${package##*/}
        # shellcheck disable=SC2031 # shellcheck takes the `_` of the pattern for a variable
        case $package in --*) ;; *) printf '%s ' "${package%%[=_]*}" ;; esac
    done
}

# Read a simulation and print what it would install, upgrade or remove besides the named packages and their dependencies
# that belong to Kubernetes.
changes_besides() {
    local named verb package
    named=" $(names_of "$@")"
    while read -r verb package _; do
        case $verb in
            Inst)
                case $named in *" $package "*) continue ;; esac
                case $package in cri-tools | kubernetes-cni) continue ;; esac
                printf '%s ' "$package"
                ;;
            Remv | Purg) printf 'removal of %s ' "$package" ;;
        esac
    done
}
