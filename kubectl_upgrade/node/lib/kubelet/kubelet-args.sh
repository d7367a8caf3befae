# The kubelet's command line, from its systemd unit and its process. Arguments are printed one per line as FILE<tab>ARGUMENT,
# where FILE is the unit, drop-in or environment file that sets them.

include common probe-cache systemd-files

kubeadm_kubelet_config=/var/lib/kubelet/config.yaml
kubeadm_kubelet_flags=/var/lib/kubelet/kubeadm-flags.env

# Print the arguments that the unit passes at the next start. Returns 1 if systemd has no unit named kubelet.
kubelet_unit_args() {
    local units
    units=$(cached kubelet-unit-files kubelet_unit_files)
    # shellcheck disable=SC2086 # a list of paths
    [ -n "$units" ] && parse_unit $units
}

# Print the paths of the kubelet's unit and its drop-ins, separated by white space.
kubelet_unit_files() {
    kubelet_property FragmentPath 2>/dev/null
    kubelet_property DropInPaths 2>/dev/null
}

# Print the arguments of the running kubelet, which is the unit's main process or its child. Returns 1 if none has --config.
kubelet_process_args() {
    local main pid
    main=$(kubelet_property MainPID 2>/dev/null)
    case $main in '' | 0 | *[!0-9]*) return 1 ;; esac
    for pid in "$main" $(pgrep -P "$main"); do
        if grep -Eqsz -e '^--config(=|$)' "/proc/$pid/cmdline"; then
            tr '\0' '\n' <"/proc/$pid/cmdline" | sed "1d; s/^/the kubelet's command line	/"
            return
        fi
    done
    return 1
}

# Print the kubelet's arguments. The unit decides, because the next start uses it. The process is the fallback if the unit does not
# show them: it starts a wrapper script, or has a specifier such as %H. If neither names a --config, kubeadm's files are assumed.
kubelet_args() {
    local args
    args=$(kubelet_unit_args)
    # The second pattern matches the argument --config, but not --config-dir.
    case $args in
        *'$'* | *%[A-Za-z]*) ;;
        *'	--config'[!_-]*) printf '%s\n' "$args" && return ;;
    esac
    kubelet_process_args && return
    printf '%s\n' "EnvironmentFile=$kubeadm_kubelet_flags" \
        "ExecStart=kubelet --config=$kubeadm_kubelet_config \$KUBELET_KUBEADM_ARGS" | parse_unit
    [ -z "$args" ] || printf '%s\n' "$args"
}

# Convert arguments on stdin to NAME<tab>VALUE<tab>FILE, one line for each flag. `--a_b c` means `--a-b=c`, and `--a` is `--a=true`.
# The input lines are FILE<tab>ARGUMENT, and NAME has no leading dashes. awk holds each flag back until it sees the next one, because a
# `bare` flag, one without =, may get its value from the following line.
as_flags() {
    awk -F '\t' '
        function flush() { if (name != "") print name "\t" (bare ? "true" : value) "\t" file }
        $2 !~ /^--?[A-Za-z]/ { if (bare) value = $2; bare = 0; next }
        {
            flush()
            if ($2 ~ /^-v[0-9]/) $2 = "-v=" substr($2, 3)
            file = $1; name = $2
            sub(/^--?/, "", name)
            bare = !sub(/=.*/, "", name)
            value = substr($2, index($2, "=") + 1)
            gsub(/_/, "-", name)
        }
        END { flush() }
    '
}
