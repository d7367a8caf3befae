# The kubelet's command line, from its systemd unit and its process. Arguments are printed one per line as FILE<tab>ARGUMENT,
# where FILE is the unit, drop-in or environment file that sets them.

include common probe-cache

kubeadm_kubelet_config=/var/lib/kubelet/config.yaml
kubeadm_kubelet_flags=/var/lib/kubelet/kubeadm-flags.env

# parse_unit FILE…: print the arguments of ExecStart, expanding variables as systemd does (EnvironmentFile in systemd.exec(5),
# "Command lines" in systemd.service(5)). Nothing is evaluated by a shell.
parse_unit() {
    awk '
        # Split text into words: blanks separate, quotes group, a backslash escapes the next character.
        # If whole is set, blanks do not separate.
        function words(text, found, whole,    count, at, length_, c, quote, word, begun) {
            length_ = length(text)
            for (at = 1; at <= length_; at++) {
                c = substr(text, at, 1)
                if (c == "\\" && quote != "\047") { word = word substr(text, ++at, 1); begun = 1 }
                else if (quote != "" && c == quote) quote = ""
                else if (quote == "" && (c == "\"" || c == "\047")) { quote = c; begun = 1 }
                else if (quote == "" && !whole && (c == " " || c == "\t")) {
                    if (begun) found[++count] = word
                    word = ""; begun = 0
                }
                else { word = word c; begun = 1 }
            }
            if (begun) found[++count] = word
            return count
        }
        function assign(text, file, whole,    found, count, i, at) {
            count = words(text, found, whole)
            for (i = 1; i <= count; i++) {
                at = index(found[i], "=")
                value[substr(found[i], 1, at - 1)] = substr(found[i], at + 1)
                origin[substr(found[i], 1, at - 1)] = file
            }
        }
        function print_words(text, file,    found, count, i) {
            count = words(text, found, 0)
            for (i = 1; i <= count; i++) print file "\t" found[i]
        }
        function read_environment(file,    line, more) {
            while ((getline more < file) > 0) {
                line = line more
                if (sub(/\\$/, "", line)) continue
                sub(/[ \t]+$/, "", line)
                if (line ~ /^[A-Za-z_][A-Za-z0-9_]*=/) assign(line, file, 1)
                line = ""
            }
            close(file)
        }
        /^[ \t]*[#;]/ { next }
        { line = line $0 }
        sub(/\\$/, "", line) { next }
        # blanks around the first = are ignored; an empty value resets the setting
        { sub(/^[ \t]+/, "", line); sub(/[ \t]+$/, "", line); sub(/[ \t]*=[ \t]*/, "=", line) }
        line == "Environment=" { split("", value); split("", origin) }
        line ~ /^Environment=./ { assign(substr(line, 13), FILENAME, 0) }
        line == "EnvironmentFile=" { files = 0 }
        line ~ /^EnvironmentFile=./ { file = substr(line, 17); sub(/^-/, "", file); environment[++files] = file }
        line ~ /^ExecStart=./ { command = substr(line, 11); commanded = FILENAME }
        { line = "" }
        END {
            # EnvironmentFile= overrides Environment=
            for (i = 1; i <= files; i++) read_environment(environment[i])
            count = words(command, word, 0)
            for (i = 2; i <= count; i++) {
                name = word[i]
                if (sub(/^\$\{/, "", name) && sub(/\}$/, "", name)) print origin[name] "\t" value[name]
                else if (!sub(/^\$/, "", name)) print commanded "\t" name
                else if (name in value) print_words(value[name], origin[name])
            }
        }
    ' "$@"
}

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
as_flags() {
    awk -F '\t' '
        function flush() { if (name != "") print name "\t" (bare ? "true" : value) "\t" file }
        $2 !~ /^--?[A-Za-z]/ { if (bare) value = $2; bare = 0; next }
        {
            flush()
            file = $1; name = $2
            sub(/^--?/, "", name)
            bare = !sub(/=.*/, "", name)
            value = substr($2, index($2, "=") + 1)
            gsub(/_/, "-", name)
        }
        END { flush() }
    '
}
