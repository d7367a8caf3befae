# Read systemd units and environment files, and edit the flags in an environment file. Nothing is evaluated by a shell. See
# EnvironmentFile= in systemd.exec(5), and "Command lines" in systemd.service(5). The kubelet's files look like this:
#   a unit or drop-in     EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
#                         ExecStart=/usr/bin/kubelet $KUBELET_KUBEADM_ARGS
#   an environment file   KUBELET_KUBEADM_ARGS="--node-ip=192.0.2.1 --v=2"

# _parse_systemd PROGRAM FILE…: run an awk program that can use the functions below. They share these global variables:
#   value[NAME], origin[NAME]   the value of an environment variable, and the file that sets it
#   from[NAME], to[NAME]        the number of bytes of an environment file before the start of the assignment, and before its end
#   rest                        the part of the environment file that has not been read yet
#   systemd                     the version of systemd, once it has been needed; 0 if it is unknown
# Parameters after a wide gap are local variables, and \047 is a single quote.
_parse_systemd() {
    local program="$1"
    shift
    LC_ALL=C awk '
        # Split text into words, store them in the array `found`, and return their number. White space separates, quotes group, and a
        # backslash escapes the next character. `quote` is the open quote, and `begun` is true inside a word, even an empty one.
        function words(text, found,    count, at, length_, c, quote, word, begun) {
            length_ = length(text)
            for (at = 1; at <= length_; at++) {
                c = substr(text, at, 1)
                if (c == "\\") { word = word substr(text, ++at, 1); begun = 1 }
                else if (quote != "" && c == quote) quote = ""
                else if (quote == "" && (c == "\"" || c == "\047")) { quote = c; begun = 1 }
                else if (quote == "" && c ~ /[ \t\r\n]/) {
                    if (begun) found[++count] = word ""
                    word = ""; begun = 0
                }
                else { word = word c; begun = 1 }
            }
            if (begun) found[++count] = word ""
            return count + 0
        }
        function read_file(file,    line, text) {
            while ((getline line < file) > 0) text = text line "\n"
            close(file)
            return text
        }
        # Does a backslash at the end of a comment continue it on the next line? It did before systemd 254.
        function comments_continue(    command, line, parts) {
            if (systemd == "") {
                command = "systemctl --version 2>/dev/null </dev/null"; command | getline line; close(command)
                split(line, parts, " "); systemd = parts[2] + 0
            }
            return systemd && systemd < 254
        }
        # Remove `count` bytes from the start of `rest`, and return them.
        function take(count,    taken) { taken = substr(rest, 1, count); rest = substr(rest, count + 1); return taken }
        # Read the value after NAME= from `rest`, and return it decoded. It is any number of quoted parts (the first loop), followed by an
        # unquoted one in which quotes have no meaning (the second loop). Backslashes work as in a shell.
        function read_value(    result, c) {
            for (sub(/^[ \t]+/, "", rest); rest ~ /^["\047]/; sub(/^[ \t]+/, "", rest)) {
                if (take(1) == "\047") { match(rest, /^[^\047]*/); result = result take(RLENGTH) }
                else while (match(rest, /^[^"\\]*/)) {
                    result = result take(RLENGTH)
                    if (rest !~ /^\\/) break
                    c = substr(take(2), 2)
                    if (c != "\n") result = result (c ~ /["\\`$]/ ? "" : "\\") c
                }
                take(1)
            }
            while (match(rest, /^[^\\\r\n]*/)) {
                c = take(RLENGTH)
                if (rest !~ /^\\/) break
                result = result c; c = substr(take(2), 2)
                if (c !~ /[\r\n]/) result = result c
            }
            sub(/[ \t]+$/, "", c)
            return result c
        }
        # Parse the text of an environment file, and set value, origin, from and to for each variable. Comments start with # or ;.
        function read_environment(text, file,    name, start) {
            for (rest = text; match(rest, /[^ \t\r\n]/); ) {
                take(RSTART - 1); start = length(text) - length(rest)
                if (rest ~ /^[#;]/) {
                    while (match(rest, /^([^\\\r\n]|\\[^\r\n])*/) && take(RLENGTH + 1) ~ /\\$/ && comments_continue()) take(1)
                    continue
                }
                match(rest, /^.[^=\r\n]*/); name = take(RLENGTH); sub(/[ \t]+$/, "", name)
                if (take(1) != "=") continue
                value[name] = read_value(); origin[name] = file; from[name] = start; to[name] = length(text) - length(rest)
            }
        }
    '"$program" "$@"
}

# parse_unit [FILE…]: print FILE<tab>ARGUMENT for each argument of ExecStart, with its variables expanded. FILE is the unit, drop-in
# or environment file that sets the argument. A tab or a line break inside an argument is printed as a blank.
parse_unit() {
    # shellcheck disable=SC2016 # a program of awk
    _parse_systemd '
        # Record the variables of a line Environment="A=1" B=2.
        function assign(text, file,    found, count, i, at) {
            count = words(text, found)
            for (i = 1; i <= count; i++) {
                at = index(found[i], "=")
                value[substr(found[i], 1, at - 1)] = substr(found[i], at + 1)
                origin[substr(found[i], 1, at - 1)] = file
            }
        }
        function show(file, argument) { gsub(/[\t\r\n]/, " ", argument); print file "\t" argument }
        # Append the files of an EnvironmentFile= to environment[1..files]. A wildcard is expanded by a shell, and therefore only in a
        # path that has no other special character.
        function add_files(pattern,    command, path) {
            if (pattern !~ /[[*?]/ || pattern !~ /^\/[][*?A-Za-z0-9\/._@-]*$/) { environment[++files] = pattern; return }
            command = "ls -d " pattern " 2>/dev/null"
            while ((command | getline path) > 0) environment[++files] = path
            close(command)
        }
        # Skip comments, and collect a setting in `line`, which continues after a trailing backslash.
        /^[ \t]*[#;]/ { next }
        { sub(/\r$/, ""); line = line $0 }
        sub(/\\$/, " ", line) { next }
        # Blanks around the first = are ignored. An empty value resets a setting, and a - before a file name makes the file optional.
        { sub(/^[ \t]+/, "", line); sub(/[ \t]+$/, "", line); sub(/[ \t]*=[ \t]*/, "=", line) }
        line == "Environment=" { split("", value); split("", origin) }
        line ~ /^Environment=./ { assign(substr(line, 13), FILENAME) }
        line == "EnvironmentFile=" { files = 0 }
        line ~ /^EnvironmentFile=./ { add_files(substr(line, line ~ /^EnvironmentFile=-/ ? 18 : 17)) }
        line ~ /^ExecStart=./ { started = substr(line, 11); unit = FILENAME }
        { line = "" }
        END {
            # EnvironmentFile= overrides Environment=
            for (n = 1; n <= files; n++) read_environment(read_file(environment[n]), environment[n])
            # `started` is the last ExecStart, and `unit` its file. After the binary, ${NAME} is one argument, $NAME is split into words,
            # and anything else is literal.
            total = words(started, arguments)
            for (n = 2; n <= total; n++) {
                variable = arguments[n]
                if (sub(/^\$\{/, "", variable) && sub(/\}$/, "", variable)) show(origin[variable], value[variable])
                else if (!sub(/^\$/, "", variable)) show(unit, variable)
                else {
                    size = words(value[variable], parts)
                    for (m = 1; m <= size; m++) show(origin[variable], parts[m])
                }
            }
        }
    ' "$@"
}

# with_flags FILE VARIABLE REMOVED ADDED: print an environment file whose VARIABLE lacks the flags that REMOVED names (node-ip), and
# ends with the arguments in ADDED (--node-ip=192.0.2.1). Both are separated by white space. All other arguments, variables and
# comments are kept. Returns 1 if systemd would read the result differently.
with_flags() {
    FILE=$1 VARIABLE=$2 REMOVED=$3 ADDED=$4 _parse_systemd '
        # Return the text s with a backslash before each of the special characters.
        function escaped(s, special,    result) {
            for (; match(s, special); s = substr(s, RSTART + 1)) result = result substr(s, 1, RSTART - 1) "\\" substr(s, RSTART, 1)
            return result s
        }
        # Append an argument to the flags, the new value of the variable, so that it stays one word.
        function add(argument) {
            flags = flags (flags == "" ? "" : " ") (argument == "" ? "\047\047" : escaped(argument, "[ \t\r\n\"\047\\\\]"))
        }
        BEGIN {
            variable = ENVIRON["VARIABLE"]; content = read_file(ENVIRON["FILE"]); read_environment(content)
            for (n = words(ENVIRON["REMOVED"], parts); n > 0; n--) removed["--" parts[n]] = 1
            total = words(value[variable], parts)
            for (n = 1; n <= total; n++) {
                # A flag is bare if it has no =. If such a flag is removed, so is the next word, unless that is a flag too.
                flag = parts[n]; bare = !sub(/=.*/, "", flag); gsub(/_/, "-", flag)
                if (!(flag in removed)) add(parts[n])
                else if (bare && parts[n + 1] !~ /^--?[A-Za-z]/) n++
            }
            total = words(ENVIRON["ADDED"], parts)
            for (n = 1; n <= total; n++) add(parts[n])
            line = variable "=\"" escaped(flags, "[\"\\\\`$]") "\""
            # Replace the assignment, or add it as the first line.
            content = variable in from ? substr(content, 1, from[variable]) line substr(content, to[variable] + 1) : line "\n" content
            # Parse the result again, and check that every variable has the intended value.
            value[variable] = flags
            for (flag in value) wanted[flag] = value[flag]
            split("", value); read_environment(content)
            for (flag in wanted) if (!(flag in value) || value[flag] != wanted[flag]) exit 1
            printf "%s%s", content, content ~ /\n$/ ? "" : "\n"
        }
    '
}
