# Leave out the feature gates that the new version has removed, and that keep-settings has recorded in this run. A gate is only
# dropped where it has the recorded value.

include common

# The file that lists the gates to drop, with lines such as NodeSwap=true.
dropped_gates=$UPGRADE_CP_KEEP/dropped-gates

# without_dropped_gates VALUE: print this value of --feature-gates without the dropped gates, and without white space. For example,
# `NodeSwap=true, Other=false` becomes `Other=false`. A gate also matches as kube:NodeSwap, and with a value such as 1 or True.
without_dropped_gates() {
    printf '%s\n' "$1" | tr -d ' \t' | tr , '\n' | awk -F = -v file="$dropped_gates" '
        BEGIN { while ((getline line <file) > 0) dropped[line] = 1 }
        $0 == "" { next }
        {
            name = $1; sub(/^(kube)?:/, "", name)
            value = tolower($2) ~ /^(1|t|true)$/ ? "true" : tolower($2) ~ /^(0|f|false)$/ ? "false" : $2
            if (!((name "=" value) in dropped)) rest = rest (rest == "" ? "" : ",") $0
        }
        END { print rest }'
}

# has_dropped_gates VALUE: does this value of --feature-gates contain a dropped gate?
has_dropped_gates() {
    [ -s "$dropped_gates" ] &&
        [ "$(without_dropped_gates "$1")" != "$(printf '%s\n' "$1" | tr -d ' \t' | tr , '\n' | grep . | paste -s -d ,)" ]
}

# json_without_gates GATE…: remove these gates (NodeSwap=true) from lines on stdin such as `featureGates: {"NodeSwap": true}`, whose
# values are written like those of yaml_json. If no gate is left, featureGates becomes null.
json_without_gates() {
    local gate script=''
    for gate; do
        gate="\"${gate%=*}\": ${gate#*=}"
        script="${script}s/$gate, //; s/, $gate//; s/$gate//;"
    done
    sed "$script"'s/^featureGates: {}$/featureGates: null/'
}

# manifest_without_dropped_gates FILE: print a manifest, which must be formatted as kubeadm writes it, without the dropped gates. The flag
# is removed if no gate is left. Its value may be a separate list item: `flag` then holds the line with the flag's name until the next
# line has been read, and the third pattern matches both lines together.
manifest_without_dropped_gates() {
    local line flag='' value
    while IFS= read -r line; do
        case $flag$line in
            '    - --feature'[-_]gates) flag=$line && continue ;;
            '    - --feature'[-_]gates=*) value=${line#*=} ;;
            '    - --feature'[-_]gates'    - '*) value=${line#'    - '} ;;
            *) value= ;;
        esac
        if [ -n "$value" ] && has_dropped_gates "$value"; then
            value=$(without_dropped_gates "$value")
            [ -z "$value" ] || printf '    - --feature-gates=%s\n' "$value"
        else
            printf '%s\n' ${flag:+"$flag"} "$line"
        fi
        flag=
    done <"$1"
}
