# Whether curl and tar can use the files that steps pass to them. A security profile can deny that even to root: AppArmor 5 confines
# curl to the home and temporary directories.

include etcd-external etcd-member free-space static-pod

# report_denied PROGRAM PATH: print `denied PROGRAM PATH CONFINEMENT`.
report_denied() {
    local confinement=unknown
    if grep -Eqs "^(/[^ ]*/)?$1 \((enforce|kill)\)" /sys/kernel/security/apparmor/profiles; then
        confinement=apparmor
    elif grep -qsx 1 /sys/fs/selinux/enforce; then
        confinement=selinux
    fi
    echo "denied $1 $2 $confinement"
}

# Shell code that defines `use_file PROGRAM FILE`, which lets the program read the file and discards the content, and
# `use_directory PROGRAM DIRECTORY`, which lets it write a file there and read it back. Other errors of curl than
# those for reading (37), writing (23) and starting it (126) say nothing about access: it may lack the file protocol.
# shellcheck disable=SC2016 # expanded by eval, or by the inner shell
file_access='
curl_copies() {
    curl -q --silent --globoff --output "$2" "file://$1"
    case $? in 23 | 37 | 126) return 1 ;; esac
}
use_file() {
    case $1 in
        curl) curl_copies "$2" /dev/null ;;
        tar) tar --create --file - "$2" | tar --list --file - | grep -q . ;;
    esac 2>/dev/null
}
use_directory() {
    echo test >"$2/in" || return 0
    case $1 in
        curl) curl_copies "$2/in" "$2/out" ;;
        tar) tar --create --file "$2/out" "$2/in" && tar --list --file "$2/out" ;;
    esac >/dev/null 2>&1
}
'
eval "$file_access"

# curl_reads_all FILE…: can curl read all of these? It is slow to start, so this covers the usual case with a single call.
curl_reads_all() {
    local file
    for file; do
        shift
        set -- "$@" --output /dev/null "file://$file"
    done
    curl -q --silent --globoff --fail-early "$@" 2>/dev/null
}

# try_files PROGRAM FILE…: call report_denied for the directory of each file that the shell can read, but the program cannot.
try_files() {
    local program="$1" file
    shift
    if [ "$program" = curl ] && curl_reads_all "$@"; then
        return 0
    fi
    for file; do
        if [ -r "$file" ]; then
            use_file "$program" "$file" || report_denied "$program" "$(dirname "$(readlink -f "$file")")"
        fi
    done
}

# try_directory PROGRAM DIRECTORY: call report_denied if the program cannot write and read a file there. The test runs on a
# private tmpfs that covers the directory, so that nothing is left on the node. The inner shell exits with 90 for a denial.
try_directory() {
    local directory
    directory=$(readlink -m "$2")
    find_existing "$directory"
    # shellcheck disable=SC2016 # the inner shell expands these
    unshare --mount /bin/sh -c "$file_access"'
        mount -t tmpfs -o mode=700 tmpfs "$3" && mkdir -p "$2/upgrade-cp-test" || exit 0
        use_directory "$1" "$2/upgrade-cp-test" || exit 90
    ' sh "$1" "$directory" "$existing" 2>/dev/null </dev/null
    [ "$?" != 90 ] || report_denied "$1" "$directory"
}

try_curl() {
    # curl_as passes the credentials of a kubeconfig through pipes
    echo test | use_file curl /dev/fd/0 || report_denied curl /dev/fd
    try_directory curl /var/lib/upgrade-cp
    [ -e "$manifests/kube-apiserver.yaml" ] || return 0
    if etcd_is_external; then
        use_credentials_of "$manifests/kube-apiserver.yaml"
    fi
    try_files curl "$(certificates_directory)/apiserver-kubelet-client.key" "$etcd_ca" "$etcd_key"
    # the fact kubeadm-objects saves responses there
    try_directory curl /run
}

try_tar() {
    [ -e "$manifests/kube-apiserver.yaml" ] || return 0
    try_files tar "$manifests/kube-apiserver.yaml" "$(certificates_directory)/ca.crt"
    try_directory tar /var/backups/upgrade-cp
}

# Print a line of report_denied for each path that curl or tar cannot use. The check required-binaries reports those that are not
# installed.
denied_paths() {
    {
        if command -v curl >/dev/null; then
            try_curl
        fi
        if command -v tar >/dev/null; then
            try_tar
        fi
    } | sort -u
}
