#!/bin/sh
# Let the kubeadm that is installed here write files of this node anew, and restart what reads them, once. PATCHES is none or
# standard. The files are `kubelet` (its settings), `certificates` (all that kubeadm manages), `names` (the API server's
# certificate, with the names that kubeadm-config asks for), and manifests with the hashes that were reviewed:
# kube-apiserver=sha256:…. If a program does not come up, all is put back.

lib=${0%/*}/../lib
. "$lib/action.sh"
include one-restart next-files

argument PATCHES "$1" 'none|standard'
with_patches=$1
shift
[ "$#" -gt 0 ] || fail "no file is named" "plan again"
for file; do
    argument FILE "$file" "kubelet|certificates|names|$reviewed_pattern"
    case $file in *=*) reviewed="$reviewed $file" ;; esac
done

# does FILE: was it named?
does() {
    case " $files " in *" $1 "*) ;; *) return 1 ;; esac
}

# Print `NAME DATE` for each certificate that kubeadm manages.
ends_of_certificates() {
    kubeadm certs check-expiration -o json 2>/dev/null </dev/null |
        awk -F '"' '
            /"certificateAuthorities"/ { exit }
            $2 == "name" { name = $4 }
            $2 == "expirationDate" && $4 { print name, substr($4, 1, 10) }
        '
}

files=$*
kubeadm=kubeadm
version=$(kubeadm version -o short 2>&1 </dev/null) ||
    fail "kubeadm on this node does not say its version: $version" "install kubeadm on this node, then apply again"
finish_earlier_exchange
begin_next
[ -z "$reviewed" ] || write_manifests "$version" "$next$manifests"
! does kubelet || renew_kubelet_settings "$with_patches"
! does names || renew_names "$version"
! does certificates || { before=$(ends_of_certificates) && renew_certificates; }
end_next
replace_by "$next"
! does certificates || ends_of_certificates | while read -r name date; do
    say "$name ends on $date; before: $(printf '%s\n' "$before" | sed -n "s,^$name ,,p")"
done
