"""A Debian node on which packages are downloaded."""

# everything that belongs to the system: sources, lists, archives, packages, holds
SYSTEM = """
cat /etc/apt/sources.list /etc/apt/sources.list.d/*
find /etc/apt /var/lib/apt /var/cache/apt/archives /var/lib/dpkg -type f ! -name 'lock*' -printf '%p %s %T@ %i\\n' |
    sort
apt-mark showhold; apt-mark showauto; dpkg-query -W
"""
# the new kubelet is not active while this node is broken
UNIT = """\
#!/bin/sh
case "$*" in
    *ActiveState*)
        if [ -e /broken ] && kubelet --version | grep -q v1.35; then echo activating; else echo active; fi ;;
    *NRestarts*) echo 0 ;;
esac
"""
