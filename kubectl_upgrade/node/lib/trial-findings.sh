# Say why a program of a trial has ended, and where the setting stands that it refuses.

include own-manifests render-manifests next-files trial-external-etcd trial-programs

# What to type when kubeadm-config is corrected. The plan of a reconfiguration holds what it said before.
go_on() {
    if [ -z "${reviewed-}" ]; then echo "apply again"; else echo "run 'kubectl upgrade-cp abort' and plan again"; fi
}

# program COMPONENT: print its name and version.
program() {
    local tag
    case $1 in
        etcd*)
            tag=$(cat "$place/$1/image-name")
            tag=${tag##*:}
            echo "etcd ${tag%-*}"
            ;;
        *-today) echo "${1%-today} $(tag_of "${1%-today}")" ;;
        *) echo "$1 $version" ;;
    esac
}

# last_words COMPONENT: the line that says why, without klog's head.
last_words() {
    {
        grep -aE '^(Error|error|panic|F[0-9]{4})|"command failed"|"level":"(fatal|panic)"|flag provided|unknown flag|invalid' "$place/$1/log" ||
            grep -av '^ ' "$place/$1/log"
    } | tail -n 1 | sed 's/^[EFIW][0-9]\{4\} [0-9:.]* *[0-9]* [^]]*] //; s/^"command failed" err=//' | cut -c 1-600
}

# Programs that emulate a minor start with alpha features and say that this is not supported: what those store, the earlier
# minor may not know.
tell_alpha() {
    local alpha
    alpha=$(grep -ahs 'this is unsupported' "$place"/kube-*/log | sed 's/^[EFIW][0-9]\{4\} [^]]*] //' | sort -u | head -n 5 | cut -c 1-600)
    [ -z "$alpha" ] || fail "with these settings $version could not go back safely: $(echo "$alpha" | tr '\n' ';')" \
        "turn these features off in kubeadm-config, or plan again without --two-step; nothing was changed"
}

# A program has ended by itself: name its words, the setting that they speak of, and where that stands.
tell_end() {
    local words
    wait "$(cat "$place/$1/pid")"
    [ "$?" != 137 ] || not_tried "$(program "$1") was killed, as happens where memory runs out"
    ! grep -aqi 'no space left on device' "$place/$1/log" || not_tried "the copy has too little room for $(program "$1")"
    words=$(last_words "$1")
    case $words in *\$\(*) not_tried "$(program "$1") needs a variable that only the kubelet fills in: $words" ;; esac
    case $1 in *-today) not_tried "$(program "$1") does not start on the copy: $words" ;; esac
    [ "$1" != etcd ] || ! etcd_is_external || not_tried "the copy of the external etcd cannot be served: $words"
    # an alpha feature may also keep the API server from starting
    [ -z "$emulated" ] || tell_alpha
    fail "$(program "$1") does not start with this node's settings: $words" \
        "correct $(setting_behind "$1" "$words"), then $(go_on); nothing was changed"
}

# tell_unready COMPONENT: it runs and does not get ready, as it would after the upgrade.
tell_unready() {
    local words checks
    words=$(last_words "$1")
    checks=$(ask --insecure "$(own_url "$1")/readyz?verbose" | sed -n 's/^\[-]\([^ ]*\) .*/\1/p' | paste -s -d ' ')
    [ -z "$emulated" ] || tell_alpha
    fail "$(program "$1") runs, but was not ready within $most_seconds s${checks:+, for want of $checks}: $words" \
        "see what it waits for, such as a KMS plugin or an API that a feature gate needs${emulated:+ and v$emulated does not serve}, then apply again; $without_trial"
}

# The new etcd has to take a write. With a lower quota than that of the running one it would refuse all.
demand_write() {
    local said
    said=$(new_etcdctl put /upgrade-cp tried 2>&1) && return
    said=$(last_line "$said")
    ! etcd_is_external || not_tried "the copy of the external etcd takes no write: $said"
    fail "$(program etcd) takes no write with this node's settings and data: $said" \
        "set what it lacks, such as --quota-backend-bytes, in kubeadm-config (kubectl -n kube-system edit cm kubeadm-config), then $(go_on); nothing was changed"
}

# flag_in COMPONENT WORDS: print `FLAG=VALUE` of the first flag whose name or value they contain.
flag_in() {
    sed -n 's/^word --//p' "$place/$1/pod" | SAID=$2 awk '
        {
            flag = $0; sub(/=.*/, "", flag)
            if (index(ENVIRON["SAID"], flag)) { print; exit }
            count = split(substr($0, length(flag) + 2), parts, ",")
            for (i = 1; i <= count; i++) {
                sub(/=.*/, "", parts[i])
                if (length(parts[i]) > 4 && index(ENVIRON["SAID"], parts[i])) { print; exit }
            }
        }
    '
}

# files_of COMPONENT: print the files that its flags name, after a comma each. Certificates and kubeconfigs are kubeadm's.
files_of() {
    local file
    sed -n 's,^word --[^=]*=\(/.*\),\1,p' "$place/$1/pod" | sort -u | while IFS= read -r file; do
        case $file in "$(certificates_folder)"/* | /etc/kubernetes/*.conf | *.log) continue ;; esac
        [ ! -f "$file" ] || printf ', %s' "$file"
    done
}

# setting_behind COMPONENT WORDS: print what is to be corrected, and where.
setting_behind() {
    local found flag value file
    found=$(flag_in "$1" "$2")
    flag=${found%%=*}
    value=${found#*=}
    file=$([ -z "$flag" ] || grep -ls -e "$flag" "$patches/$1"* 2>/dev/null | head -n 1)
    case $value in
        '') echo "that in kubeadm-config$(files_of "$1") or $patches" ;;
        /*) [ ! -f "$value" ] || { echo "$value, which --$flag names" && return; } ;;
    esac
    [ -z "$flag" ] || echo "--$flag in ${file:-kubeadm-config (kubectl -n kube-system edit cm kubeadm-config)}"
}
