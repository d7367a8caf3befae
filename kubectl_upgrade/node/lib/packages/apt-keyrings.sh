# Which keyrings verify the apt source that serves Kubernetes. Call find_source first.

include package-family

# Print the source's values of Signed-By, or `embedded`.
signed_by_values() {
    kubernetes_entries "$source_minor" <"$source_file" |
        sed -n '/^[[:space:]]*#/d; s/.*-----BEGIN PGP.*/embedded/p; s/.*signed-by[=:][[:space:]]*\([^] ][^] ]*\).*/\1/Ip' | sort -u
}

# Print the keyrings that verify Kubernetes' packages on this node. If no source names any, that is the one from Kubernetes' guide.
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
