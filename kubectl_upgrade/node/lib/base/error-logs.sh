# Find the cause of a failure in the log of a Kubernetes component.

strip_klog_header() {
    sed 's/^[EFIW][0-9]\{4\} [0-9:.]* *[0-9]* [^]]*] //; s/^"command failed" err=\(< \)\{0,1\}//'
}

# etcd, its tools and the API server quote a record that they cannot decode, which may be a Secret. The client would redact it, but
# the output of an action also stays on the node, and a line that is cut off may no longer be recognized.
omit_records() {
    sed -E -e 's/(unmarshal value|parse revision),? key: .*/\1 (the record is not shown)/' \
        -e 's/( is missing in) .[{].*/\1 an object/' \
        -e 's/([(]hex[)] ?|key[^ ]*[=:] ?)[0-9a-f]{40,}/\1(not shown)/g'
}

# Print the fatal line of the log on stdin, or else its last line. Routine messages are never the reason: only an error can precede
# them and still be one. So this may print nothing.
fatal_line() {
    awk '
        # klog indents the lines of a long error below `err=<`.
        in_long_error && sub(/^\t/, " ") { fatal = fatal $0; next }
        { in_long_error = /"command failed" err=<$/ }
        /^I[0-9][0-9][0-9][0-9] |^[{]"level":"(info|debug)"|level=(info|debug)/ ||
        /^Flag --.* deprecated|^(Start|Stop)(ed|ing|ped|ping) .*kubelet/ {
            if (last !~ /^E[0-9][0-9][0-9][0-9] |"level":"error"|level=error/) last = ""
            next
        }
        /^(Error|error|panic|F[0-9][0-9][0-9][0-9])|"command failed"|"level":"(fatal|panic)"|flag provided|unknown flag|invalid/ {
            fatal = $0
        }
        /^[^ ]/ { last = $0 }
        END { print fatal ? fatal : last }
    ' | strip_klog_header | omit_records | cut -c 1-600
}

# Like fatal_line, for the end of a sentence.
logged_error() {
    fatal_line | grep . || echo "it has logged no error"
}

# flag_in_error ERROR: read lines [FILE<tab>]--NAME=VALUE. Print the first whose name, or an item of whose value, the error mentions.
flag_in_error() {
    ERROR=$1 awk -F '\t' '{
        name = $NF; sub(/=.*/, "", name)
        # a short name is part of many words, so it needs its dashes
        if (name ~ /^--/ && index(ENVIRON["ERROR"], substr(name, length(name) > 6 ? 3 : 1))) { print; exit }
        count = split(name ~ /^--/ ? substr($NF, length(name) + 2) : $NF, items, ",")
        for (i = 1; i <= count; i++) {
            sub(/=.*/, "", items[i])
            if (length(items[i]) > 4 && index(ENVIRON["ERROR"], items[i])) { print; exit }
        }
    }'
}
