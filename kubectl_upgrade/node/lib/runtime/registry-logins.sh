# Whether the container runtime or the kubelet has a login for a registry. No credential is printed or sent anywhere. The caller
# runs find_runtime, and sets `hosts_roots` as for registry.sh.
# FULL_NAME is an image's name including its registry (full_image_name).

include common container-runtime containerd-settings kubelet-config registry

# runtime_lacks_login FULL_NAME: is it certain that the runtime pulls this image without credentials? Only containerd can be asked.
runtime_lacks_login() {
    local hosts own_ca
    if may_have_other_mirrors; then
        return 1
    fi
    find_hosts_file "${1%%/*}"
    ! {
        containerd_settings
        cat "$hosts"
    } | grep -Eiq 'authorization|\.auth\]|registry\.auths\.|://[^/]*@'
}

# Print the Docker configuration file that the kubelet reads: the first that exists (pkg/credentialprovider/config.go). systemd sets
# no HOME unless the unit has a User, so the kubelet usually ignores what `docker login` writes to /root/.docker.
_kubelet_login_file() {
    local root process home file
    root=$(kubelet_flag root-dir) || root=/var/lib/kubelet
    process=/proc/$(kubelet_property MainPID 2>/dev/null)
    home=$(tr '\0' '\n' 2>/dev/null <"$process/environ" | sed -n 's/^HOME=//p')
    for file in "$root/config.json" "$process/cwd/config.json" "${home:-$process/cwd}/.docker/config.json" /.docker/config.json \
        "$root/.dockercfg" "$process/cwd/.dockercfg" "$home/.dockercfg" /.dockercfg; do
        if [ -f "$file" ]; then
            echo "$file"
            return
        fi
    done
}

# Print the registries for which that file has credentials, in entries such as `"HOST":{"auth":"…"}`. The kubelet does not run
# Docker's credential helpers, whose entries are empty.
_registries_in_login_file() {
    local file
    file=$(_kubelet_login_file)
    [ -n "$file" ] || return 0
    tr -d '[:space:]' <"$file" | grep -Eo '"[^"]+":\{[^{}]*"(auth|password)":"[^"]' | cut -d '"' -f 2
}

# Print the words in the configuration of the kubelet's credential providers, which include the patterns of matchImages.
_words_of_credential_providers() {
    local path
    path=$(kubelet_flag image-credential-provider-config) || return 0
    find -L "$path" -maxdepth 1 -type f -exec sed 's/#.*//' {} + 2>/dev/null | tr -cs 'A-Za-z0-9*._:/-' '\n'
}

# kubelet_has_login FULL_NAME: does an entry of the kubelet's login file, or a pattern of its credential providers, match the
# image? As in the kubelet, a pattern needs the image's port and a prefix of its path, and `*` does not match a dot
# (pkg/credentialprovider/keyring.go).
kubelet_has_login() {
    {
        _registries_in_login_file
        _words_of_credential_providers
    } | awk -v image="$1" '
        function host_of(name) { sub(/\/.*/, "", name); return name }
        function path_of(name) { return substr(name, length(host_of(name)) + 1) }
        { sub(/^https?:\/\//, ""); sub(/^index\.docker\.io/, "docker.io") }
        /^[A-Za-z0-9*._:-]+(\/|$)/ {
            host = host_of($0)
            gsub(/\./, "[.]", host)
            gsub(/\*/, "[^.:]*", host)
            path = path_of($0)
            sub(/^\/v[12]\//, "/", path)
            if (host_of(image) ~ "^" host "$" && substr(path_of(image), 1, length(path)) == path) found = 1
        }
        END { exit !found }
    '
}
