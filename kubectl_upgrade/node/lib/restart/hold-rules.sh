# The firewall rules that hold connections (connection-hold.sh), for nftables and for iptables. Both expire by themselves.
#
# They drop the first packet of each new connection to the API's port, ahead of firewalls and CNIs, which may accept it. The kubelet
# must not wait, because it starts no static pod while a connection hangs. So loopback is exempt, except for pods in the host's
# network that use the Service. If the node reaches its own API server through NAT or a load balancer, the connection would come back
# like any other client's, so it is refused on its way out.

include common exchange-undo static-pod

# Print the command with which this node can hold connections: nft, iptables or ip6tables. Otherwise print why, and return 1.
hold_firewall() {
    local iptables=iptables without_nft
    if ! command -v nft >/dev/null; then
        without_nft="nft is not installed"
    elif without_nft=$(nft --check "$(_nft_rules 6443 1 1 '192.0.2.1 6443')" 2>&1 </dev/null); then
        echo nft
        return 0
    else
        without_nft="nft does not work ($(printf '%s\n' "${without_nft:-it crashes}" | head -n 1 | one_line 150))"
    fi
    case $(manifest_flag kube-apiserver advertise-address) in *:*) iptables=ip6tables ;; esac
    if ! command -v "$iptables" >/dev/null; then
        echo "$without_nft, and $iptables is not installed"
    elif ! _has_time_match "$iptables"; then
        echo "$without_nft, and $iptables lacks the match that makes a rule expire (xt_time)"
    else
        echo "$iptables"
        return 0
    fi
    return 1
}

# _has_time_match IPTABLES: succeed if `-m time` is available. It needs both an extension of that command and a kernel module.
_has_time_match() {
    "$1" -m time --help >/dev/null 2>&1 </dev/null &&
        { grep -qsx time /proc/net/ip_tables_matches || modprobe --dry-run --quiet xt_time 2>/dev/null </dev/null; }
}

# set_hold_rules FIREWALL PORT DELAY SECONDS OWN_SERVERS: hold connections to PORT for SECONDS, starting after DELAY seconds. This
# replaces earlier rules without a gap. OWN_SERVERS has a line `ADDRESS PORT` for each address at which the node reaches its own API
# server. Prints the error if it fails.
set_hold_rules() {
    if [ "$1" = nft ]; then
        nft "$(_nft_rules "$2" "$3" "$4" "$5")" 2>&1 </dev/null
    else
        _set_iptables_rules "$@"
    fi
}

# _nft_rules PORT DELAY SECONDS OWN_SERVERS: print one nft transaction that replaces the table. nft cannot expire a rule, only an
# element of a set. So two sets serve as timers: the chains accept everything while `delayed` contains tcp, and again once `holding`
# no longer does. Priority -150 is that of the mangle table, so the output chain sees a Service's address before it is translated.
_nft_rules() {
    local address port ip_version key table="inet $hold_name"
    local only_while_holding='meta l4proto != @holding accept; meta l4proto @delayed accept; tcp flags & (fin|syn|rst|ack) != syn accept'
    key=$(_nft_set_key)
    cat <<RULES
add table $table
delete table $table
table $table {
    set holding { $key; flags timeout; elements = { tcp timeout $(($2 + $3))s }; }
    set delayed { $key; flags timeout; $([ "$2" = 0 ] || echo "elements = { tcp timeout $2s };") }
    chain input {
        type filter hook input priority -150; $only_while_holding
        iifname != "lo" tcp dport $1 drop
        tcp dport $1 ct status dnat ct original proto-dst 443 drop
    }
    chain output {
        type filter hook output priority -150; $only_while_holding
RULES
    printf '%s\n' "$4" | while read -r address port; do
        case $address in '') continue ;; *:*) ip_version=ip6 ;; *) ip_version=ip ;; esac
        echo "        oifname != \"lo\" $ip_version daddr $address tcp dport $port reject with tcp reset"
    done
    printf '    }\n}\n'
}

# Print how to declare a set of protocols. kube-proxy and Calico have their own nft, which reads all sets of the node. It crashes on
# what nft 1.1.2 and later store for `type`, but can read what they store for `typeof`. nft 0.9.3 (RHEL 8) knows only `type`.
_nft_set_key() {
    case $(nft --version 2>/dev/null </dev/null) in
        'nftables v0.'*) echo 'type inet_proto' ;;
        *) echo 'typeof meta l4proto' ;;
    esac
}

# _set_iptables_rules REQUIRED PORT DELAY SECONDS OWN_SERVERS: add new rules with both iptables and ip6tables, then delete the
# earlier ones. REQUIRED names the one of the two that must succeed. The rules have a start time even without a delay, so that
# setting the clock back does not prolong them.
_set_iptables_rules() {
    local start expiry match iptables error
    start=$(($(date +%s) + $3))
    expiry=$(date -u -d "@$((start + $4))" +%FT%T)
    match="--syn -m time --datestart $(date -u -d "@$start" +%FT%T) --datestop $expiry -m comment --comment $hold_name"
    for iptables in ip6tables iptables; do
        if ! error=$(_insert_rules "$iptables" "$2" "$match" "$5" 2>&1) && [ "$iptables" = "$1" ]; then
            printf '%s\n' "$error"
            return 1
        fi
    done
    remove_iptables_hold "$expiry"
}

# _insert_rules IPTABLES PORT MATCH OWN_SERVERS: insert the rules for one IP family. MATCH has the options that all rules share.
# shellcheck disable=SC2086 # MATCH is a list of words
_insert_rules() {
    local address port
    printf '%s\n' "$4" | while read -r address port; do
        # Skip an empty line, and an address of the other IP family.
        case $1,$address in *, | iptables,*:* | ip6tables,*.*) continue ;; esac
        # Only the filter table can reject, and it sees a Service's address after it is translated.
        "$1" -w 2 -t filter -I OUTPUT ! -o lo -m conntrack --ctorigdst "$address" --ctorigdstport "$port" -p tcp $3 \
            -j REJECT --reject-with tcp-reset || exit
    done && "$1" -w 2 -t mangle -I INPUT ! -i lo -p tcp --dport "$2" $3 -j DROP || return
    "$1" -w 2 -t mangle -I INPUT -i lo -m conntrack --ctstate DNAT --ctorigdstport 443 -p tcp --dport "$2" $3 -j DROP || true
}
