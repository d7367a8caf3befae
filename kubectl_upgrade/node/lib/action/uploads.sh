# The files that upload-files has put on this node. They have the same paths as in the operator's downloads directory.
# shellcheck disable=SC2034 # not every script uses every variable

uploads=$UPGRADE_CP_KEEP/uploads
# `SHA256 BYTES PATH USE` for each file. helper.sh accepts only these, and deletes the list of `prepare` before a run starts.
upload_list=$UPGRADE_CP_KEEP/upload-list

# Does this run use uploaded files instead of the node's own repositories?
uses_uploads() {
    [ -e "$upload_list" ]
}
