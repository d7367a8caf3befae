#!/bin/sh
# After the hop from PREVIOUS to VERSION (v1.35.4), delete kubeadm's copies of etcd and of the manifests, and the images that neither
# VERSION nor a rollback needs. The lines `Cleaned: …` say what was freed and kept. A failure is only a warning.

. "${0%/*}/../lib/action.sh"
include container-runtime containerd-settings free-space image-import image-removal kubeadm-copies time-limits

check_argument VERSION "$1" "v$version_pattern"
check_argument PREVIOUS "$2" "v$version_pattern"
version=$1 previous=$2
# how many images are looked up in their registries at once
batch=8

# The script runs itself again with a time limit, because a runtime that hangs would keep the next action from starting.
if [ -z "${UPGRADE_CP_STAGE-}" ]; then
    UPGRADE_CP_STAGE=limited timeout -k 5 "$((90 * SLOWNESS))" /bin/sh "$0" "$@"
    code=$?
    case $code in
        0) ;;
        124 | 137) warn "$(report_timeout "$code" 90 "the cleanup" 2>&1)" ;;
        *) warn "the cleanup did not finish (exit code $code)" ;;
    esac
    exit 0
fi

delete_copies() {
    local copies kib
    copies=$(own_kubeadm_copies)
    [ -n "$copies" ] || return 0
    # shellcheck disable=SC2086 # a list of words
    set -- $copies
    kib=$(du -sk "$@" | sum_lines)
    if [ ! -e "$backups/$short_run_id-$version/SHA256SUMS" ]; then
        report_cleaned "kept kubeadm's copies in ${1%/*} ($((kib >> 10)) MiB), because this hop has no other backup"
    elif rm -rf --one-file-system "$@"; then
        report_cleaned "freed $((kib >> 10)) MiB: kubeadm's copies of etcd and of the manifests in ${1%/*}"
    else
        warn "cannot delete $*"
    fi
    forget_kubeadm_copies
}

# Print COMPONENT:TAG for the images that VERSION and a rollback need. A rollback pulls what the previous kubeadm lists, and starts
# what the backup names. Later hops, and the etcd patch release that a rollback may pass through, only need newer ones.
needed_images() {
    local archive component
    for component in $kubernetes_components kube-proxy; do echo "$component:$previous"; done
    {
        cat "$UPGRADE_CP_KEEP/images-$version"
        # a worker's previous kubeadm may be several hops old
        grep -v '/kube-[a-z-]*:' "$UPGRADE_CP_KEEP/images-before-$version"
        for archive in "$backups"/*-"$version"/kubernetes.tar; do
            if [ -e "$archive" ]; then
                tar --extract --to-stdout --file "$archive" --wildcards "${manifests#/}/*.yaml" '*/upgrade-cp-objects*' 2>/dev/null
            fi
        done
    } | grep -aoE '/(kube-[a-z-]+|etcd|coredns):v?[0-9]+\.[0-9]+\.[0-9]+' | cut -c 2-
}

# Print the repositories of kubeadm's images. pause is left out: it is tiny, and any of its tags may be the runtime's sandbox image.
repositories() {
    local image
    grep -E '/(kube-[a-z-]+|etcd|coredns):' "$UPGRADE_CP_KEEP/images-$version" | while read -r image; do full_image_name "${image%:*}"; done
}

# judge_images USED: print each image on stdin with a verdict before it. That is `used` if it is in USED, the output of used_images.
# Otherwise it is what pull_evidence learns from the registry: same, different, absent, guarded (needs credentials) or unknown. Only
# an image with the verdict `same` can be pulled again, and may be removed. `silent` is set when no registry has answered so far.
judge_images() {
    local image count=0 silent=''
    : >"$scratch/judged"
    # shellcheck disable=SC2086 # an image is a list of words
    while read -r image; do
        if is_used "$1" $image; then
            echo "used $image"
        elif [ -n "$silent" ]; then
            echo "unknown $image"
        else
            echo "$(pull_evidence $image) $image" &
            count=$((count + 1))
        fi >>"$scratch/judged"
        [ "$count" -eq "$batch" ] || continue
        wait
        count=0
        # in an air gap, every further request would time out too
        grep -Eqv '^(used|unknown) ' "$scratch/judged" || silent=yes
    done
    wait
    cat "$scratch/judged"
}

# names_of VERDICT: print the short names of the images that have it.
names_of() {
    # shellcheck disable=SC2046 # a list of words
    image_tags $(sed -n "s/^$1 //p" "$scratch/images") | sed 's,.*/,,' | sort -V | paste -s -d ' ' | sed 's/ /, /g' | one_line
}

# report_kept VERDICT REASON
report_kept() {
    if grep -q "^$1 " "$scratch/images"; then
        report_cleaned "kept $(names_of "$1"): $2"
    fi
}

remove_judged_images() {
    local directory before freed image output
    grep -q '^same ' "$scratch/images" || return 0
    directory=$(image_directory)
    before=$(free_kib "$directory")
    sed -n 's/^same //p' "$scratch/images" | while read -r image; do
        # shellcheck disable=SC2086 # a list of words
        if output=$(remove_image $image 2>&1); then
            echo "removed $image" >>"$scratch/images"
        else
            warn "cannot remove $(image_tags $image | one_line): $(last_line "$output")"
        fi
    done
    freed=$(($(free_kib "$directory") - ${before:-0}))
    if grep -q '^removed ' "$scratch/images"; then
        report_cleaned "freed $((freed > 0 ? freed >> 10 : 0)) MiB: $(names_of removed)"
    fi
}

# Sets `hosts_roots` to the directories that configure registries, for registry.sh.
remove_old_images() {
    local obstacle images used
    obstacle=$(image_removal_obstacle)
    if [ ! -s "$UPGRADE_CP_KEEP/images-$version" ] || [ ! -s "$UPGRADE_CP_KEEP/images-before-$version" ]; then
        obstacle="this run has not seen which of them the previous version needs"
    fi
    if [ -n "$obstacle" ]; then
        report_cleaned "kept all images: $obstacle"
        return
    fi
    if ! { images=$(list_images) && used=$(used_images); }; then
        warn "kept all images: $client cannot list the images and containers"
        return
    fi
    images=$(printf '%s\n' "$images" | superseded_images "$(repositories | tr '\n' ' ')" "$(needed_images | sort -u | tr '\n' ' ')")
    if [ -z "$images" ]; then
        info "no image is older than those that a rollback to $previous needs"
        return
    fi
    make_scratch clean-up
    # shellcheck disable=SC2034 # registry.sh reads it
    hosts_roots=$(hosts_directories)
    export_runtime_proxies
    printf '%s\n' "$images" | judge_images "$used" >"$scratch/images"
    remove_judged_images
    report_kept used "in use, or pinned by the runtime"
    report_kept different "the registry does not confirm that it has the same image"
    report_kept absent "not in the registry"
    report_kept guarded "the registry requires credentials, so it is unknown whether it still has them"
    report_kept unknown "no registry outside this node has confirmed that they can be pulled again"
}

release_uploaded_images() {
    local released
    can_import_images || return 0
    released=$(unpin_images_before "$previous" | paste -s -d ' ')
    [ -z "$released" ] || report_cleaned "unpinned $released: the kubelet deletes them when it needs the space"
}

delete_copies
find_runtime
release_uploaded_images
remove_old_images
exit 0
