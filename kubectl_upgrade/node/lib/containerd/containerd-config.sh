# The settings of a containerd binary, as flatten_settings prints them. Values include passwords, so they stay in `scratch`.
# NAME is a file in that directory, usually `old` for the running containerd and `new` for the one to install. It has lines of
# `KEY<tab>VALUE`, such as `cri.snapshotter<tab>overlayfs`. find_containerd sets `daemon_config`, the path of config.toml.

include common containerd-service containerd-settings probe-cache

# read_settings BINARY NAME: write $scratch/NAME, and the binary's own output to NAME.toml and NAME.log. Returns 1 if the binary
# rejects the configuration.
read_settings() {
    _dump_config "$1" >"$scratch/$2.toml" 2>"$scratch/$2.log" || return 1
    flatten_settings "$(containerd_version "$1")" <"$scratch/$2.toml" >"$scratch/$2"
}

# _dump_config BINARY: print the effective configuration as that binary reads it. With the default binary and file, this is the
# same dump as that of containerd_settings, so the two share a cache entry.
_dump_config() {
    if [ "$daemon_config" = /etc/containerd/config.toml ] && [ "$1" -ef "$(command -v containerd)" ]; then
        cached containerd-config run_go 20 "$1" --config "$daemon_config" config dump
    else
        run_go 20 "$1" --config "$daemon_config" config dump
    fi
}

# setting NAME KEYS: print the values of the keys that match a regular expression.
setting() {
    awk -F '\t' -v keys="^($2)\$" '$1 ~ keys { print $2 }' "$scratch/$1"
}

# removed_settings NAME: print `PROBLEM<tab>FIX` for each setting of 1.x that 2.0 has removed, except those of registries.
removed_settings() {
    awk -F '\t' '
        function removed(what, fix) { print what ", which containerd 2 has removed\t" fix }
        !sub(/^cri\./, "", $1) { next }
        $1 ~ /^runtimes\..*\.runtime_type$/ && $2 ~ /^io\.containerd\.(runtime\.v1\.linux|runc\.v1)$/ {
            removed($1 " is " $2, "set it to io.containerd.runc.v2, or delete that runtime handler")
        }
        $1 ~ /^(default|untrusted_workload)_runtime\.runtime_type$/ {
            sub(/\..*/, "", $1)
            removed("the configuration has " $1, "move it to a handler in runtimes, " \
                ($1 ~ /^default/ ? "and name that in default_runtime_name" : "with the name untrusted"))
        }
        $1 == "systemd_cgroup" { removed("the configuration has " $1, "set SystemdCgroup in runtimes.runc.options instead") }
        $1 == "snapshotter" && $2 == "aufs" { removed("snapshotter is aufs", "switch to overlayfs") }
    ' "$scratch/$1"
}

# config_format FILE: print the `version` of a configuration file. Without that line, it is 1.
config_format() {
    sed -En '/^[[:space:]]*\[/q; s/^[[:space:]]*"?version"?[[:space:]]*=[[:space:]]*([0-9]+).*/\1/p' "$1" 2>/dev/null | grep . || echo 1
}

# config_files NAME: print the main file, and those that it imports.
config_files() {
    local pattern file
    echo "$daemon_config"
    setting "$1" imports | tr , '\n' | while read -r pattern; do
        case $pattern in /*) ;; *) pattern=${daemon_config%/*}/$pattern ;; esac
        for file in $pattern; do echo "$file"; done
    done
}

# problem_line PROBLEM FIX: print both in one line, separated by a tab.
problem_line() {
    printf '%s\t%s\n' "$1" "$2"
}
