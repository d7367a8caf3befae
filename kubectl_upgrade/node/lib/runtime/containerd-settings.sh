# containerd's effective configuration, and the directories from which it reads the settings of registries.

include common probe-cache time-limits

# Print the configuration of the containerd that init has started, including the files that it imports.
containerd_settings() {
    local daemon config=''
    daemon=/proc/$(cached containerd-pid pgrep -xo -u 0 -P 1 --ns $$ --nslist mnt containerd 2>/dev/null) &&
        config=$(daemon_flag 'config|c')
    cached containerd-config run_go 5 containerd ${config:+--config "$config"} config dump 2>/dev/null ||
        cat "${config:-/etc/containerd/config.toml}" 2>/dev/null
}

# daemon_flag NAMES: print the value of a flag of the process `daemon`, a directory in /proc. NAMES is a regular expression.
daemon_flag() {
    tr '\0' '\n' <"$daemon/cmdline" | sed -En "/^--?($1)\$/{n;p;}; s/^--?($1)=//p" | tail -n 1
}

# containerd_version BINARY: print 1.6.20 for 1.6.20~ds1 and for v1.6.20.
containerd_version() {
    cached "version$(printf '%s' "$1" | tr / :)" run_go 60 "$1" --version 2>/dev/null |
        sed -En 's/^containerd [^ ]+ v?([0-9]+\.[0-9]+\.[0-9]+).*/\1/p'
}

# flatten_settings VERSION: convert the configuration on stdin to a form that is the same for 1.x and 2.x: one line `KEY<tab>VALUE` for
# each setting that is not empty, without quotes. The keys of the CRI plugins start with `cri.`. Values include passwords.
# For example, `snapshotter = "overlayfs"` in [plugins."io.containerd.grpc.v1.cri".containerd] becomes
# `cri.snapshotter<tab>overlayfs`. Settings that are false or 0 count as empty. In awk, `cri` matches the names of this version's
# CRI plugins, or of all versions' if VERSION is empty, and `section` is the prefix for the keys of the current table.
flatten_settings() {
    awk -v version="$1" '
        # A dump also repeats the sections that this version ignores.
        BEGIN { cri = "^plugins.io.containerd." (version ~ /^1\./ ? "grpc.v1.cri" : "cri.v1.(images|runtime)") }
        BEGIN { if (version == "") cri = cri "|^plugins.io.containerd.grpc.v1.cri" }
        { gsub(/["\047\\]/, ""); sub(/^ +/, "") }
        /^\[/ { gsub(/^\[+|\]+$/, ""); sub(cri, "cri"); section = $0 "."; next }
        (at = index($0, " = ")) {
            key = section substr($0, 1, at - 1)
            value = substr($0, at + 3)
            gsub(/^\[|\]$/, "", value)
            sub(/^cri\.containerd\./, "cri.", key)
            sub(/^cri\.cni\.bin_dirs$/, "cri.cni.bin_dir", key)
            sub(/^cri\.pinned_images\.sandbox$/, "cri.sandbox_image", key)
            if (value !~ /^(false|0)?$/ && !seen[key]++) print key "\t" value
        }
    '
}

# effective_hosts_directories VERSION: print the directories in which this version looks for a registry's hosts.toml, in order, given
# the output of flatten_settings. Since 2.1 it pulls with its transfer service, unless a setting prevents that
# (CheckLocalImagePullConfigs in internal/cri/config/config.go). That service takes a list for a single directory:
# https://github.com/containerd/containerd/issues/12808
# In awk, since(N) is true for version 2.N or later, or if the version is unknown. `pulls_itself` means that the CRI plugin pulls
# without the transfer service, and so splits config_path at its colons.
effective_hosts_directories() {
    awk -F '\t' -v version="$1" '
        function since(minor) { split(version, parts, "."); return version == "" || parts[1] * 100 + parts[2] >= 200 + minor }
        { value[$1] = $2 }
        $1 ~ /^cri\.registry\.mirrors/ { has_mirrors = pulls_itself = 1 }
        $1 ~ /^cri\.(use_local_image_pull|discard_unpacked_layers|image_pull_with_sync_fs|registry\.(configs|auths))/ { pulls_itself = 1 }
        END {
            path = value["cri.registry.config_path"]
            if (path == "" && !has_mirrors && since(2)) path = "/etc/containerd/certs.d:/etc/docker/certs.d"
            if (value["cri.max_concurrent_downloads"] != 3 || value["cri.disable_snapshot_annotations"] == "") pulls_itself = 1
            if (pulls_itself || !since(1)) gsub(/:/, "\n", path)
            if (path != "") print path
        }'
}

# Print the directories in which this node's containerd looks for a registry's hosts.toml, in order.
hosts_directories() {
    set -- "$(containerd_version containerd)"
    containerd_settings | flatten_settings "$1" | effective_hosts_directories "$1"
}
