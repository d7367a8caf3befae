# The functions that packages.sh needs, for nodes with rpm packages. They download packages and their dependencies into the
# run's folder, and install them with all repositories off: no other package changes, and no exclude or version lock applies.
# dnf.sh and zypper.sh define these functions. They use the repositories in $world, or the system's
# if $world is empty:
#   refresh                        download the index
#   offers PACKAGE                 print each revision that is offered
#   bring FOLDER PACKAGE=REVISION…  download these packages and their missing dependencies, anywhere below FOLDER
#   bring_installed FOLDER PACKAGE=REVISION  download the package of the installed revision again
#   install_files FILE…            install these files, also older ones, with all repositories off
#   accept_source REPOSITORY…      refresh the system's own index of these repositories, and accept their signing keys

include disk-room rpm-repository package-family repository-switch packages file-locks

own_world=$UPGRADE_CP_KEEP/rpm
world=
# put before each command of dnf or zypper, such as `timeout 60`
limit=
allow_older() { :; }
# an estimate, because dnf and zypper do not say how much they will write
usual_bytes=$((200 << 20))

# Print who holds the lock of rpm's database. dnf and zypper do not wait for it, and do not name its holder.
rpm_lock_holder() {
    local pid program
    # shellcheck disable=SC2086 # a list of files
    pid=$(lock_holders $rpm_locks | sed -n '1s/ .*//p')
    [ -n "$pid" ] && read -r program 2>/dev/null <"/proc/$pid/comm" && echo "rpm's database is locked by pid $pid ($program)"
}

lock_holder() {
    local said program
    rpm_lock_holder && return
    said=$(grep -Ei 'locked by .*[0-9]|transaction lock' "$output" | head -n 1)
    [ -n "$said" ] || return 1
    # dnf prints only the pid
    read -r program 2>/dev/null <"/proc/${said##* }/comm" && said="$said ($program)"
    echo "$said"
}

nobody_installs() {
    ! rpm_lock_holder
}

# Print the installed revision of a package; nothing if it is missing or installed twice.
installed() {
    local found
    found=$(rpm -q --qf '%{VERSION}-%{RELEASE}\n' "$1" 2>/dev/null) || return 0
    [ "$(printf '%s\n' "$found" | wc -l)" -gt 1 ] || printf '%s\n' "$found"
}

# Clean up after an installation of this run that was interrupted, and fail if somebody else's was. An interrupted
# transaction leaves both the old and the new package in rpm's database.
recover() {
    local names package name before
    patiently nobody_installs
    [ $? -ne 75 ] || fail "somebody else is changing packages" "let them finish, then apply again"
    # shellcheck disable=SC2086 # a list of words
    names=$({ printf '%s\n' $ours && cat "$UPGRADE_CP_KEEP/transaction" 2>/dev/null; } | sort -u)
    # shellcheck disable=SC2086 # a list of words
    for package in $(rpm -q --qf '%{NAME}.%{ARCH}\n' $names 2>/dev/null | grep -v ' ' | sort | uniq -d); do
        # kernels may be there twice
        ! rpm -q --provides "$package" | grep -Eq '^(installonlypkg|multiversion)\(' || continue
        name=${package%.*}
        grep -Fxq "$name" "$UPGRADE_CP_KEEP/transaction" 2>/dev/null ||
            fail "an installation of $name broke off on this node before this run: rpm has it twice" \
                "remove the older one by hand (rpm -q $name; rpm -e $name-VERSION), then apply again"
        before=$(rpm -q --qf '%{INSTALLTIME} %{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}\n' "$package" | sort -n | sed 's/^[^ ]* //; $d')
        say "an earlier attempt was interrupted: removing the old package $before"
        # rpm keeps files that the new package also owns
        # shellcheck disable=SC2086 # a list of words
        patiently rpm -e --nodeps $before || fail "rpm -e $before" "$read_manager"
    done
}

# build_world v1.N: if the repository is split by minor, write a private copy of its configuration that serves only this minor,
# and use it from now on. A second copy, in `before`, serves the minor of the installed kubelet.
build_world() {
    find_source
    mkdir -p "$own_world/repos" "$own_world/packages" "$own_world/before/repos" || fail "cannot make $own_world" "$no_room"
    world=
    if [ -n "$source" ]; then
        address=$(printf '%s\n' "$found" | cut -d ' ' -f 2 | head -n 1)
        switched_to "$1" <"$source" | sections "$address$1" >"$own_world/repos/kubernetes.repo"
        before=$(minor_of "$(installed kubelet)")
        switched_to "$before" <"$source" | sections "$address$before" >"$own_world/before/repos/kubernetes.repo"
        [ -s "$own_world/repos/kubernetes.repo" ] ||
            fail "$source cannot be made to serve $1" "look at the addresses in that file, then apply again"
        world=$own_world
    fi
    say "fetching the package index of ${source:-every repository}${source:+ for $1}"
    refresh || fail "no package index of ${address:-a repository}${source:+$1}" \
        "make the repository reachable from this node, then apply again"
    indexed=yes
}

search() {
    local offered
    [ -n "${indexed-}" ] || build_world "$(minor_of "$2")"
    revision=$(offers "$1" | while read -r offered; do
        case $offered in "$2"-*) echo "$offered" ;; esac
    done | sort -V | tail -n 1)
}

# file_of PACKAGE=REVISION: print the path of the downloaded rpm.
file_of() {
    echo "$own_world/packages/${1%%=*}-${1#*=}.$(uname -m).rpm"
}

kept_file() {
    file_of "kubelet=$1"
}

all_downloaded() {
    local spec
    for spec in "$@"; do
        [ -e "$(file_of "$spec")" ] || return 1
    done
}

# download PACKAGE=REVISION…: fail if other packages would have to change, or if the disk lacks room.
download() {
    local new files others file name
    need_room "$UPGRADE_CP_KEEP" "$usual_bytes" "to fetch $*"
    new=$own_world/new
    { rm -rf "$new" && mkdir "$new"; } || fail "cannot make $new" "$no_room"
    bring "$new" "$@" || { renew_keys && bring "$new" "$@"; } || fail "download of $*" "$read_manager"
    files=$(find "$new" -name '*.rpm')
    # shellcheck disable=SC2086 # a list of words
    others=$(changes_besides "$@")
    [ -z "$others" ] || fail "this would also change other packages: $others" \
        "install or update those on this node by hand, then apply again"
    for file in $files; do
        name=$(rpm -qp --nosignature --qf '%{NAME}=%{VERSION}-%{RELEASE}' "$file" 2>/dev/null)
        { flush "$file" && mv "$file" "$(file_of "$name")"; } || fail "cannot write $own_world/packages" "$no_room"
    done
    rm -r "$new"
}

# Import a signing key again if it has changed, such as its expiry date: rpm keeps its old copy, and dnf and zypper import no
# key that rpm already has. Return 0 if at least one key was replaced.
renew_keys() {
    local keys renewed key text old
    keys=$own_world/keys
    renewed=1
    for address in $(sed -n 's/^gpgkey[ \t]*=//p' "$own_world/repos/kubernetes.repo" | tr ',' ' '); do
        rm -rf "$keys"
        mkdir "$keys" || return 1
        curl --silent --show-error --fail --location --max-time 30 --output "$keys/key" "$address" </dev/null || continue
        rpmkeys --dbpath "$keys/db" --import "$keys/key" 2>/dev/null || continue
        for key in $(rpm --dbpath "$keys/db" -q gpg-pubkey); do
            text=$(rpm --dbpath "$keys/db" -q --qf '%{DESCRIPTION}' "$key")
            # skip keys that rpm does not have: dnf or zypper imports those
            if ! old=$(rpm -q --qf '%{DESCRIPTION}' "$key") || [ "$old" = "$text" ]; then
                continue
            fi
            say "$key has changed at $address: importing it anew"
            patiently rpm -e "$key" && patiently rpmkeys --import "$keys/key" && renewed=0
        done
    done
    return "$renewed"
}

# changes_besides PACKAGE=REVISION…: print every other package that installing `files` would add or replace, except cri-tools
# and kubernetes-cni.
changes_besides() {
    local name
    {
        # shellcheck disable=SC2086 # a list of words
        rpm -qp --nosignature --qf '%{NAME}\n' $files
        # shellcheck disable=SC2046,SC2086 # lists of words
        rpm -q --qf '%{NAME}\n' $(rpm -qp --nosignature --obsoletes $files | cut -d ' ' -f 1) | grep -v ' '
    } 2>/dev/null | sort -u | while read -r name; do
        case " $* cri-tools= kubernetes-cni= " in *" $name="*) ;; *) printf '%s ' "$name" ;; esac
    done
}

unpacked_bytes() {
    local spec
    for spec in "$@"; do
        rpm -qp --nosignature --qf '%{SIZE}\n' "$(file_of "$spec")" 2>/dev/null
    done | awk '{ sum += $1 } END { printf "%.0f", sum }'
}

download_installed() {
    mkdir here
    [ -z "$world" ] || world=$own_world/before
    bring_installed "$PWD/here" "kubelet=$1" || return 1
    find here -name '*.rpm' -exec mv '{}' "$(basename "$(kept_file "$1")")" ';'
}

unpack() {
    all_downloaded "$1=$2" || download "$1=$2"
    aside=$UPGRADE_CP_KEEP/$1-new
    { rm -rf "$aside" && mkdir "$aside"; } || exit 1
    rpm2cpio "$(file_of "$1=$2")" | (cd "$aside" && cpio --quiet -id "./usr/bin/$1") && [ -e "$aside/usr/bin/$1" ] ||
        fail "cannot unpack $(file_of "$1=$2")" \
        "see that this node has cpio, and room under $UPGRADE_CP_KEEP, then apply again"
}

# Print the newest downloaded rpm of cri-tools and of kubernetes-cni, if the node lacks the package or has an older one.
dependencies() {
    local package file there
    for package in cri-tools kubernetes-cni; do
        file=$(find "$own_world/packages" -name "$package-*.rpm" | sort -V | tail -n 1)
        [ -n "$file" ] || continue
        there=$(installed "$package")
        if [ -z "$there" ] || older "$package-$there" "$(basename "$file")"; then
            echo "$file"
        fi
    done
}

# install_only PACKAGE=REVISION…: these and their dependencies that belong to Kubernetes.
install_only() {
    local files spec now
    say "installing $*"
    all_downloaded "$@" || download "$@"
    files=$(dependencies)
    for spec in "$@"; do
        files="$files $(file_of "$spec")"
    done
    # shellcheck disable=SC2086 # a list of words
    transact $files
    # dnf and zypper can exit with 0 without installing anything
    for spec in "$@"; do
        now=$(installed "${spec%%=*}")
        [ "$now" = "${spec#*=}" ] || fail "$family reported success, but ${spec%%=*} is at ${now:-no version}, not ${spec#*=}" \
            "read its output in $output on this node, fix the cause, then apply again"
    done
}

install_kept() {
    transact "$1"
}

# transact FILE…: install these. The file `transaction` names them until the installation is complete.
transact() {
    local names
    names=$(rpm -qp --nosignature --qf '%{NAME}\n' "$@" 2>/dev/null)
    printf '%s\n' "$names" | keep transaction || exit 1
    install_files "$@" || fail "$family install" "$read_manager"
    # shellcheck disable=SC2086 # a list of words
    keep_configuration $names
    rm -f "$UPGRADE_CP_KEEP/transaction"
}

# rpm renames a changed configuration file to .rpmsave unless the package marks it noreplace. Put the changed file back.
keep_configuration() {
    local file
    rpm -qc "$@" 2>/dev/null | while read -r file; do
        if [ -n "$(find "$file.rpmsave" -cnewer "$UPGRADE_CP_KEEP/transaction" 2>/dev/null)" ]; then
            mv "$file" "$file.rpmnew" && mv "$file.rpmsave" "$file" && say "$file stays as it was; the package's own is $file.rpmnew"
        fi
    done
}

# Refresh the index of the switched repository now, so that dnf and zypper do not ask for its key later.
source_switched() {
    # packages may have been downloaded long ago: the repository may be out of reach by now
    limit="timeout 60"
    address=$(kubernetes_sources | sed -n '1s/^[^ ]* \([^ ]*\) /\1/p')
    # shellcheck disable=SC2046 # a list of words
    accept_source $(sections "$address" <"$source" | sed -n 's/^\[\(.*\)\].*/\1/p') ||
        say "$family could not refresh the repository's index, and may ask you to accept its signing key next time"
    limit=
}
