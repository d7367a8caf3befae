# The kubelet's unit on this node.

include common kubelet-health

state=$(kubelet_property ActiveState) || exit 1
restarts=$(kubelet_restarts) || exit 1
healthz=$(kubelet_healthz)
if [ "$state" = active ]; then echo "active yes"; else echo "active no"; fi
echo "restarts ${restarts:-0}"
echo "healthz $healthz"
kubelet_is_healthy || kubelet_log | sed 's/^/log /'
