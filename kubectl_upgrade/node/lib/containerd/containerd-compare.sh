# Does the configuration mean the same to the new containerd as to the running one? These functions read the settings `old` and
# `new` (containerd-config.sh), and print `PROBLEM<tab>FIX` for each difference.

include containerd-config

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

# uses_transfer_service NAME VERSION: see CheckLocalImagePullConfigs in containerd's internal/cri/config/config.go.
uses_transfer_service() {
    local local_pull='cri.(use_local_image_pull|discard_unpacked_layers|image_pull_with_sync_fs|registry.(mirrors|configs|auths).*)'
    ! is_older "$2" 2.1.0 && [ "$(setting "$1" cri.max_concurrent_downloads)" = 3 ] &&
        [ -n "$(setting "$1" cri.disable_snapshot_annotations)" ] &&
        [ -z "$(setting "$1" "$local_pull")" ]
}

# effective_hosts_directories NAME VERSION: print the directories with registry settings that this version reads.
effective_hosts_directories() {
    local path directory
    path=$(setting "$1" cri.registry.config_path)
    if [ -z "$path$(setting "$1" 'cri.registry.mirrors.*')" ] && ! is_older "$2" 2.2.0; then
        path=/etc/containerd/certs.d:/etc/docker/certs.d
    fi
    # https://github.com/containerd/containerd/issues/12808
    uses_transfer_service "$1" "$2" || path=$(echo "$path" | tr : '\n')
    echo "$path" | while IFS= read -r directory; do
        [ -z "$(find -L "$directory" -mindepth 2 -type f 2>/dev/null)" ] || echo "$directory"
    done | one_line
}

# changed_hosts_directories NEW_VERSION
changed_hosts_directories() {
    local old new
    old=$(effective_hosts_directories old "$daemon_version")
    new=$(effective_hosts_directories new "$1")
    [ "$old" = "$new" ] || problem_line \
        "with registry.config_path = \"$(setting old cri.registry.config_path)\", mirrors and CAs would come from ${new:-no directory} instead of ${old:-none}" \
        "set registry.config_path to a single directory, without a colon, that has the hosts.toml files to use"
}

# changed_cgroup_driver OLD NEW. In containerd 1.x, a handler loses its default runtime_type as soon as the file sets one of its options.
changed_cgroup_driver() {
    local value=false handler
    handler=runtimes.$(setting old cri.default_runtime_name)
    [ "$1" != systemd ] || value=true
    [ "$1" = "$2" ] ||
        problem_line "the kubelet's cgroup driver would change from $1 to $2, because only containerd 2 overrides cgroupDriver" \
            "set SystemdCgroup = $value in $handler.options, runtime_type = \"$(setting new "cri.$handler.runtime_type")\" in $handler, and cgroupDriver: $1 for the kubelet"
}

# Without a `version` line, a fix in the usual sections has no effect. A file that uses the old name plugins.cri is read correctly.
missing_format() {
    if [ "$(config_format "$daemon_config")" = 1 ]; then
        grep -Eqs '^[[:space:]]*\[plugins\."?cri"?[].]' "$daemon_config" ||
            problem_line "without \`version = 2\`, containerd 1.x ignores sections such as plugins.\"io.containerd.grpc.v1.cri\"" \
                "make \`version = 2\` the first line of that file, use the full names of plugins, and give each runtime handler a runtime_type"
    fi
}

# Print the names of the settings that have a value, and that the new version ignores.
ignored_settings() {
    local key
    sed -En '/Ignoring unknown key/s/.* key=("([^"]*)"|([^ ]*)).*/\2\3/p' "$scratch/new.log" | sed 's/.* //' | sort -u |
        while read -r key; do
            if grep -Fq ".$key	" "$scratch/old" && ! grep -Fq ".$key	" "$scratch/new"; then
                echo "$key"
            fi
        done | one_line
}
