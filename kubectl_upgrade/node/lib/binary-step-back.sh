# Put the kubelet back that ran before, which binary-fetch-packages has kept.

include binary-place binary

# Sets `old` to its version; 1 when none is kept that is older. The next apply finds the note and installs the new kubelet
# again.
step_back() {
    local before
    before=$(version_of kubelet "$store/kubelet-before")
    older "$before" "$(version_of kubelet "$(kubelet_program)")" || return 1
    say "going back to kubelet $before"
    echo kubelet | keep stepped-back || exit 1
    put_in_place kubelet "$before" "$store/kubelet-before"
    old=$before
}
