# Whether this node can hold connections while its API server restarts, and if not, why.

include hold-obstacle component-processes

obstacle=$(hold_obstacle "$(pids_of kube-apiserver | head -n 1)")
echo "obstacle ${obstacle:-none}"
