"""Files and stand-ins for a node whose kubelet is replaced."""

OLD, NEW = "1.35.4", "1.36.3"
PROGRAM, SETTINGS, FLAGS = (
    "/usr/local/bin/kubelet",
    "/var/lib/kubelet/config.yaml",
    "/var/lib/kubelet/kubeadm-flags.env",
)
UNIT = f"""\
[Service]
EnvironmentFile=-{FLAGS}
EnvironmentFile=-/etc/default/kubelet
ExecStart={PROGRAM} $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
"""
# The new kubelet ends again and again while /refuses exists. systemd starts it anew each time somebody looks.
SYSTEMCTL = f"""\
#!/bin/sh
refuses() {{ [ -e /refuses ] && grep -q v{NEW} {PROGRAM}; }}
case "$*" in
    *ActiveState*) refuses && echo activating || echo active ;;
    *NRestarts*) refuses && echo again >>/restarts; cat /restarts 2>/dev/null | wc -l ;;
    *SubState*) refuses && echo auto-restart || echo running ;;
    *FragmentPath*) echo /unit ;;
    *ExecStart* | *DropInPaths* | *MainPID*) ;;
    *) echo "$*" >>/calls ;;
esac
"""
# a kubelet that has been started anew since it failed
JOURNAL = """\
#!/bin/sh
echo 'E1221 08:15:32.294011 3502 run.go:72] "command failed" err="failed to run Kubelet: nonsense"'
echo 'I1221 08:15:42.693874 4040 watchdog_linux.go:137] "Systemd watchdog is not enabled or the interval is invalid"'
"""
LEFT = "find /etc /usr/local /var/lib/kubelet -name '*upgrade-cp*' ! -name config.yaml.upgrade-cp-backup"
