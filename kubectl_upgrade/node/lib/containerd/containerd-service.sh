# The daemon that containerd.service runs, and where it was installed from.
# shellcheck disable=SC2034 # not every script uses every variable

include binary-location common container-runtime containerd-settings package-owner probe-cache

# The client fills in the operator's setting containerdUrl, as it does with binariesUrl.
containerd_url_setting=''

containerd_property() {
    systemctl show containerd --property="$1" --value </dev/null
}

# Sets `daemon` (its directory in /proc), `daemon_binary`, `daemon_version`, `daemon_config` and `cri_socket`. Returns 1 if the
# service is not running.
find_containerd() {
    cri_socket=$(runtime_endpoint)
    cri_socket=${cri_socket#unix://}
    daemon=/proc/$(containerd_property MainPID 2>/dev/null)
    daemon_binary=$(readlink "$daemon/exe") || return 1
    daemon_binary=${daemon_binary% (deleted)}
    daemon_version=$(containerd_version "$daemon/exe")
    daemon_config=$(daemon_flag 'config|c')
    daemon_config=${daemon_config:-/etc/containerd/config.toml}
    [ -n "$daemon_version" ]
}

# tarball_url VERSION: print where this node downloads that release. If that is not configured, print why and return 1. The local
# variables override those of binary-location.sh, so that its functions read containerd's setting.
tarball_url() {
    local binaries_file=/etc/upgrade-cp/containerd binaries_url_setting="$containerd_url_setting" error
    local binaries_example='https://mirror.example/containerd-{version}-linux-{arch}.tar.gz'
    if ! error=$(binaries_url_template); then
        echo "$error"
        return 1
    fi
    binaries_url "$1"
}

# Read package revisions such as 1:1.6.20~ds1-1, and print `VERSION REVISION` for each one that is not a pre-release.
with_upstream_version() {
    sed -En '/[~.-](alpha|beta|rc)[.0-9]/d; s/^([0-9]+:)?([0-9]+\.[0-9]+\.[0-9]+).*/\2 &/p'
}

# installed_upstream_version PACKAGE: print its installed version without epoch and release, such as 1.6.20. Prints nothing if it
# is not installed, or if its installation was interrupted.
installed_upstream_version() {
    {
        dpkg-query -W -f '${db:Status-Eflag} ${db:Status-Status} ${Version}\n' "$1" | sed -n 's/^ok installed //p'
        rpm -q --qf '%{VERSION}\n' "$1"
    } 2>/dev/null </dev/null | with_upstream_version | awk '{ version = $1 } END { if (NR == 1) print version }'
}
