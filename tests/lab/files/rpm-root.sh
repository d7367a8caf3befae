# Debian's rpm has its database in $HOME, and no package there provides a shell or the kubelet's dependencies.
mkdir -p /etc/rpm /etc/yum.repos.d /etc/zypp/repos.d /etc/sysconfig /etc/dnf/plugins
printf '%s\n' '%_dbpath /var/lib/rpm' '%_unitdir /usr/lib/systemd/system' > /etc/rpm/macros
printf '%s\n' 'Name: system' 'Version: 9' 'Release: 1' 'Summary: x' 'License: x' 'Provides: /bin/sh system-release = 9' \
    'Provides: iptables = 1.8.9 util-linux conntrack ethtool iproute socat ebtables' '%description' '%files' > /root/system.spec
rpmbuild --quiet -bb -D '_topdir /root/build' /root/system.spec
rpm -i --nodeps /root/build/RPMS/*/system-*.rpm
rm -r /root/build /root/system.spec
printf '[main]\nenabled = false\n' > /etc/dnf/plugins/local.conf
printf '%s\n' '[main]' 'gpgcheck=True' 'best=True' 'skip_if_unavailable=False' > /etc/dnf/dnf.conf
mv /etc/default/kubelet /etc/sysconfig/kubelet
