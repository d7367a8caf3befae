ssh:
  user: ann@corp.example
  become: doas
  bundle: installed
  config: /etc/upgrade-cp/ssh_config
  jump: ops@bastion:2222,[fd00::1]:22
  to: name
  connections: 8
requestTimeout: 1m30s
binariesUrl: https://mirror.example/v{version}/{arch}
containerdUrl: https://mirror.example/containerd-{version}-{arch}.tar.gz
hooks: /etc/upgrade-cp/hooks
osUpdates: security
reboot: never
sudoPasswordFile: /etc/upgrade-cp/sudo-password
