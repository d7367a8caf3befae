"""Check the interfaces between the shell scripts for nodes.

Run it as `python -m tools.shell_interfaces`.

- A function that a file calls, and a variable that a library sets when it is loaded, must come from a library that the
  file itself includes. Code that only actions run also has what action.sh loads. If a function chooses a library at
  run time, including that function's file is enough.
- Files that are loaded together define a function only once, even if its name starts with `_`.
- The comment of a function names each variable that it sets for another file, in backticks. This also applies to a
  `local` that a called function reads. A variable that an includer sets is named in the library's opening comment.
  Environment variables, in upper case, are not checked.
- A library lists its callbacks in its opening comment, indented by three spaces, after a line that contains "defines"
  and ends with a colon, as packages.sh does. Every script that can reach a callback must load a definition.
- A function that runs its argument starts its comment with its usage, and calls that parameter COMMAND or FUNCTION, as
  in `# retry_for SECONDS PAUSE COMMAND…`. The argument then counts as a call.
"""

import re
import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from tools.shell_files import NODE, scripts_in, with_source_paths
from tools.shell_syntax import TOP_LEVEL, Scope, ShellSyntaxError, scopes_of

ACTION_LIBRARY = "lib/action.sh"
_CALLBACKS = re.compile(r"\bdefines?\b.*:\n((?:#   .*\n?)+)")
_SOURCED = re.compile(r"(?:lib/)?[a-z0-9-]+\.sh")


def closure[T](start: Iterable[T], following: Callable[[T], Iterable[T]]) -> set[T]:
    """Everything that can be reached from the start."""
    found: set[T] = set()
    pending = list(start)
    while pending:
        if (item := pending.pop()) not in found:
            found.add(item)
            pending += following(item)
    return found


@dataclass(frozen=True, order=True)
class Place:
    """A function of a file, or its top level."""

    path: str
    function: str


@dataclass
class Script:
    """A parsed file."""

    scopes: dict[str, Scope]

    @cached_property
    def includes(self) -> set[str]:
        """The paths of the files that it includes or sources, also in a function or a branch."""
        return {path for scope in self.scopes.values() for path in included_in(scope)}

    @cached_property
    def chosen_includes(self) -> set[str]:
        """Those that a function chooses at run time, such as the library of the node's package manager."""
        return {path for name, scope in self.scopes.items() if name != TOP_LEVEL for path in included_in(scope)}

    @cached_property
    def callbacks(self) -> dict[str, str]:
        """The functions that another file must define, each with its line of the opening comment."""
        lines = "".join(_CALLBACKS.findall(self.scopes[TOP_LEVEL].comment)).splitlines()
        return {line.split()[1]: line for line in lines}

    @cached_property
    def variables(self) -> set[str]:
        """Every variable that it assigns."""
        return {name for scope in self.scopes.values() for name in scope.sets}


def included_in(scope: Scope) -> list[str]:
    """The paths of the files that a scope loads."""
    libraries = [f"lib/{name}.sh" for call in scope.calls if call.words[0] == "include" for name in call.words[1:]]
    return libraries + _SOURCED.findall(" ".join(scope.sourced))


def names(comment: str, variable: str) -> bool:
    """Whether a comment has `variable` or $variable, or lists it. As a plain word, it could be there by chance."""
    return re.search(rf"`{variable}`|\${variable}\b|^#   {variable}  ", comment, re.MULTILINE) is not None


class Interfaces:
    """All scripts. A program is a script outside lib/ together with everything that it loads."""

    def __init__(self, scripts: dict[str, Script]) -> None:
        self.scripts = scripts
        self.definitions: dict[str, list[str]] = {}
        for path, script in scripts.items():
            for function in filter(None, script.scopes):
                self.definitions.setdefault(function, []).append(path)
        self.places = {Place(path, name): scope for path in scripts for name, scope in scripts[path].scopes.items()}
        self.calls = {place: dict(self.called(scope)) for place, scope in self.places.items()}
        self.programs = [_Program(self, path) for path in scripts if not path.startswith("lib/")]
        self.loaded_for_actions = self.loaded_by(ACTION_LIBRARY) if ACTION_LIBRARY in scripts else set()
        self.outside_actions = {
            place for program in self.programs if ACTION_LIBRARY not in program.files for place in program.reachable
        }

    def loaded_by(self, path: str) -> set[str]:
        return closure([path], lambda other: self.scripts[other].includes & self.scripts.keys())

    def visible_from(self, place: Place) -> set[str]:
        """Its file, those that the file includes, and what their functions load. If only actions get there, also what
        action.sh has loaded.
        """
        visible = {place.path, *(self.scripts[place.path].includes & self.scripts.keys())}
        for chosen in {path for file in visible for path in self.scripts[file].chosen_includes} & self.scripts.keys():
            visible |= self.loaded_by(chosen)
        return visible if place in self.outside_actions else visible | self.loaded_for_actions

    def command_position(self, function: str) -> int | None:
        """Which argument a function runs, according to the usage at the start of its comment."""
        for path in self.definitions.get(function, []):
            usage = re.match(rf"# {function} ([^:\n]*)", self.scripts[path].scopes[function].comment)
            for position, parameter in enumerate(usage[1].split() if usage else [], start=1):
                if parameter.strip("[]…") in {"COMMAND", "FUNCTION"}:
                    return position
        return None

    def commands(self, words: list[str]) -> Iterator[list[str]]:
        """A command, and those that it runs, as in `retry_for 10 1 cached key is_ready`."""
        while words:
            yield words
            position = self.command_position(words[0])
            words = words[position:] if position else []

    def called(self, scope: Scope) -> Iterator[tuple[str, int]]:
        """The functions that a scope calls, with their lines. `include` is part of the language."""
        for call in (call for call in reversed(scope.calls) if call.words[0] != "include"):
            yield from ((words[0], call.line) for words in self.commands(call.words) if words[0] in self.definitions)

    def problems(self) -> list[str]:
        found = {*self.missing_includes(), *self.undeclared_commands()}
        for program in self.programs:
            found.update(program.problems())
        return sorted(found)

    def missing_includes(self) -> Iterator[str]:
        for place, calls in self.calls.items():
            visible = self.visible_from(place)
            for function, line in calls.items():
                sources = self.definitions[function]
                if visible.intersection(sources) or any(function in self.scripts[path].callbacks for path in visible):
                    continue
                declared = [path for path, script in self.scripts.items() if function in script.callbacks]
                if libraries := declared or [path for path in sources if path.startswith("lib/")]:
                    fix = "include " + " or ".join(Path(path).stem for path in libraries)
                elif any(place.path in self.loaded_by(path) for path in sources):
                    fix = "list it as a callback in the opening comment"
                else:
                    continue  # a program with the same name as a function of an unrelated script
                yield f"{place.path}:{line}: calls {function}, which is not from a file that it includes: {fix}"

    def undeclared_commands(self) -> Iterator[str]:
        """Functions that are passed by name where no usage says that they are run. A single word could be data."""
        for place, scope in self.places.items():
            for call in scope.calls:
                *_, (function, *arguments) = self.commands(call.words)
                passed = [word for word in arguments if "_" in word and word in self.definitions]
                if passed and function in self.definitions and function != "on_exit":
                    yield (
                        f"{place.path}:{call.line}: passes {passed[0]} to {function}: "
                        f"start the comment of {function} with its usage, and name that parameter COMMAND"
                    )


class _Program:
    """The rules that depend on which files are loaded together."""

    def __init__(self, interfaces: Interfaces, path: str) -> None:
        self.all, self.path, self.files = interfaces, path, interfaces.loaded_by(path)
        self.reachable = closure((Place(file, TOP_LEVEL) for file in self.files), self.callees)
        self.setters: dict[str, list[Place]] = {}
        for place in self.reachable:
            for variable in interfaces.places[place].sets:
                self.setters.setdefault(variable, []).append(place)

    def callees(self, place: Place) -> list[Place]:
        definitions = self.all.definitions
        return [Place(path, name) for name in self.all.calls[place] for path in definitions[name] if path in self.files]

    def problems(self) -> Iterator[str]:
        yield from self.redefined_functions()
        for place in self.reachable:
            yield from self.missing_callbacks(place)
            scope = self.all.places[place]
            for variable in scope.reads.keys() & self.setters.keys():
                if not variable.isupper():  # the environment
                    yield from self.undocumented(place, variable)

    def redefined_functions(self) -> Iterator[str]:
        """All files share one namespace, so the later definition silently replaces the other, even of a private name.

        The libraries that a function chooses between are never loaded together.
        """
        scripts = self.all.scripts

        def always_loaded(paths: Iterable[str]) -> set[str]:
            return closure(paths, lambda path: set(included_in(scripts[path].scopes[TOP_LEVEL])) & scripts.keys())

        chosen = {path for file in self.files for path in scripts[file].chosen_includes} & scripts.keys()
        for together in (always_loaded([self.path, path]) for path in [self.path, *chosen]):
            for function, paths in self.all.definitions.items():
                first, *others = [path for path in paths if path in together] or [""]
                for path in others:
                    line = scripts[path].scopes[function].line
                    yield f"{path}:{line}: {function} is also defined in {first}, which is loaded with it: rename one"

    def missing_callbacks(self, place: Place) -> Iterator[str]:
        for function in self.all.calls[place]:
            if self.files.isdisjoint(self.all.definitions[function]):
                for path in self.files:
                    if function in self.all.scripts[path].callbacks:
                        yield f"{self.path}:1: nothing that it loads defines {function}, a callback of {path}"

    def undocumented(self, reader: Place, variable: str) -> Iterator[str]:
        foreign = [setter for setter in self.setters[variable] if setter.path != reader.path]
        possible = {setter for setter in foreign if self.can_supply(setter, reader, variable)}
        for setter in self.most_likely(possible, reader):
            if setter.function != TOP_LEVEL:
                if not names(self.comment(setter), variable):
                    line = self.all.places[setter].line
                    yield (
                        f"{setter.path}:{line}: {setter.function} sets `{variable}`, which {reader.path} reads: "
                        "say in its comment what the variable holds"
                    )
            elif not self.knows_global(reader, variable):
                fix = f"include {Path(setter.path).stem}, or " if setter.path.startswith("lib/") else ""
                line = self.all.places[reader].reads[variable]
                yield (
                    f"{reader.path}:{line}: reads `{variable}`, which {setter.path} sets: "
                    f"{fix}name it in the comment of the function or the file"
                )

    def most_likely(self, setters: set[Place], reader: Place) -> set[Place]:
        """Unrelated variables can share a name. Unless it is a library's global, prefer the setters that the reader
        calls, and then those that the other functions of its file call.
        """
        if not setters or any(place.function == TOP_LEVEL and place.path != self.path for place in setters):
            return setters
        same_file = (place for place in self.reachable if place.path == reader.path)
        return setters & closure([reader], self.callees) or setters & closure(same_file, self.callees) or setters

    def can_supply(self, setter: Place, reader: Place, variable: str) -> bool:
        """Whether the reader can see the value. A file that sets a variable itself gets it only from its own calls."""
        scope = self.all.places[setter]
        is_own = variable in self.all.scripts[reader.path].variables or variable in self.all.places[reader].local
        if variable in scope.local or scope.in_subshell:
            return not is_own and reader in closure([setter], self.callees)
        return not is_own or (variable not in self.all.places[reader].sets and setter in self.callees(reader))

    def comment(self, place: Place) -> str:
        """The comment of a function, and its description where it is declared as a callback."""
        declared = (self.all.scripts[path].callbacks.get(place.function, "") for path in self.files)
        return "\n".join([self.all.places[place].comment, *declared])

    def knows_global(self, reader: Place, variable: str) -> bool:
        """Whether a file that the reader includes sets the variable when it is loaded, or declares it as an input."""
        tops = [self.all.scripts[path].scopes[TOP_LEVEL] for path in self.all.visible_from(reader)]
        return names(self.comment(reader), variable) or any(
            variable in top.sets or names(top.comment, variable) for top in tops
        )


def problems(node: Path = NODE) -> list[str]:
    """Every violation of the rules, as `PATH:LINE: message`."""
    scripts = {}
    for path, file in scripts_in(node).items():
        try:
            scripts[path] = Script(scopes_of(file.read_text()))
        except ShellSyntaxError as error:
            return [f"{file.relative_to(node)}:{error}"]
    return with_source_paths(Interfaces(scripts).problems(), node)


if __name__ == "__main__":
    found = problems()
    sys.stdout.writelines(f"{line}\n" for line in found)
    sys.exit(1 if found else 0)
