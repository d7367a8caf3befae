# Where this node downloads kubeadm, kubelet and kubectl from, if they are plain binaries.

binaries_file=/etc/upgrade-cp/binaries
binaries_example='https://dl.k8s.io/release/v{version}/bin/linux/{arch}'
# The client fills in the operator's setting binariesUrl when it sends this script. It stays empty in an installed
# bundle, because a user with restricted sudo must not choose what runs as root.
binaries_url_setting=''

# Print the URL template: the node's own, or else the operator's. If there is no valid one, print why and return 1.
binaries_url_template() {
    local template="$binaries_url_setting"
    if [ -e "$binaries_file" ] || [ -h "$binaries_file" ]; then
        if [ -n "$(find -L "$binaries_file" "${binaries_file%/*}" -maxdepth 0 '(' ! -user root -o -perm /022 ')')" ]; then
            echo "$binaries_file and its directory must be owned by root and writable only by root"
            return 1
        fi
        template=$(sed '/^[[:space:]]*\(#.*\)\{0,1\}$/d' "$binaries_file" 2>/dev/null)
    elif [ -z "$template" ]; then
        echo "$binaries_file is missing, and is required with --ssh-bundle installed: one line, such as $binaries_example"
        return 1
    fi
    case $template in
        *[!A-Za-z0-9._~:/%+{}-]*) ;; # also rejects several lines
        https://[!/]*/*"{version}"* | file:///*"{version}"*)
            printf '%s\n' "${template%/}"
            return
            ;;
    esac
    echo "$binaries_file must contain one https:// or file:/// URL with {version} in it, such as $binaries_example"
    return 1
}

# Print this node's CPU architecture as Kubernetes names it, such as amd64.
node_architecture() {
    uname -m | sed 's/^x86_64$/amd64/; s/^aarch64$/arm64/'
}

# binaries_url VERSION: print the URL of the directory with that version's binaries.
binaries_url() {
    binaries_url_template | sed "s/{version}/$1/g; s/{arch}/$(node_architecture)/g"
}

# curl_binaries SECONDS ARGUMENT…: run curl with the proxy, CA and credentials in /root/.curlrc. Returns 124 after
# SECONDS; 0 means no limit.
curl_binaries() {
    local seconds="$1"
    shift
    HOME=/root timeout "$seconds" curl --silent --show-error --location --globoff --proto =https,file --proto-redir =https \
        --connect-timeout 30 --speed-limit 1000 --speed-time 30 "$@" </dev/null
}
