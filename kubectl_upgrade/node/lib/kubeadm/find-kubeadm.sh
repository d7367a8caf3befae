# Find the kubeadm binary of a given version.

# find_kubeadm VERSION: set `kubeadm` to a binary of this version: the one that this run has downloaded, or else the installed one. Fails
# the action if neither has that version.
find_kubeadm() {
    for kubeadm in "$UPGRADE_CP_KEEP/kubeadm" kubeadm; do
        [ "$("$kubeadm" version -o short 2>/dev/null </dev/null)" != "$1" ] || return 0
    done
    fail "there is no kubeadm $1 on this node" "put fetch-packages before this step, then apply again"
}
