# The settings that this node's kubelet uses: its flags override its drop-ins (--config-dir), which override its --config file.
# That file need not be kubeadm's. No other script may assume where a setting of the kubelet is.

include kubelet-args probe-cache yaml

# Set `kubelet_flags` to the kubelet's flags, as lines NAME<tab>VALUE<tab>FILE. The functions below load them if that variable is empty,
# so a caller that needs several settings calls this first, to query systemd only once.
load_kubelet_flags() {
    kubelet_flags=$(cached kubelet-flags _kubelet_flags)
}

_kubelet_flags() {
    kubelet_args | as_flags
}

# kubelet_flag NAME: print the value of the last --NAME. Returns 1 if the kubelet does not have that flag.
kubelet_flag() {
    local kubelet_flags="${kubelet_flags-}" line_start='
' rest
    [ -n "$kubelet_flags" ] || load_kubelet_flags
    rest=$line_start$kubelet_flags
    case $rest in *"$line_start$1	"*) rest=${rest##*"$line_start$1	"} ;; *) return 1 ;; esac
    printf '%s\n' "${rest%%	*}"
}

# Does the kubelet read the file that kubeadm writes?
kubelet_reads_kubeadm_config() {
    local file
    file=$(kubelet_flag config)
    [ "$file" = "$kubeadm_kubelet_config" ] || [ "$file" -ef "$kubeadm_kubelet_config" ]
}

# Print the paths of the kubelet's drop-ins, in the order in which it applies them.
kubelet_drop_ins() {
    local directory
    directory=$(kubelet_flag config-dir)
    [ -z "$directory" ] || find -H "$directory" -name '*.conf' ! -type d 2>/dev/null | LC_ALL=C sort
}

# kubelet_setting FIELD [FLAG]: print the value of a field of KubeletConfiguration, such as authentication/x509/clientCAFile, or of
# the flag that overrides it; nothing if the kubelet uses its default.
kubelet_setting() {
    local kubelet_flags="${kubelet_flags-}" file
    [ -n "$kubelet_flags" ] || load_kubelet_flags
    # Without the flag, search the files from the last drop-in back to the --config file. The first that has the field wins.
    kubelet_flag "${2-}" || { kubelet_flag config && kubelet_drop_ins; } | tac | while IFS= read -r file; do
        if yaml_value "$file" "$1" </dev/null; then
            break
        fi
    done
}

# kubelet_path FIELD FLAG: the same for a path. The kubelet resolves a relative one against the directory of its --config file.
kubelet_path() {
    local path
    path=$(kubelet_setting "$1" "$2")
    case $path in
        '' | /*) printf '%s\n' "$path" ;;
        *) printf '%s\n' "$(dirname "$(kubelet_flag config)")/$path" ;;
    esac
}
