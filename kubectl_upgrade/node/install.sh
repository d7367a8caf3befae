#!/bin/sh
# Installs the bundle. It is piped to a node's shell, followed by `begin BASE NAME SHA256`, one `file PATH TEXT` for each file,
# and `commit`.
set -u
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
LC_ALL=C
export PATH LC_ALL
umask 077
cd / || exit 70
new=

include time-limits

finish() {
    printf 'upgrade-cp: %s\n' "$1"
    exit 0
}

fail() {
    rm -rf "$new"
    printf 'upgrade-cp install: %s\n' "$1" >&2
    exit 74
}

# is_intact DIRECTORY SHA256: it has only regular files that only root can change, with exactly this content.
is_intact() {
    local unexpected found
    unexpected=$(find "$1" ! -user root -o -perm /022 -o ! -type f ! -type d) || return 1
    [ -z "$unexpected" ] || return 1
    found=$(cd "$1" && find . -type f | sort | xargs sha256sum | sha256sum)
    [ "${found%% *}" = "$2" ]
}

# Set `base`, `bundle`, `sha256` and `new`. If the bundle exists, exit with the answer `present` or `altered`.
begin() {
    base=$1 bundle=$1/$2 sha256=$3
    mkdir -p "$base" || fail "cannot create $base"
    [ "$(stat -c '%u %a' "$base")" = "0 700" ] || fail "$base must be owned by root and have mode 0700"
    exec 9<"$base" || fail "cannot open $base"
    await_lock 9 || fail "$base has been locked for at least 20 seconds; another call hangs: fuser -v $base"
    if [ -e "$bundle" ]; then
        if is_intact "$bundle" "$sha256"; then finish present; else finish altered; fi
    fi
    new=$bundle.new # the lock keeps others away from it
    rm -rf "$new"
    mkdir "$new" || fail "cannot create $new"
}

# Uses builtins only: a process for each file would take most of the installation's time.
file() {
    case $1 in */*) [ -d "$new/${1%/*}" ] || mkdir -p "$new/${1%/*}" || fail "cannot create a directory in $new" ;; esac
    printf '%s' "$2" >"$new/$1" || fail "cannot write $new/$1"
}

# commit [stays]: answer `installed`. Without `stays`, a mark tells helper.sh to remove the bundle when the run ends.
commit() {
    is_intact "$new" "$sha256" || fail "$new is not what was sent: is the disk full?"
    if find "$new" -exec sync -d {} + && { [ "${1-}" = stays ] || true >"$bundle.ours"; } && mv -T "$new" "$bundle" && sync -d "$base"; then
        finish installed
    fi
    fail "cannot install $bundle"
}
