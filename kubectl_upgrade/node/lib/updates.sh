# Updates of the operating system by the rule TAKE: `security`, or `all`.

include package-family container-runtime

# Sets `family` to the package manager of the operating system; 1 when there is none.
find_manager() {
    # Kubernetes may be plain files here
    find_family && return
    for family in apt-get zypper dnf; do
        if command -v "$family" >/dev/null; then
            family=${family%-get}
            return
        fi
    done
    return 1
}

# updates_listed TAKE: `listed SECONDS` ago; and `errata no` when the repositories do not tell which updates are for security.
# Nothing when there are no package lists.
updates_listed() {
    if [ "$family" = apt ]; then apt_listed "$1"; else rpm_listed "$1"; fi
}

# updates_found TAKE: `update NAME OLD NEW` for each package, where OLD is `none` for a new one; `held NAME OLD NEW` for what
# stays because of a hold; `removes NAME` for what would have to go.
updates_found() {
    if [ "$family" = apt ]; then apt_updates "$1"; else rpm_updates "$1"; fi
}

# The packages of the container runtime that the kubelet uses.
runtime_packages() {
    case $(runtime_endpoint) in
        *crio*) echo 'cri-o' ;;
        *dockerd*) echo 'docker.io docker-ce moby-engine' ;;
        *) echo 'containerd containerd.io' ;;
    esac
}

# Read the lines of updates_found, and print why a drained node does not get one of these updates by itself.
refusals() {
    awk -v runtime=" $(runtime_packages) " -v ours=" $ours " '
        function minor(version, part) {
            sub(/^[0-9]+:/, "", version)
            split(version, part, /[^0-9]/)
            return part[1] "." part[2]
        }
        $1 == "removes" { print "an update would remove " $2 }
        $1 != "update" { next }
        index(ours, " " $2 " ") { print $2 " would go from " $3 " to " $4 ", and belongs to Kubernetes" }
        index(runtime, " " $2 " ") && $3 != "none" && minor($3) != minor($4) {
            print $2 " would go from " $3 " to " $4 ", another minor of the container runtime"
        }
    '
}
