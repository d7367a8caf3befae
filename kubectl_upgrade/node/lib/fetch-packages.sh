# Fetches kubeadm, kubelet and kubectl for a later installation, with any package manager; nothing of the node changes. The
# package manager's file gives, besides what packages.sh names:
#   build_world LINE               an index of that minor in the run's folder; `search` reads it from then on
#   download PACKAGE=REVISION…     into the run's folder, if nothing else would have to change with them
#   unpacked_bytes PACKAGE=REVISION…   print what they take on disk
#   kept_file REVISION             print where this kubelet's package lies in the run's folder when it is kept
#   download_installed REVISION    the package of the kubelet that is installed, into the folder one is in

include disk-room packages

# want PACKAGE VERSION: add it to `wanted`, at its newest revision.
want() {
    search "$1" "$2"
    # FILE ADDRESS v1.N, from find_source
    address=$(printf '%s\n' "$found" | cut -d ' ' -f 2 -s | head -n 1)
    [ -n "$revision" ] || fail "no repository of this node offers $1 $2${address:+: $address $minor}" \
        "publish it in the repository (a mirror may lag behind), then apply again"
    wanted="$wanted $1=$revision"
}

choose() {
    local package
    wanted=
    for package in kubeadm kubelet; do
        case $(installed "$package") in
            "$1"-*) say "$package is at $1 already" ;;
            *) want "$package" "$1" ;;
        esac
    done
    # a kubectl from elsewhere is not ours to replace
    if moves "$(installed kubectl)" "$1"; then
        search kubectl "$1"
        [ -z "$revision" ] || wanted="$wanted kubectl=$revision"
    fi
}

# So that the kubelet that runs now can run again. Not having it stops nobody.
keep_installed() {
    local now file old
    now=$(installed kubelet)
    case $now in '' | "$1"-*) return ;; esac
    file=$(kept_file "$now")
    if [ ! -e "$file" ]; then
        say "fetching kubelet $now, for going back"
        old=$UPGRADE_CP_KEEP/old
        rm -rf "$old" && mkdir "$old" || exit 1
        (cd "$old" && download_installed "$now") && flush "$old/${file##*/}" && mkdir -p "${file%/*}" &&
            mv "$old/${file##*/}" "$file"
        rm -rf "$old"
    fi
    if [ -e "$file" ]; then
        echo "$now" | keep kubelet-before
    else
        say "kubelet $now cannot be kept for going back: no repository of this node offers it any more"
    fi
}

# Unpack kubeadm, and check that the new kubelet knows this node's flags. Those in kubeadm's own file are left out,
# because kubeadm cleans that file first.
prove() {
    local spec
    for spec in $wanted; do
        case $spec in
            kubeadm=*)
                unpack kubeadm "${spec#*=}"
                mv "$aside/usr/bin/kubeadm" "$UPGRADE_CP_KEEP/kubeadm" && rm -rf "$aside" || exit 1
                ;;
            kubelet=*) prove_flags "${spec#*=}" /var/lib/kubelet/kubeadm-flags.env ;;
        esac
    done
}

# fetch_packages VERSION LINE [back]
fetch_packages() {
    local minor
    argument VERSION "$1" "$version_pattern"
    argument LINE "$2" "v1\\.$number"
    direction "${3-}"
    recover
    if all_fetched "$1"; then
        say "all of $1 was fetched before"
        return
    fi
    rm -f "$UPGRADE_CP_KEEP/fetched-version" "$UPGRADE_CP_KEEP/fetched"
    # indexes are small; without room for them a package manager's words are hard to understand
    need_room "$UPGRADE_CP_KEEP" $((16 << 20)) "to fetch anything"
    minor=$2
    replace_unused_kubeadm "$1"
    replace_unused_kubelet "$1"
    build_world "$minor"
    choose "$1"
    if [ -n "$wanted" ]; then
        say "fetching$wanted"
        # shellcheck disable=SC2086 # a list of words
        download $wanted
        prove
        # with what lies unpacked in the run's folder by now
        # shellcheck disable=SC2086 # a list of words
        need_room /usr "$(unpacked_bytes $wanted)" "to install$wanted"
    fi
    keep_installed "$1"
    printf '%s\n' "$wanted" | tr ' ' '\n' | sed '/^$/d' | keep fetched
    echo "$1" | keep fetched-version
    say "all of $1 lies on this node now"
}
