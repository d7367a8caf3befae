# Download kubeadm, kubelet and kubectl for a later installation, without changing the node. Besides the functions that
# packages.sh lists, the package manager's library defines:
#   create_sandbox v1.N                  download that minor's index to the run's directory, for search_revision
#   download_packages PACKAGE=REVISION…  to the run's directory; fail if other packages would have to change
#   unpacked_bytes PACKAGE=REVISION…     print their installed size
#   kubelet_file REVISION                print the path of this kubelet's package in the run's directory
#   download_installed REVISION          download the installed kubelet's package to the current directory
# A VERSION is a Kubernetes version, such as 1.35.4, and a REVISION is the full version of a package, such as 1.35.4-1.1.

include packages require-space

# choose_packages VERSION v1.N: set `wanted` to a list of words, PACKAGE=REVISION for each package to download.
choose_packages() {
    local package
    wanted=
    for package in kubeadm kubelet; do
        case $(installed_revision "$package") in
            "$1"-*)
                info "$package $1 is already installed"
                continue
                ;;
        esac
        require_revision "$package" "$1" "${source_url:+${source_url%v} $2}"
        wanted="$wanted $package=$revision"
    done
    if kubectl_needs_change "$1"; then
        search_revision kubectl "$1"
        [ -z "$revision" ] || wanted="$wanted kubectl=$revision"
    fi
}

# download_current_kubelet VERSION: download the installed kubelet's package, so that it can be restored, and record its revision
# in the file `kubelet-before`. Does nothing if it already has VERSION, the target. A failed download is not fatal.
download_current_kubelet() {
    local current file directory="$UPGRADE_CP_KEEP/old"
    current=$(installed_revision kubelet)
    case $current in '' | "$1"-*) return ;; esac
    file=$(kubelet_file "$current")
    if [ ! -e "$file" ]; then
        info "downloading kubelet $current, so that it can be restored"
        make_empty_directory "$directory"
        (cd "$directory" && download_installed "$current") && flush "$directory/${file##*/}" && mkdir -p "${file%/*}" &&
            mv "$directory/${file##*/}" "$file"
        rm -rf "$directory"
    fi
    if [ -e "$file" ]; then
        echo "$current" | save_state kubelet-before
    else
        info "kubelet $current cannot be restored if the new one fails: this node's repositories no longer offer it"
    fi
}

# unpack_and_test PACKAGE=REVISION…: unpack kubeadm for later steps, and test the kubelet's flags. Those in kubeadm's own file
# are skipped, because kubeadm cleans that file first.
unpack_and_test() {
    local spec
    for spec; do
        case $spec in
            kubeadm=*)
                unpack_binary kubeadm "${spec#*=}"
                mv "$unpacked_dir/usr/bin/kubeadm" "$UPGRADE_CP_KEEP/kubeadm" && rm -rf "$unpacked_dir" || exit 1
                ;;
            kubelet=*) check_kubelet_flags "${spec#*=}" /var/lib/kubelet/kubeadm-flags.env ;;
        esac
    done
}

# fetch_packages VERSION LINE [back]: download the packages of VERSION from the repository of the minor LINE (v1.N). `back` allows
# downgrades, for a rollback. The files `fetched` and `fetched-version` record the result for all_fetched.
# shellcheck disable=SC2086 # `wanted` is a list of words
fetch_packages() {
    local wanted
    check_argument VERSION "${1-}" "$version_pattern"
    check_argument LINE "${2-}" "v1\\.$number"
    set_direction "${3-}"
    record_direction "${3-}"
    recover_transaction
    if all_fetched "$1"; then
        info "the packages of $1 are already downloaded"
        return
    fi
    rm -f "$UPGRADE_CP_KEEP/fetched-version" "$UPGRADE_CP_KEEP/fetched"
    # without space for the index, a package manager's errors are hard to understand
    require_free_space "$UPGRADE_CP_KEEP" $((16 << 20)) "to download the package index"
    allow_replacing_unused_kubeadm "$1"
    allow_replacing_unused_kubelet "$1"
    create_sandbox "$2"
    choose_packages "$1" "$2"
    if [ -n "$wanted" ]; then
        info "downloading$wanted"
        download_packages $wanted
        unpack_and_test $wanted
        require_free_space /usr "$(unpacked_bytes $wanted)" "to install$wanted"
    fi
    download_current_kubelet "$1"
    printf '%s\n' $wanted | sed '/^$/d' | save_state fetched || exit 1
    echo "$1" | save_state fetched-version || exit 1
    info "the packages of $1 are downloaded"
}
