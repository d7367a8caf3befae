# Leave out the feature gates that the new version has removed, and that keep-settings has recorded in this run. A gate is only
# dropped where it has the recorded value.

include common

# lines such as NodeSwap=true
dropped_gates=$UPGRADE_CP_KEEP/dropped-gates

# without_dropped_gates VALUE: print this value of --feature-gates without them, and without white space.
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

# has_dropped_gates VALUE
has_dropped_gates() {
    [ -s "$dropped_gates" ] &&
        [ "$(without_dropped_gates "$1")" != "$(printf '%s\n' "$1" | tr -d ' \t' | tr , '\n' | grep . | paste -s -d ,)" ]
}

# json_without_gates GATE…: remove these gates (NodeSwap=true) from the output of yaml_json on stdin.
json_without_gates() {
    local gate script=''
    for gate; do
        gate="\"${gate%=*}\": ${gate#*=}"
        script="${script}s/$gate, //; s/, $gate//; s/$gate//;"
    done
    sed "$script"'s/^featureGates: {}$/featureGates: null/'
}

# manifest_without_dropped_gates FILE: print a manifest in kubeadm's layout without them. The value may be a word of its own.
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
