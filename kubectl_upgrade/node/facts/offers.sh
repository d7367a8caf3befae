#!/bin/sh
# Versions of kubeadm and kubelet that this node's repositories offer, up to the minor LINE (v1.35): what its package lists
# know, without any network, and what the repository serves now of LINE and of the minors on the way there from this node's
# own. Those indexes are read in a world of their own, which believes the keys that the system's apt believes.

include apt-repository package-family repository-switch rpm-offers binary-facts

answer_seconds=8
# a fact is killed after 30 s, and could not clean up then
last_second=15
# nothing is written but in that world
caches='-o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache='

refuse() {
    echo "$1" >&2
    exit 1
}

uptime_seconds() {
    cut -d . -f 1 /proc/uptime
}

# Print the oldest minor of the programs on this node: in the middle of an upgrade it has two.
own_minor() {
    if [ "$family" = apt ]; then
        dpkg-query -W -f '${db:Status-Status} ${Version}\n' kubeadm kubelet
    else
        rpm -q --qf 'installed %{VERSION}\n' kubeadm kubelet
    fi 2>/dev/null | sed -n 's/^installed 1\.\([0-9]*\)\..*/\1/p' | sort -n | head -n 1
}

# listed OPTIONS OF APT…: what the lists say that are on this node, or in that world.
listed() {
    if [ "$family" = apt ]; then
        # shellcheck disable=SC2086 # a list of words
        apt-cache $caches "$@" madison kubeadm kubelet </dev/null | sed 's/ //g'
    else
        rpms_listed
    fi | both_there
}

# From PACKAGE|VERSION|… `offered VERSION` for each that both packages are there of, else `partly VERSION PACKAGE`.
both_there() {
    awk -F '|' '
        { bare = $2; sub(/-[^-]*$/, "", bare); there[$1, bare]; bares[$2] = bare; package[$2] = $1 }
        END {
            for (version in bares) {
                both = ("kubeadm", bares[version]) in there && ("kubelet", bares[version]) in there
                print both ? "offered " version : "partly " version " " package[version]
            }
        }
    ' | sort
}

# Print settings that take out the commands which apt's configuration starts with an update: a question must not run
# them.
without_hooks() {
    local hook
    for hook in Pre-Invoke Post-Invoke Post-Invoke-Success Post-Invoke-Stats; do
        echo "#clear APT::Update::$hook;"
    done
}

# source_of LINE: the node's source file as it would serve that minor, without what else stands in it; sets `copy`.
source_of() {
    local address
    copy=$world/switched-${source##*/}
    switched_to "$1" <"$source" >"$copy" || return 1
    address=$(printf '%s\n' "$found" | cut -d ' ' -f 2 | head -n 1)
    case $copy in
        *.sources) ADDRESS=$address$1 awk -v RS= -v ORS='\n\n' 'index($0, ENVIRON["ADDRESS"])' ;;
        *) grep -F "$address$1" ;;
    esac <"$copy" >"$world/${source##*/}" || return 1
    copy=$world/${source##*/}
}

# Sets `offers` to what the index of `line` names; when there is nothing, `said` says why. 124 in want of time.
ask_apt() {
    source_of "$line" || return 0
    rm -rf "$world/lists"
    mkdir -p "$world/lists/partial" || refuse "cannot write $world"
    set -- -c "$world/apt.conf" -o "Dir::Etc::sourcelist=$copy" -o Dir::Etc::sourceparts=- \
        -o "Dir::State::lists=$world/lists" -o APT::Sandbox::User=root -o Acquire::Languages=none
    # shellcheck disable=SC2086 # a list of words
    said=$(timeout -k 1 "$answer_seconds" apt-get -q $caches "$@" -o APT::Update::Error-Mode=any -o Acquire::Retries=0 \
        -o "Acquire::http::Timeout=$answer_seconds" -o "Acquire::https::Timeout=$answer_seconds" \
        update 2>&1 </dev/null)
    [ "$?" -ne 124 ] || return 124
    offers=$(listed "$@")
    said=$(printf '%s\n' "$said" | sed -n 's/^[EW]: //p' | head -n 1 | cut -c 1-300)
}

# ask LINE: `served LINE` and what its index names, else `refused LINE WHY`, or `silent LINE WHY` in want of time, and 1.
ask() {
    local line="$1" offers said
    if [ $(($(uptime_seconds) - begun)) -gt "$last_second" ]; then
        echo "silent $line the repository answers too slowly"
        return 1
    fi
    offers=
    said="$source cannot be made to serve it"
    if [ "$family" = apt ]; then ask_apt; else ask_rpms; fi
    if [ "$?" -eq 124 ]; then
        echo "silent $line no answer within $answer_seconds s"
        return 1
    fi
    if [ -z "$offers" ]; then
        echo "refused $line ${said:-its index names no kubeadm}"
        return 1
    fi
    printf '%s\n' "served $line" "$offers"
}

wanted=$(expr "${1:-}" : 'v1\.\([0-9]\{1,3\}\)$') || refuse "this is no minor: ${1:-}"
begun=$(uptime_seconds)
family=
if ! find_family; then
    plain_family >/dev/null || refuse "neither kubeadm nor kubelet is a package on this node, nor a plain file"
    plain_offers "$wanted"
    exit 0
fi
own=$(own_minor)
[ -n "$own" ] || refuse "neither kubeadm nor kubelet is a package of Kubernetes' own on this node"
found=$(kubernetes_sources) || refuse "$family cannot read its sources"
source=$(printf '%s\n' "$found" | cut -d ' ' -f 1 | sort -u)
if [ "$(printf '%s\n' "$found" | cut -d ' ' -f 1,3 | sort -u | wc -l)" -gt 1 ]; then
    refuse "several $family sources serve Kubernetes, keep one of them: $(printf '%s' "$source" | tr '\n' ' ')"
fi
if [ -z "$source" ]; then # one repository for all minors
    listed
    exit 0
fi
served=${found##* v1.}
# gone at the latest when the node goes down
world=$(mktemp -d /run/upgrade-cp-offers.XXXXXX) || refuse "cannot write to /run"
trap 'rm -rf "$world"' EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
without_hooks >"$world/apt.conf"
lists_needed=yes
minor=$((own < wanted ? own + 1 : wanted))
while [ "$minor" -le "$wanted" ]; do
    if ask "v1.$minor" && [ "$minor" -eq "$served" ]; then
        lists_needed=no
    fi
    minor=$((minor + 1))
done
[ "$lists_needed" = no ] || listed -o "Dir::Etc::sourcelist=$source" -o Dir::Etc::sourceparts=-
