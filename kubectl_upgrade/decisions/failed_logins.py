"""Groups the nodes on which the client could not get a root shell by the cause, and builds the errors for them."""

from collections.abc import Mapping
from dataclasses import dataclass

from kubectl_upgrade.model.errors import AccessError, LoginError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import some_of

_MOST_COMMANDS = 5


@dataclass(frozen=True, slots=True, kw_only=True)
class FailedLogin(Unknown):
    """Takes the place of a node's facts."""

    error: LoginError


@dataclass(frozen=True, slots=True)
class LoginProblem:
    """One cause, and all nodes that share it."""

    nodes: tuple[str, ...]
    message: str
    fix: str


def login_problems(hosts: Mapping[str, object]) -> list[LoginProblem]:
    """The failed logins among these nodes' facts."""
    by_cause: dict[str, dict[str, LoginError]] = {}
    for name, host in hosts.items():
        if isinstance(host, FailedLogin):
            by_cause.setdefault(host.error.cause, {})[name] = host.error
    return [_problem(errors) for errors in by_cause.values()]


def _problem(errors: Mapping[str, LoginError]) -> LoginProblem:
    name, first = next(iter(errors.items()))
    example = f"for example on {name}, " if len(errors) > 1 else ""
    commands = [error.command for error in errors.values() if error.command]
    fix = f"{first.advice}: {'; '.join(commands[:_MOST_COMMANDS])}" if commands else first.advice
    if len(commands) > _MOST_COMMANDS:
        fix += f"; and the same for {len(commands) - _MOST_COMMANDS} more"
    return LoginProblem(tuple(errors), first.cause + (f"; {example}{first.output}" if first.output else ""), fix)


def control_plane_login_error(facts: Facts) -> AccessError | None:
    """One error for all failed logins, if a control plane node is among them."""
    failed = any(isinstance(facts.hosts.get(node.name), FailedLogin) for node in facts.control_planes)
    return login_error(facts.hosts) if failed else None


def login_error(hosts: Mapping[str, object]) -> AccessError | None:
    """One error for all failed logins, if there are any."""
    problems = login_problems(hosts)
    if not problems:
        return None
    messages = (f"could not log in to {some_of(problem.nodes)}: {problem.message}" for problem in problems)
    fixes = (f"{some_of(problem.nodes)}: {problem.fix}" if len(problems) > 1 else problem.fix for problem in problems)
    return AccessError("\n       ".join(messages), "\n   -> ".join(fixes))
