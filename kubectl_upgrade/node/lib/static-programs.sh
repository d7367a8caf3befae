# The programs of this node's static pods: end them gently while no kubelet runs, and see how their successors are.

include own-manifests etcd-member own-apiserver put-back apiserver-grace kubelet-health static-pod exchange

# pids_named COMPONENT: print the processes that have its name, of which the kernel keeps 15 letters.
pids_named() {
    local comm name process
    for comm in /proc/[0-9]*/comm; do
        { read -r name <"$comm"; } 2>/dev/null || continue
        process=${comm%/comm}
        case $1 in "$name"*) echo "${process#/proc/}" ;; esac
    done
}

command_of() {
    tr '\0' '\n' 2>/dev/null <"/proc/$1/cmdline"
}

# pids_of COMPONENT: print the processes that run with exactly the words of its manifest. Pods may have programs of the
# same name. A word counts up to its first $(VARIABLE), which the kubelet has replaced.
pids_of() {
    local words named
    words=$(static_pod "$manifests/$1.yaml" "$1" | sed -n 's/^word //p')
    [ -n "$words" ] || return 0
    for named in $(pids_named "$1"); do
        command_of "$named" | WORDS=$words awk -v pid="$named" '
            BEGIN { count = split(ENVIRON["WORDS"], word, "\n") }
            {
                at = index(word[NR], "$(")
                same += at ? substr($0, 1, at - 1) == substr(word[NR], 1, at - 1) : $0 == word[NR]
            }
            END { if (NR == count && same == count) print pid }
        '
    done
}

# end_program COMPONENT SECONDS: send SIGTERM, a second one after so many seconds, and then SIGKILL.
end_program() {
    local pid begun
    for pid in $(pids_of "$1"); do
        begun=$(begin_of "$pid")
        kill -TERM "$pid" 2>/dev/null || continue
        gone "$pid" "$begun" "$2" || { kill -TERM "$pid" 2>/dev/null && gone "$pid" "$begun" 3; } ||
            kill -KILL "$pid" 2>/dev/null
    done
}

# end_all_but_etcd COMPONENT…: in parallel. etcd is stopped afterwards, since the API server needs it for its last requests.
end_all_but_etcd() {
    local ends component pid
    ends=
    for component; do
        case $component in
            etcd) continue ;;
            kube-apiserver) for pid in $(pids_of "$component"); do stop_apiserver "$pid" 2; done & ;;
            *) end_program "$component" 2 & ;;
        esac
        ends="$ends $!"
    done
    # shellcheck disable=SC2086 # a list of numbers
    [ -z "$ends" ] || wait $ends
}

is_ready() {
    local version_there
    case $1 in
        kubelet)
            # a control plane is watched for longer anyway, while its static pods start
            if [ -n "$(present)" ]; then kubelet_holds 1; else kubelet_holds 3; fi
            ;;
        etcd)
            version_there=$(tag_of etcd | sed -n 's/^v\{0,1\}\([0-9]*\.[0-9]*\.[0-9]*\)-.*/\1/p')
            find_member && { [ -z "$version_there" ] ||
                "$member/root/usr/local/bin/etcd" --version </dev/null | grep -Fxq "etcd Version: $version_there"; } &&
                etcdctl 6 --command-timeout 5s endpoint health >/dev/null
            ;;
        kube-apiserver)
            # an image by its digest names no version
            version_there=$(tag_of kube-apiserver | grep '^v[0-9]')
            server=$(own_apiserver 2>/dev/null) &&
                ask_apiserver kubelet.conf "$server/version" 4 | grep -Fq "\"gitVersion\": \"$version_there" &&
                [ "$(ask_apiserver kubelet.conf "$server/readyz" 4 | tr '\n' ' ')" = 'ok 200' ]
            ;;
        *) answers "$1" ;;
    esac
}

# answers COMPONENT: does it run, and listen where its flags let it? Whom it answers is the cluster's own affair.
answers() {
    local pid moved
    case $1 in kube-scheduler) port=10259 ;; *) port=10257 ;; esac
    pid=$(pids_of "$1" | head -n 1)
    [ -n "$pid" ] || return 1
    # of a flag that is given twice, the last one counts
    moved=$(command_of "$pid" | sed -n 's/^--secure-port=//p' | tail -n 1)
    address=$(command_of "$pid" | sed -n 's/^--bind-address=//p' | tail -n 1)
    case $address in '' | 0.0.0.0 | ::) address=127.0.0.1 ;; *:*) address="[$address]" ;; esac
    [ "${moved:-$port}" = 0 ] ||
        curl -q --silent --insecure --noproxy '*' --max-time 4 --output /dev/null "https://$address:${moved:-$port}/healthz" </dev/null
}

# starts_of COMPONENT: print the number of its last start; nothing before the first one. The kubelet numbers a pod's logs.
starts_of() {
    local log
    if [ "$1" = kubelet ]; then
        kubelet_restarts
    else
        log=$(log_of "$1")
        log=${log##*/}
        echo "${log%.log}"
    fi
}

# has_ended COMPONENT START: is the start with this number over? The next one would tell so, but only after a pause of 10 s
# or more. A program that has written to its log has run.
has_ended() {
    local log
    if [ "$1" = kubelet ]; then
        # systemd counts a restart when that pause is over
        [ "$(systemctl show kubelet --property=SubState --value </dev/null)" = auto-restart ]
    else
        log=$(log_of "$1")
        [ "${log##*/}" = "$2.log" ] && [ -s "$log" ] && [ -z "$(pids_named "$1")" ]
    fi
}

# Print the newest log of a component since the kubelet was started, which touches `started` before.
log_of() {
    find /var/log/pods -path "/var/log/pods/kube-system_$1-*/$1/*.log" -newer "$exchange/started" -printf '%T@ %p\n' 2>/dev/null |
        sort -n | tail -n 1 | cut -d ' ' -f 2
}

# words_of COMPONENT: what it said last, without the heads of its lines.
words_of() {
    local log
    if [ "$1" = kubelet ]; then
        # systemd may have started it again: that is a hundred lines
        kubelet_log 300
    else
        log=$(log_of "$1")
        [ -n "$log" ] || { kubelet_log | grep -F "$1" | tail -n 1 && return; }
        # the newest start may not have said anything yet
        cat "${log%/*}"/*.log | cut -d ' ' -f 4-
    fi | last_words
}

# Of a program's log on stdin the line that says why it ended, without klog's head.
last_words() {
    awk '
        /^(Error|error|panic|F[0-9][0-9][0-9][0-9])|"command failed"|"level":"(fatal|panic)"|flag provided|unknown flag|invalid/ && !/^I[0-9][0-9][0-9][0-9] / { why = $0 }
        !/^ / { last = $0 }
        END { print why ? why : last }
    ' | sed 's/^[EFIW][0-9]\{4\} [0-9:.]* *[0-9]* [^]]*] //; s/^"command failed" err=//' | cut -c 1-600
}

# await_programs SECONDS COMPONENT…: until each is ready, in this order, in which they need each other. Returns 1 as soon as
# one has ended twice although those before it were ready, or when the time is over; `why` then says what it said.
await_programs() {
    local end component first now again
    end=$(($(seconds_since_boot) + $1))
    shift
    for component; do
        first=
        until is_ready "$component"; do
            now=$(starts_of "$component")
            first=${first:-$now}
            again=$((${now:-0} - ${first:-0}))
            if [ "$again" -ge 2 ] || { [ "$again" = 1 ] && has_ended "$component" "$now"; }; then
                why="$component does not stay up: $(words_of "$component")"
                return 1
            elif [ "$(seconds_since_boot)" -ge "$end" ]; then
                why="$component is not ready in time: $(words_of "$component" | grep . || echo 'it has said nothing, see journalctl -u kubelet')"
                return 1
            fi
            sleep 0.3
        done
    done
}
