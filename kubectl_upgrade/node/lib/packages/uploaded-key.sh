# The signing key of an uploaded repository. It must be the node's own key for Kubernetes, if the node has one.

include key-renewal openpgp uploads

# trust_uploaded_key UPLOADED OUTPUT HOW_TO_ADD: check the key file UPLOADED against the node's own keys, which are on stdin in
# binary, and write it ASCII-armored to OUTPUT, with the latest expiry date that the node or the upload has. A node without keys
# accepts any. For an unknown key it fails, with HOW_TO_ADD as part of the advice. Sets `scratch` for download_key.
trust_uploaded_key() {
    local scratch="$UPGRADE_CP_KEEP/uploaded-key" key newest
    make_empty_directory "$scratch"
    list_packets >"$scratch/known" ||
        fail "cannot read this node's signing key for Kubernetes" "replace or delete its keyring, then apply again"
    download_key cp "$1" || fail "$1 is missing, or is not a signing key" "run \`download\` again, and plan with that directory"
    key=$key_file
    if [ ! -s "$scratch/known" ]; then
        info "this node has no signing key for Kubernetes, so the uploaded one is used"
    elif has_all_keys_of "$key.packets" <"$scratch/known"; then
        add_signatures "$key" "$scratch/known"
    else
        fail "the uploaded repository has another signing key than this node's Kubernetes packages" \
            "verify the fingerprint of $1 with its publisher, $3 on this node, then apply again"
    fi
    for newest in "$uploads"/*/newest/key; do
        if download_key cp "$newest"; then
            add_signatures "$key" "$key_file.packets"
        fi
    done
    armor_keys <"$key" >"$2" || fail_to_write "$2"
}
