"""Stand-ins for systemd, which the node helper calls on machines without it."""

from collections.abc import Mapping
from pathlib import Path

from kubectl_upgrade.world.nodes.bundle import Bundle

# Starts the program in its own session, as systemd does in a cgroup, and records its process id. Like systemd, it
# ignores SIGPIPE unless told otherwise.
_SYSTEMD_RUN = """#!/bin/sh
[ ! -e {stubs}/refuse ] || {{ echo "Failed to start transient service unit: refused" >&2; exit 1; }}
trap '' PIPE
for word; do
    shift
    case $word in
        --unit=*) unit=${{word#--unit=}} ;;
        --property=IgnoreSIGPIPE=no) trap - PIPE ;;
        --property=OOMPolicy=*)
            [ ! -e {stubs}/systemd-239 ] || {{ echo "Unknown assignment: ${{word#*=}}" >&2; exit 1; }}
            echo "${{word##*=}}" >{stubs}/oom-policy
            ;;
        --*) ;;
        *) set -- "$word" "$@"; break ;;
    esac
done
setsid /bin/sh -c 'echo "$$" >"$0"; exec "$@"' "{stubs}/$unit.pid" "$@" </dev/null >/dev/null 2>&1 &
while [ ! -e "{stubs}/$unit.pid" ]; do sleep 0.01; done
"""

_SYSTEMCTL = """#!/bin/sh
[ ! -e {stubs}/silent ] || exit 1
[ "$1" != is-system-running ] || {{ [ ! -e {stubs}/halts ] || echo stopping; exit; }}
[ "$*" != "show --property=DefaultOOMPolicy --value" ] || {{ [ -e {stubs}/systemd-239 ] || echo stop; exit 0; }}
unit=${{2%.service}}
if [ -e "{stubs}/$unit.pid" ] && kill -0 "$(cat "{stubs}/$unit.pid")" 2>/dev/null; then echo active; else
    echo inactive
    exit 3
fi
"""

_ANSWERING_SSH = """case $* in *-O*) exit ;; esac
while read -r mark size words; do
    head -c "$size" >/dev/null
    {body}
    printf '\\n%s 0\\n' "$mark"
    printf '\\n%s\\n' "$mark" >&2
done"""


def answering(body: str) -> str:
    """An ssh whose node answers every request with the output of this shell script."""
    return _ANSWERING_SSH.format(body=body)


def stubbed(stubs: Path, actions: Mapping[str, str], backups: Path | None = None) -> Bundle:
    """Our helper with these actions. The stubs are written to a folder that is first in its PATH."""
    for name, text in (("systemd-run", _SYSTEMD_RUN), ("systemctl", _SYSTEMCTL)):
        (stubs / name).write_text(text.format(stubs=stubs))
        (stubs / name).chmod(0o700)
    ours = Bundle.ours().files
    helper = ours["helper.sh"].decode()
    assert helper.count("\nPATH=") == 1
    assert helper.count("\nbackups=/var/backups/upgrade-cp\n") == 1
    helper = helper.replace("\nPATH=", f"\nPATH={stubs}:")
    helper = helper.replace("=/etc/needrestart/", f"={stubs}/needrestart/")
    if backups is not None:
        helper = helper.replace("\nbackups=/var/backups/upgrade-cp\n", f"\nbackups={backups}\n")
    files = {"helper.sh": helper.encode()} | {path: ours[path] for path in ("lib/unit-state.sh", "lib/time-limits.sh")}
    return Bundle(files | {f"actions/{name}": text.encode() for name, text in actions.items()})
