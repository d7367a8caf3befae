# The last 20 lines of the output of this tool's newest unit on the node. Documents are left out: they may hold secrets.

newest=$(grep -Hs '^started ' /var/lib/upgrade-cp/units/*/start | sort -k 2n | sed -n '$s,/start:.*,,p')
[ -n "$newest" ] || exit 0
[ ! -e "$newest/output" ] || grep -av '^Document: ' "$newest/output" | tail -n 20 | cut -c 1-400 | sed 's/^/line /'
