# Updates of the operating system. The argument TAKE is `security` or `all`.

include package-family container-runtime apt-updates rpm-updates

# Set `family` to the operating system's package manager, even if Kubernetes is installed as plain binaries. Returns 1 if there
# is none.
find_manager() {
    find_family && return
    for family in apt-get zypper dnf; do
        if command -v "$family" >/dev/null; then
            family=${family%-get}
            return
        fi
    done
    return 1
}

# list_updates TAKE: print `update NAME OLD NEW` for each package, where OLD is `none` for a new one; `held NAME OLD NEW` for
# updates that a hold prevents; and `removes NAME` for packages that would be removed.
list_updates() {
    if [ "$family" = apt ]; then apt_updates "$1"; else rpm_updates "$1"; fi
}

# Print the names that the package of this node's container runtime can have.
runtime_packages() {
    case $(runtime_endpoint) in
        *crio* | *cri-o*) echo 'cri-o' ;;
        *dockerd*) echo 'docker.io docker-ce moby-engine' ;;
        *) echo 'containerd containerd.io' ;;
    esac
}

# manage_containerd_separately [PACKAGE]: treat it like the Kubernetes packages, which updates skip and whose holds are restored.
# Adds it to `kubernetes_packages`.
manage_containerd_separately() {
    kubernetes_packages="$kubernetes_packages ${1:-containerd containerd.io}"
}

# Read the output of list_updates, and print why some of these updates must not be installed unattended.
# Those are removals, changes to a Kubernetes package, and a new minor version of the container runtime.
unsafe_updates() {
    awk -v runtime=" $(runtime_packages) " -v kubernetes=" $kubernetes_packages " '
        function minor(version, part) {
            sub(/^[0-9]+:/, "", version)
            split(version, part, /[^0-9]/)
            return part[1] "." part[2]
        }
        $1 == "removes" { print "an update would remove " $2 }
        $1 != "update" { next }
        index(kubernetes, " " $2 " ") { print $2 ", a Kubernetes package, would change from " $3 " to " $4 }
        index(runtime, " " $2 " ") && $3 != "none" && minor($3) != minor($4) {
            print $2 " would change from " $3 " to " $4 ", another minor version of the container runtime"
        }
    '
}
