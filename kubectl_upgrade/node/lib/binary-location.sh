# Where this node gets Kubernetes' programs from when they are plain files: a file of its administrator's says so, as
# apt's sources do.

location_file=/etc/upgrade-cp/binaries
usual_location='https://dl.k8s.io/release/v{version}/bin/linux/{arch}'

# Print the location as it stands there; else why there is none, and 1.
location() {
    local found
    if [ ! -f "$location_file" ]; then
        echo "nothing says where a new kubelet comes from: $location_file is missing, one line such as $usual_location"
        return 1
    fi
    if [ -n "$(find -L "$location_file" "${location_file%/*}" -maxdepth 0 '(' ! -user root -o -perm /022 ')')" ]; then
        echo "$location_file leads to root: let it and its folder belong to root, and nobody else write there"
        return 1
    fi
    found=$(sed '/^[[:space:]]*\(#.*\)\{0,1\}$/d' "$location_file")
    case $found in
        *[!A-Za-z0-9._~:/%+{}-]*) ;; # several lines, too
        https://[!/]*/*"{version}"* | file:///*"{version}"*)
            printf '%s\n' "${found%/}"
            return
            ;;
    esac
    echo "$location_file does not hold one line, https:// or file:///, with {version} in it, such as $usual_location"
    return 1
}

# address VERSION: of the folder with that version's programs.
address() {
    local machine
    machine=$(uname -m)
    case $machine in
        x86_64) machine=amd64 ;;
        aarch64) machine=arm64 ;;
    esac
    location | sed "s/{version}/$1/g; s/{arch}/$machine/g"
}

# What curl needs beside an address (a proxy, a private CA, credentials) stands where it looks for that: /root/.curlrc.
# Whoever cannot wait sets `patience`, seconds for all of it; it returns 124 then.
ask_location() {
    HOME=/root timeout "${patience:-0}" curl --silent --show-error --location --globoff --proto =https,file --proto-redir =https \
        --connect-timeout 10 --speed-limit 1000 --speed-time 30 "$@" </dev/null
}
