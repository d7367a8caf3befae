# Which keyrings verify the apt source that serves Kubernetes. Call find_source first, which sets `source_file` and
# `source_minor`.

include package-family

# Print the source's distinct values of Signed-By, one per line, or `embedded` for a key that is in the source file itself. The
# option is written `deb [signed-by=PATH] URL /` in a .list file, and `Signed-By: PATH` in a .sources file.
signed_by_values() {
    kubernetes_entries "$source_minor" <"$source_file" |
        sed -n '/^[[:space:]]*#/d; s/.*-----BEGIN PGP.*/embedded/p; s/.*signed-by[=:][[:space:]]*\([^] ][^] ]*\).*/\1/Ip' | sort -u
}

# Print the paths of the existing keyrings that verify Kubernetes' packages on this node: those that Signed-By names, or else
# apt's global ones. If there is no source, or it has trusted=yes, use the path from Kubernetes' installation guide.
kubernetes_keyrings() {
    local files='/etc/apt/keyrings/kubernetes-apt-keyring.*' file
    if [ -n "$source_file" ] && ! kubernetes_entries "$source_minor" <"$source_file" | grep -Eiq '^[^#]*trusted(=|: *)yes'; then
        files=$(signed_by_values | tr , ' ')
        case $files in
            *embedded*) files=$source_file ;;
            */*) ;;
            *) files='/etc/apt/trusted.gpg /etc/apt/trusted.gpg.d/*.gpg /etc/apt/trusted.gpg.d/*.asc' ;;
        esac
    fi
    for file in $files; do
        [ ! -f "$file" ] || echo "$file"
    done
}
