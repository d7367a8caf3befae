"""The command line: the list of commands, and the spellings that kubectl users expect to work."""

import re
from collections.abc import Iterator, Sequence
from importlib import import_module
from typing import Annotated, Any

import typer
from typer.core import TyperCommand, TyperGroup

from kubectl_upgrade import full_version
from kubectl_upgrade.cli.help_topics import write_flags, write_text
from kubectl_upgrade.cli.mistakes.hints import instead_of_command
from kubectl_upgrade.cli.mistakes.misread_flags import check_flags
from kubectl_upgrade.cli.mistakes.parser_errors import translate_parser_errors
from kubectl_upgrade.model.errors import UsageError

PROG = "kubectl upgrade-cp"
# the key in a context's `meta` of the parameters on the command line, with their values as they were typed
TYPED_VALUES = "typed-values"
_PROGRAM_FLAGS = {"--version", "--help", "-h"}

# Group → command → its line in `--help`. `plan` is the function `plan` in commands/plan.py.
_GROUPS = {
    "Upgrade a cluster": {
        "plan": "Write a plan to upgrade or repair the cluster.",
        "show": "Show a plan's summary, risks and steps.",
        "prepare": "Download and test everything in advance.",
        "apply": "Run a plan, or continue it after a stop.",
    },
    "During a run": {
        "status": "Show what a run is doing.",
        "abort": "End a stopped run and clean up after it.",
    },
    "After a run": {
        "report": "Print a run's report as Markdown, HTML or JSON.",
        "runs": "List, show or delete the records of runs.",
        "rollback": "Write a plan that undoes an upgrade.",
        "backups": "List, save or delete backups on control planes.",
    },
    "More ways to review": {
        "check": "Check whether one or many clusters can be upgraded.",
        "validate": "Validate a plan or a policy, without a cluster.",
        "diff": "Compare two plans, or a plan with its cluster.",
        "rehearse": "Run a plan on a simulated cluster.",
        "explain": "Explain a check, step or term, or print a guide.",
    },
    "Setup": {
        "config": "Print your settings and their sources.",
        "host-keys": "Confirm the nodes' unknown ssh host keys.",
        "download": "Download a plan's files for an air-gapped cluster.",
        "rbac": "Print the RBAC roles that this plugin needs.",
        "bundle": "Print an installer for the scripts that run on nodes.",
        "completion": "Install shell completion for this plugin.",
        "options": "List the connection flags and rarely needed flags.",
    },
}
COMMANDS = {name: line for commands in _GROUPS.values() for name, line in commands.items()}


class _Commands(TyperGroup):
    """Lists COMMANDS without importing them, and imports the one that is called."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        args = command_first(args)
        check_flags(args[:1], ctx)
        with translate_parser_errors(ctx):
            return super().parse_args(ctx, args)

    def invoke(self, ctx: Any) -> Any:
        with translate_parser_errors(ctx):
            return super().invoke(ctx)

    def resolve_command(self, ctx: Any, args: list[str]) -> tuple[Any, Any, list[str]]:
        if args[0] not in COMMANDS and not ctx.resilient_parsing:
            raise UsageError(f"unknown command {args[0]!r}", instead_of_command(args[0], ctx))
        name, outline, rest = super().resolve_command(ctx, args)
        return name, outline and command(str(name)), rest

    def format_options(self, ctx: Any, formatter: Any) -> None:
        width = max(map(len, COMMANDS))
        for group, commands in _GROUPS.items():
            with formatter.section(group):
                formatter.write_dl([(name.ljust(width), line) for name, line in commands.items()])
        write_flags(self.get_params(ctx), ctx, formatter)


app = typer.Typer(
    cls=_Commands,
    help="""Upgrade a kubeadm cluster from a plan file that a person has reviewed.

    \b
      kubectl upgrade-cp host-keys         confirm the nodes' ssh host keys
      kubectl upgrade-cp plan -o p.yaml    write a plan; changes nothing
      kubectl upgrade-cp show p.yaml       review it
      kubectl upgrade-cp prepare p.yaml    download and test in advance
      kubectl upgrade-cp apply p.yaml      run it, or continue after a stop

    \b
    If the cluster is broken, find out why and plan its repair:
      kubectl upgrade-cp plan --repair -o p.yaml
    """,
    epilog="Exit codes: 0 success, 1 a bug, 2 wrong usage, 3 invalid or stale plan, 4 a check blocks, "
    "5 a step failed or is still running, 6 no access, 7 locked by another run, 8 stopped on request, "
    "9 finished with an application down, 130 interrupted, 143 SIGTERM in a campaign.",
    no_args_is_help=True,
    add_completion=False,
    # rich's tables cut off long flags in a terminal of 80 columns
    rich_markup_mode=None,
    pretty_exceptions_enable=False,
    context_settings={"help_option_names": ["-h", "--help"]},
)
# placeholders, so that typer knows the names; `_Commands.resolve_command` imports the real command
for _name, _help in COMMANDS.items():
    app.command(_name, short_help=_help)(lambda: None)


def command(name: str) -> Any:
    """Import a command and return it with all its flags."""
    identifier = name.replace("-", "_")
    function = getattr(import_module(f"kubectl_upgrade.cli.commands.{identifier}"), identifier)
    single = typer.Typer(add_completion=False, rich_markup_mode=None)
    single.command(name, cls=Command, epilog=getattr(function, "epilog", None))(function)
    return typer.main.get_command(single)


def command_first(words: list[str]) -> list[str]:
    """Put the command before its flags: `--context prod status` → `status --context prod`.

    kubectl accepts both orders. `version` and `help status` also work as in kubectl.
    """
    if words[:1] == ["version"]:
        return ["--version"]
    if words[:1] == ["help"]:
        return [*words[1:2], "--help"]
    if not words or not words[0].startswith("-") or words[0] in _PROGRAM_FLAGS:
        return words
    is_switch = {name: getattr(flag, "is_flag", True) for flag in command("status").params for name in flag.opts}
    at = 0
    while at < len(words) and words[at].startswith("-") and words[at] not in _PROGRAM_FLAGS:
        flag = words[at] if words[at] in is_switch else f"-{words[at]}"  # `-kubeconfig` is refused later
        if flag in is_switch:
            at += 1 if is_switch[flag] else 2
        else:  # a flag of another command, or a wrong one, has a value if the command comes only after that
            at += 2 if "=" not in words[at] and _has_value(words[at + 1 :]) else 1
    return [*words[at : at + 1], *words[:at], *words[at + 1 :]] if at < len(words) else words


def _has_value(following: list[str]) -> bool:
    """Whether the first of the words after an unknown flag is its value, because the command only comes later."""
    first, *rest = following or [""]
    return first not in COMMANDS and not first.startswith("-") and any(word in COMMANDS for word in rest)


def _print_version(*, requested: bool) -> None:
    if requested:
        typer.echo(full_version())
        raise typer.Exit


@app.callback()
def _root(
    *,
    version: Annotated[
        bool,
        typer.Option("--version", callback=_print_version, is_eager=True, help="Print the version and its commit."),
    ] = False,
) -> None:
    del version


_FILE_FLAG = re.compile(r"(?:--filename|-f)(?:=(?P<file>.+))?")
# https://pkg.go.dev/strconv#ParseBool
_BOOLEANS = dict.fromkeys(("1", "t", "T", "TRUE", "true", "True"), True)
_BOOLEANS |= dict.fromkeys(("0", "f", "F", "FALSE", "false", "False"), False)
# The parser allows no `=` after a switch, so it knows `--surge=false` as a switch of its own, with this suffix.
_OFF = " false"
# flags whose value is optional → their value if it is left out
_BARE = {"--os-updates": "security"}
# what may follow such a flag without being its value: nothing, another flag, or the argument VERSION
_NO_VALUE = re.compile(r"$|-|v?[0-9]|latest-patch$")


class Command(TyperCommand):
    """A command that also accepts `-f PLAN`, and explains what to use instead of a wrong flag."""

    def format_help_text(self, ctx: Any, formatter: Any) -> None:  # noqa: ARG002 - typer's signature
        write_text(self.help, formatter)

    def format_epilog(self, ctx: Any, formatter: Any) -> None:  # noqa: ARG002 - typer's signature
        write_text(self.epilog, formatter)

    def format_options(self, ctx: Any, formatter: Any) -> None:
        write_flags(self.get_params(ctx), ctx, formatter)

    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        shown = (parameter for parameter in self.params if not getattr(parameter, "hidden", False))
        return ["[OPTIONS]", *(piece for parameter in shown for piece in parameter.get_usage_pieces(ctx))]

    def make_parser(self, ctx: Any) -> Any:
        parser = super().make_parser(ctx)
        for flag in filter(_is_switch, self.params):
            parser.add_option(flag, [min(flag.opts) + _OFF], flag.name, action="store_const", const=False)  # type: ignore[arg-type]  # _is_switch accepts only options
        return parser

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        if any(parameter.metavar == "PLAN" for parameter in self.params):
            args = list(without_file_flag(args))
        args = list(as_pflag(args, self.params))
        check_flags(args, ctx)
        args = list(_with_switches_off(args, self.params))
        with translate_parser_errors(ctx):
            rest = super().parse_args(ctx, list(args))
        ctx.meta[TYPED_VALUES] = self.make_parser(ctx).parse_args(args)[0]
        return rest


def without_file_flag(words: Sequence[str]) -> Iterator[str]:
    """`-f p.yaml --yes` → `p.yaml --yes`."""
    for word in words:
        flag = _FILE_FLAG.fullmatch(word)
        if flag is None:
            yield word
        elif flag["file"]:
            yield flag["file"]


def as_pflag(words: Sequence[str], flags: Sequence[Any]) -> Iterator[str]:
    """Accept kubectl's spelling: `--watch=true` → `--watch`, `-w=0` → `--watch=false`, `-v=6` → `-v 6`. A flag with
    an optional value gets its default if none follows.
    """
    # each spelling of a switch → its long name, and the value that it sets
    switches = {
        name: (min(flag.opts), name in flag.opts)
        for flag in filter(_is_switch, flags)
        for name in (*flag.opts, *flag.secondary_opts)
    }
    short = {name for flag in flags for name in flag.opts if re.match("-[^-]", name)}
    wanted: list[str] = []
    for at, word in enumerate(words):
        if word == "--":
            wanted += words[at:]
            break
        name, sign, value = word.partition("=")
        if sign and name in switches and value in _BOOLEANS:
            switch, sets = switches[name]
            wanted.append(switch if _BOOLEANS[value] == sets else f"{switch}=false")
        elif sign and name in short:
            wanted += [name, value]
        elif word in _BARE and _NO_VALUE.match("".join(words[at + 1 : at + 2])):
            wanted.append(f"{word}={_BARE[word]}")
        else:
            wanted.append(word)
    return iter(wanted)


def _is_switch(flag: Any) -> bool:
    return bool(getattr(flag, "is_flag", False))


def _with_switches_off(words: Sequence[str], flags: Sequence[Any]) -> Iterator[str]:
    """Give each `--switch=false` the name under which the parser knows it."""
    off = {f"{min(flag.opts)}=false": min(flag.opts) + _OFF for flag in filter(_is_switch, flags)}
    end = words.index("--") if "--" in words else len(words)
    yield from (off.get(word, word) for word in words[:end])
    yield from words[end:]
