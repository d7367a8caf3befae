# Check that the configuration means the same to the new containerd as to the running one.
# The input is $scratch/old and $scratch/new, the settings of the two versions as read_settings (containerd-config.sh) has written
# them: lines of `KEY<tab>VALUE`, such as `cri.snapshotter<tab>overlayfs`. A check prints `PROBLEM<tab>FIX` for each difference.
# `daemon_version` and `daemon_config` are the version and the configuration file of the running containerd.

include containerd-config containerd-settings

# Report each important setting whose value differs. Only the keys that match one of two patterns are compared: those in `public`
# are shown with their values, and those in `secret` only by name, because their values may be credentials.
changed_settings() {
    awk -F '\t' '
        function shown(value) { return value == "" ? "unset" : value }
        BEGIN {
            public = "^(root|state|cri.(snapshotter|default_runtime_name|enable_selinux|cni.(bin_dir|conf_dir|conf_template)|" \
                "runtimes..*.(runtime_type|runtime_path|base_runtime_spec|cni_conf_dir|options.(BinaryName|SystemdCgroup))))$"
            secret = "^cri.(registry.(mirrors|auths|headers|configs..*[.]auth)[.]|runtimes..*[.](options[.]|[a-z]*_annotations$))"
        }
        $1 ~ public || $1 ~ secret { keys[$1]; if (NR == FNR) old[$1] = $2 ""; else new[$1] = $2 "" }
        END {
            for (key in keys) {
                if (old[key] == new[key]) continue
                # 2.x always defines the handler runc, and 1.x only if the configuration has no others
                if (key == "cri.runtimes.runc.runtime_type" && (old[key] == "" || new["cri.default_runtime_name"] != "runc")) continue
                values = key ~ public ? " from " shown(old[key]) " to " shown(new[key]) : ""
                sub(/^cri\./, "", key)
                print key " would change" values "\tset it explicitly and in one file, in the format `version = 2`: " \
                    "defaults differ between builds, and only containerd 2 merges the sections of imported files"
            }
        }
    ' "$scratch/old" "$scratch/new" | sort
}

# _used_hosts_directories NAME VERSION: print the directories that this version reads, and that have settings of registries.
# NAME is `old` or `new`.
_used_hosts_directories() {
    local directory
    effective_hosts_directories "$2" <"$scratch/$1" | while IFS= read -r directory; do
        [ -z "$(find -L "$directory" -mindepth 2 -type f 2>/dev/null)" ] || echo "$directory"
    done | one_line
}

# changed_hosts_directories NEW_VERSION: report it if the new version would read its hosts.toml files from other directories.
changed_hosts_directories() {
    local old new
    old=$(_used_hosts_directories old "$daemon_version")
    new=$(_used_hosts_directories new "$1")
    [ "$old" = "$new" ] || problem_line \
        "with registry.config_path = \"$(setting old cri.registry.config_path)\", mirrors and CAs would come from ${new:-no directory} instead of ${old:-none}" \
        "set registry.config_path to a single directory, without a colon, that has the hosts.toml files to use"
}

# changed_cgroup_driver OLD NEW: report it if these two cgroup drivers (systemd or cgroupfs) differ. The fix also sets
# runtime_type, because in containerd 1.x a handler loses its default runtime_type as soon as the file sets one of its options.
changed_cgroup_driver() {
    local value=false handler
    handler=runtimes.$(setting old cri.default_runtime_name)
    [ "$1" != systemd ] || value=true
    [ "$1" = "$2" ] ||
        problem_line "the kubelet's cgroup driver would change from $1 to $2, because only containerd 2 overrides cgroupDriver" \
            "set SystemdCgroup = $value in $handler.options, runtime_type = \"$(setting new "cri.$handler.runtime_type")\" in $handler, and cgroupDriver: $1 for the kubelet"
}

# Report a configuration file in format 1, the default without a `version` line, because a fix in the usual sections would have no
# effect there. A file that uses the old section name plugins.cri is read correctly, and is not reported.
missing_format() {
    if [ "$(config_format "$daemon_config")" = 1 ]; then
        grep -Eqs '^[[:space:]]*\[plugins\."?cri"?[].]' "$daemon_config" ||
            problem_line "without \`version = 2\`, containerd 1.x ignores sections such as plugins.\"io.containerd.grpc.v1.cri\"" \
                "make \`version = 2\` the first line of that file, use the full names of plugins, and give each runtime handler a runtime_type"
    fi
}

# Print, in one line, the names of the settings that have a value, and that the new version ignores. It logs each of them with
# `Ignoring unknown key` and `key="TABLE TABLE NAME"`, of which only the last word is used.
ignored_settings() {
    local key
    sed -En '/Ignoring unknown key/s/.* key=("([^"]*)"|([^ ]*)).*/\2\3/p' "$scratch/new.log" | sed 's/.* //' | sort -u |
        while read -r key; do
            if grep -Fq ".$key	" "$scratch/old" && ! grep -Fq ".$key	" "$scratch/new"; then
                echo "$key"
            fi
        done | one_line
}
