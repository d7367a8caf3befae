# Find the cause of a failure in the log of a Kubernetes component.

# Remove the prefix of klog lines on stdin, such as `E0301 10:15:00.123456       1 run.go:72] "command failed" err=`.
strip_klog_header() {
    sed 's/^[EFIW][0-9]\{4\} [0-9:.]* *[0-9]* [^]]*] //; s/^"command failed" err=\(< \)\{0,1\}//'
}

# Copy stdin to stdout without the etcd records that error messages quote. etcd, its tools and the API server quote a record that they
# cannot decode, which may be a Secret. The client would redact it, but the output of an action also stays on the node, and a line that is
# cut off may no longer be recognized.
omit_records() {
    sed -E -e 's/(unmarshal value|parse revision),? key: .*/\1 (the record is not shown)/' \
        -e 's/( is missing in) .[{].*/\1 an object/' \
        -e 's/([(]hex[)] ?|key[^ ]*[=:] ?)[0-9a-f]{40,}/\1(not shown)/g'
}

# Print the line of the log on stdin that best explains a failure: the last fatal line (`fatal` in the awk program), or else the last line
# that is not indented (`last`). Routine messages are never printed. They also discard the line before them, unless that is an error, so
# this may print nothing.
fatal_line() {
    awk '
        # klog indents the lines of a long error below `err=<`.
        in_long_error && sub(/^\t/, " ") { fatal = fatal $0; next }
        { in_long_error = /"command failed" err=<$/ }
        # Routine messages: the levels info and debug, deprecated flags, and systemd starting or stopping the kubelet.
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

# Like fatal_line, but print "it has logged no error" instead of nothing, so that the output can end a sentence.
logged_error() {
    fatal_line | grep . || echo "it has logged no error"
}

# flag_in_error ERROR: find the flag that an error message is about. Reads lines [FILE<tab>]--NAME=VALUE, and prints the first whose name,
# or an item of whose comma-separated value, ERROR mentions. For example, an error about NodeSwap selects --feature-gates=NodeSwap=true.
# Items of up to four characters are ignored.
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
