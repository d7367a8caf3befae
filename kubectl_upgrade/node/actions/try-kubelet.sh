#!/bin/sh
# Ask the kubelet of VERSION (v1.37.3) whether it would start with this node's flags and with the configuration that its kubeadm
# would write. PATCHES is none or standard. Nothing of the node changes.
# What cannot be tried here is said in a line `Not tried: …`, and is no failure.

lib=${0%/*}/../lib
. "$lib/action.sh"
include find-kubeadm kubelet-flags render-kubelet kept-settings

argument VERSION "$1" "v$version_pattern"
argument PATCHES "$2" 'none|standard'
version=$1
find_patches "$2"
flags_of_kubeadm=/var/lib/kubelet/kubeadm-flags.env
place=$UPGRADE_CP_KEEP/try-kubelet

# Print the new kubelet: the one that was fetched, or the one that runs here already.
new_kubelet() {
    local file
    for file in "$UPGRADE_CP_KEEP/kubelet-${version#v}"-* "$UPGRADE_CP_KEEP/binaries/kubelet" "$(kubelet_program)"; do
        [ "$("$file" --version 2>/dev/null </dev/null)" != "Kubernetes $version" ] || { echo "$file" && return 0; }
    done
    return 1
}

# Print the flags of this node's kubelet, each with its file and a tab before it, but those that say where things are: the
# trial has places of its own. kubeadm takes --pod-infra-container-image out of its own file.
flags() {
    # shellcheck disable=SC2046 # a list of paths
    kubelet_words $(unit_files) | awk -F '\t' -v own="$flags_of_kubeadm" '
        skip { skip = 0; next }
        # a kubelet may end when anybody opens its lock
        $2 ~ /^--lock-file(=|$)/ { print $1 "\t--lock-file=/tmp/lock"; skip = $2 !~ /=/; next }
        $2 ~ /^--(config|kubeconfig|bootstrap-kubeconfig|container-runtime-endpoint|root-dir|cert-dir)(=|$)/ {
            skip = $2 !~ /=/
            next
        }
        $1 == own && $2 ~ /^--pod-infra-container-image/ { skip = $2 !~ /=/; next }
        { print }
    '
}

# Start the kubelet in a network without anybody. It has no kubeconfig and no container runtime, and ends when it wants either:
# it has accepted all its settings by then.
start_kubelet() {
    # shellcheck disable=SC2016 # it is the shell inside that sees its variables
    on_copy 'exec timeout 20 unshare --net "$@" --root-dir=/var/lib/kubelet --cert-dir=/tmp/certificates \
        --container-runtime-endpoint=unix:///tmp/nobody.sock' "$kubelet" "$@" --config="$place" 2>&1 </dev/null
}

# where WORDS: the file or ConfigMap that holds the setting of which they speak
where() {
    local file key
    file=$(printf '%s\n' "$found" | SAID=$1 awk -F '\t' '
        {
            word = $2; sub(/^--/, "", word)
            name = word; sub(/=.*/, "", name)
            if (length(name) > 4 && index(ENVIRON["SAID"], name)) { print $1; exit }
            count = split(substr(word, length(name) + 2), parts, ",")
            for (i = 1; i <= count; i++) {
                sub(/=.*/, "", parts[i])
                if (length(parts[i]) > 4 && index(ENVIRON["SAID"], parts[i])) { print $1; exit }
            }
        }
    ')
    if [ -n "$file" ]; then
        echo "$file on this node"
        return
    fi
    key=$(sed -n 's/^ *\([A-Za-z]\{5,\}\):.*/\1/p' "$place" | SAID=$1 awk 'index(ENVIRON["SAID"], $0) { print; exit }')
    file=$([ -z "$key" ] || grep -ls -e "$key" /etc/kubernetes/patches/kubeletconfiguration* 2>/dev/null | head -n 1)
    echo "${key:+$key in }${file:-the ConfigMap kubelet-config (kubectl -n kube-system edit cm kubelet-config)}"
}

find_kubeadm "$version"
kubelet=$(new_kubelet) || { say "Not tried: the kubelet of $version was not fetched" && exit 0; }
found=$(flags)
set --
while IFS= read -r line; do
    [ -z "$line" ] || set -- "$@" "${line#*	}"
done <<EOF
$found
EOF
render_kubelet "$kubeadm" ${all_patches:+--patches "$all_patches"} >"$place"
case $? in
    0) ;;
    90) say "Not tried: this node cannot show /var/lib/kubelet to a second kubelet" && exit 0 ;;
    *) fail "kubeadm $version cannot write this node's kubelet configuration: $(tr '\n' ' ' <"$place")" \
        "fix what it names, then apply again; nothing was changed" ;;
esac
said=$(start_kubelet "$@")
code=$?
last=$(printf '%s\n' "$said" | grep -E '^(E[0-9]{4}|Error|panic|F[0-9]{4})' | tail -n 1 | sed 's/^[EF][0-9]* [0-9:.]* *[0-9]* [^]]*] //; s/^"command failed" err=//')
case $code$last in
    124* | *"no client provided"* | *nobody.sock*)
        say "Tried: the kubelet of $version accepts this node's flags and configuration"
        rm -f "$place"
        exit 0
        ;;
esac
fail "the kubelet of $version would not start on this node: ${last:-$(printf '%s\n' "$said" | tail -n 2 | cut -c 1-400)}" \
    "correct $(where "$last"), then apply again; nothing was changed"
