#!/bin/sh
# Start the etcd, API server, controller manager and scheduler of VERSION (v1.37.3) on a copy of this node's data, with the
# command lines that the kubeadm of VERSION writes, or in a rollback those of BACKUP (1a2b3c4d-v1.37.3). With emulated=1.36 they
# behave as that minor. They run in a network of their own; nothing of the node changes.
# A rollback also asks what the earlier API server would lose, but for kinds named as may-lose=widgets.example.org.
# A reconfiguration names the manifests that change, with the hashes that were reviewed: kube-apiserver=sha256:…; and add-ons=stay
# where kubeadm does not write those anew.
# What cannot be tried here is said in a line `Not tried: …`. That is a failure only in a rollback.

lib=${0%/*}/../lib
. "$lib/action.sh"
include image-files etcd-member await-etcd next-files private-disk pod-root trial-room trial-data trial-external-etcd
include trial-programs trial-findings trial-objects trial-losses before-upgrade trial-settings

argument VERSION "$1" "v$version_pattern"
version=$1
backup=
emulated=
may_lose=
add_ons_stay=
for further; do
    case $further in
        "$version") ;;
        add-ons=stay) add_ons_stay=yes ;;
        *=sha256:*)
            argument MANIFEST "$further" "$reviewed_pattern"
            reviewed="$reviewed $further"
            ;;
        emulated=*)
            argument EMULATED "$further" 'emulated=1\.[0-9]{1,4}'
            emulated=${further#*=}
            ;;
        may-lose=*)
            argument KIND "$further" 'may-lose=[a-z0-9-]+\.[a-z0-9.-]+'
            may_lose=$may_lose,${further#*=}
            ;;
        *) backup=$further ;;
    esac
done
place=$UPGRADE_CP_KEEP/trial
umask 077

command=plan
[ -z "$backup" ] || command=rollback
without_trial="or go on without the trial: 'kubectl upgrade-cp abort', then 'kubectl upgrade-cp $command --no-trial -o FILE'"

# A rollback relies on the trial: nothing else tells what the earlier version could not read.
not_tried() {
    [ -z "$backup" ] || fail "$version cannot be tried on today's data: $1" "put that right, then apply again; $without_trial"
    say "Not tried: $1"
    exit 0
}

# Does this node have everything that a trial needs?
look_first() {
    local code
    # in a rollback the manifests come from the backup
    case $backup:$version in :v1.[0-9].* | :v1.[12][0-9].* | :v1.3[01].*)
        not_tried "kubeadm before v1.32 does not say what it would write"
        ;;
    esac
    find_image_files || not_tried "neither containerd nor CRI-O shows the files of an image on this node"
    etcd_is_external || await_member
    enough_room
    forget_images
    # when this process ends, for whatever reason, all that it started ends, and the kernel removes the mounts; volumes
    # that the kubelet unmounts meanwhile are unmounted in here, too
    UPGRADE_CP_STAGE=copy UPGRADE_CP_DISK=$disk unshare --mount --propagation slave --pid --fork --kill-child /bin/sh "$0" "$@"
    code=$?
    forget_images
    exit "$code"
}

forget_images() {
    local component
    for component in $today $components; do
        forget_image "$place/$component/image"
    done
}

# In a file system and a process list of our own: copy the data, and make each program's files.
prepare_copy() {
    local settings component
    echo 1000 >/proc/self/oom_score_adj # where memory runs out, the trial ends first
    private_disk "$UPGRADE_CP_DISK" "$place" || not_tried "this node cannot mount a file as a disk"
    find_image_files
    if [ -z "$backup" ]; then write_pods; else take_pods; fi
    [ -z "$emulated" ] || emulate "$emulated"
    settings=$(settings_hash)
    # objects written since matter in a rollback, too
    [ -n "$backup" ] || ! tried_before "$settings" || exit 0
    echo "$settings" >"$place/settings"
    mkdir "$place/data"
    for component in $components; do
        pod_root "$component" "$(cat "$place/$component/image-name")" ||
            not_tried "the files of $(cat "$place/$component/image-name") cannot be shown: $(tail -n 1 "$place/$component/log")"
        [ -z "$missing" ] || fail "$(program "$component") would not start: $missing, which its manifest mounts, is not on this node" \
            "put it there, or take that volume out of kubeadm-config (kubectl -n kube-system edit cm kubeadm-config)"
    done
    if etcd_is_external; then copy_external_data; else copy_data; fi
    ip -o address show | awk '{ sub(/\/.*/, "", $4); print $4 }' >"$place/addresses"
    exec env UPGRADE_CP_STAGE=start unshare --net /bin/sh "$0" "$@"
}

# In a network of our own: the programs meet nobody but each other.
start_programs() {
    local begun revision parts data
    begun=$(seconds_since_boot)
    set_up_network
    [ ! -e "$place/etcd-today" ] || lower_etcd
    start etcd
    await etcd etcd_serves
    revision=$(number revision "$(new_etcdctl endpoint status -w json)")
    demand_write
    forget_webhooks
    [ -z "$backup" ] || start_today
    start kube-apiserver
    await kube-apiserver apiserver_is_ready
    if [ -n "$backup" ]; then
        await kube-apiserver-today today_is_ready
        read_objects
        tell_losses "$revision"
    fi
    start kube-controller-manager
    start kube-scheduler
    [ -n "$backup" ] || read_objects
    [ -n "$backup$emulated$add_ons_stay" ] || tell_lost_settings
    await kube-controller-manager is_ready kube-controller-manager
    await kube-scheduler is_ready kube-scheduler
    [ -z "$emulated" ] || tell_alpha
    parts="etcd, API server"
    data="data"
    ! etcd_is_external || { parts="API server" && data="a snapshot of the external etcd, which was not tried itself"; }
    say "Tried: $parts, controller manager and scheduler of $version${emulated:+, behaving as v$emulated,} start with this node's settings and $data" \
        "($keys keys of etcd, $kinds kinds of objects, $(($(seconds_since_boot) - begun)) s, $(memory_mib) MiB)"
    { cat "$place/settings" "$place/hash" 2>/dev/null; echo "seconds $(($(seconds_since_boot) - begun))"; } |
        keep "tried-$version${emulated:+-as-$emulated}"
}

case ${UPGRADE_CP_STAGE-} in
    copy) prepare_copy "$@" ;;
    start) start_programs ;;
    *) look_first "$@" ;;
esac
