"""The commands that need no entry in a list of changes. Any other command that the plugin runs needs one.

Being listed here never excuses a write to a file or to the API, because those are recorded separately.
"""

import re
from pathlib import PurePath

SHELLS = frozenset({"sh", "dash", "bash"})
# These change nothing but files, or only start another program. The recorder skips them, which saves most of its work.
PLAIN = frozenset(
    """[ awk base64 basename cat chcon chmod chown chroot cksum cmp comm cp cpio cut dd df diff dirname du echo env expr
    fallocate false find findmnt flock fold free gawk getent grep gzip head id install join ln ls lsattr mawk mkdir
    mkfifo mktemp mountpoint mv nice nproc nsenter od paste pgrep printf ps readlink realpath rev rm rmdir sed seq
    setpriv sha256sum sha512sum sleep sort ss stat sync tac tail tar test timeout touch tr true uname uniq unshare
    wc which xargs""".split()  # noqa: SIM905 - a list would take a line for each
)
WRAPPERS = SHELLS | PLAIN | {"sudo", "doas"}
PACKAGE_MANAGERS = frozenset({"apt-get", "apt-cache", "apt-mark", "dpkg", "dnf", "zypper", "rpm", "rpmkeys"})

_VERSION = r"(.* )?(--version|--help)\b"
# program → a pattern for the start of its arguments
_READ_ONLY = {
    "apt-cache": "",
    "apt-config": "",
    # downloads, and updates of an index in another directory, only write files
    "apt-get": r"(.* )?(--simulate|--print-uris|--download-only|download|check)( |$)|.*Dir::State::lists=.* update\b",
    "apt-helper": "(.* )?download-file",
    "apt-mark": "show",
    "containerd": rf"{_VERSION}|(.* )?config (dump|default)",
    "crictl": r"(--\S+ \S+ )*(inspecti|images|ps|info|version)\b",
    "crio": rf"{_VERSION}|status",
    "ctr": r"(--\S+ \S+ )*(version|[a-z]+( --\S+ \S+)? (ls|list|get|info))",
    "curl": r"(?!.*/v3/(?!cluster/member/list|auth/status|maintenance/status|kv/range))",
    "date": r"(?!.*(-s|--set)\b)",
    "dmesg": r"(?!.*(-[cC]|clear)\b)",
    "dnf": r"(.* )?(repoquery|needs-restarting|--downloadonly|--setopt=tsflags=test)\b|.*=cachedir=.* makecache",
    "dpkg": "--(audit|compare-versions|print-architecture|verify)",
    "dpkg-deb": "",
    "dpkg-query": "",
    "etcd": _VERSION,
    "etcdctl": rf"{_VERSION}|(.* )?(version|endpoint|get|snapshot)"
    r"|(.* )?((member|alarm) list|auth status|lease time|downgrade valid)",
    "etcdutl": "",
    "hostname": r"(-[a-z]+)?$",
    "ip": r"(-\S+ )*(address show|route get|link show)",
    "ip6tables": rf"{_VERSION}|(.* )?-[SL]\b",
    "iptables": rf"{_VERSION}|(.* )?-[SL]\b",
    "journalctl": r"(?!.*--(vacuum|rotate|flush))",
    "kubeadm": rf"{_VERSION}|version|config (images list|print)|certs check|.* (--dry-run|--print-manifest)\b",
    "kubectl": r"(--\S+ )*(version|get|auth can-i|auth whoami)\b",
    "kubelet": _VERSION,
    "mkfs.ext4": r".* /var/lib/upgrade-cp/\S+$",
    "modprobe": "--dry-run",
    "nft": rf"{_VERSION}|(-\S+ )*(list|--check|-c)\b",
    "pkill": r"-KILL -P \d+$",  # a trial's own processes
    "renice": r"--priority -20 --pid \d+$",  # the processes that watch a trial
    "rpm": "-q|--(query|verify|eval)",
    "rpm2cpio": "",
    "runc": _VERSION,
    "ssh-keygen": "-l",
    "systemctl": r"$|(--\S+ )*(--version|show|cat|status|is-|list-)",
    "systemd-analyze": r"(--\S+ )*cat-config",
    "systemd-fstab-generator": r"/run/upgrade-cp-",
    "unix_chkpwd": "",  # for sudo
    "zypper": r"(.* )?(search|info|list-\w+|needs-rebooting|--download-only)\b"
    r"|(?!.*import-keys).*--cache-dir .* refresh",
}


def program_of(words: list[str]) -> str:
    """Its name without directory and version. A daemon's binary may be started as /proc/PID/exe."""
    name = PurePath(words[0]).name
    if name == "exe":
        return "containerd"
    return found[1] if (found := re.match(r"(?:\.upgrade-cp-(?:new|old)-)?(kubelet|kubeadm|kubectl)\b", name)) else name


def is_read_only(words: list[str]) -> bool:
    pattern = _READ_ONLY.get(program_of(words))
    return pattern is not None and re.match(pattern, " ".join(words[1:]), re.DOTALL) is not None


def is_confined(words: list[str], private: list[str]) -> bool:
    """Whether the namespaces in which a command runs keep it from affecting the node."""
    if program_of(words) in {"crictl", "ctr", "systemctl", "systemd-run"}:  # these talk to a socket in /run
        return False
    return {"mnt", "net"} <= {*private} or ("mnt" in private and program_of(words) in {"mount", "umount"})
