"""The commands that ssh runs on a node to get a root shell."""

# markers by which the client follows the login; see _WITH_PASSWORD
SUDO_PROMPT = "upgrade-cp-sudo-prompt"
IS_ROOT = "upgrade-cp-is-root"
BEGIN = "upgrade-cp-begin"
SUDO_PID = "upgrade-cp-sudo-pid"

# Each command is one constant line, quoted so that any login shell passes it on unchanged. The login may have exported
# variables with these names, so they are unset. sudo's messages are recognized only in English.
_START = "/bin/sh -c 'set -f; unset mark size words program code become TMOUT; export LC_ALL=C; "
# A user who is not root runs each request through sudo or doas.
_COMMAND = _START + """become="{become} -n --"; if [ "$(id -u)" = 0 ]; then become=; fi; {then}' upgrade-cp"""
# With a password, sudo runs once, and the whole session is root. The client sends the password only after sudo's
# prompt, and nothing else before IS_ROOT, so sudo cannot take a script for further attempts. The shell discards all
# input up to BEGIN, in case sudo has prompted without reading. IS_ROOT is printed in two parts, because sudo quotes a
# command that it denies. The first shell prints the PID that sudo will have; root needs no sudo.
_WITH_PASSWORD = (
    f"""/bin/sh -c '[ "$(id -u)" = 0 ] && exit 0; echo {SUDO_PID} $$ >&2; exec "$@"' upgrade-cp """
    f"env LC_ALL=C sudo -S -p {SUDO_PROMPT} -- {_START}"
    f'printf %s {IS_ROOT[:7]} {IS_ROOT[7:]} >&2; until [ "$mark" = {BEGIN} ]; do read -r mark || exit; done; '
    "{then}' upgrade-cp"
)
# The loop that serves the requests that `remote_shell` describes. A response ends with the line `MARK EXIT_CODE` on
# stdout, and `MARK` on stderr. No request may leave a process behind that still prints: its output would become part of
# the next response.
_EACH_REQUEST = (
    "while read -r mark size words; do "
    'if [ "$size" = 0 ]; then $become /bin/sh $words </dev/null; '
    r'else program=$(head -c "$size"); printf "%s\n" "$program" | $become /bin/sh $words; fi; '
    r'code=$?; printf "\n%s %s\n" "$mark" "$code"; printf "\n%s\n" "$mark" >&2; '
    "done"
)


def remote_shell(become: str, *, password: bool = False) -> str:
    """The command that starts a session.

    It reads requests `MARK SIZE WORDS…`, each followed by a script of SIZE bytes, and runs /bin/sh with the words as
    root. After each request it prints the mark to both outputs. The script does not know the mark, so it cannot fake
    the end of its response. No shell expands the words. A script is received completely before it runs, and a truncated
    one does nothing, because world/nodes/bundle.py wraps it in braces.
    """
    return (_WITH_PASSWORD if password else _COMMAND).format(become=become, then=_EACH_REQUEST)


def sudo_probe() -> str:
    """The command that shows whether sudo prompts for a password. It runs nothing as root."""
    return _WITH_PASSWORD.format(then=":")


def remote_program(become: str, words: str, *, password: bool = False) -> str:
    """The command that runs /bin/sh once as root, with these words as arguments."""
    command = _WITH_PASSWORD if password else _COMMAND
    return " ".join([command.format(become=become, then='exec $become /bin/sh "$@"'), words])
