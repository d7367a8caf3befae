#!/bin/sh
# Print the path of an interpreter for this project: $PYTHON if it is set, else the version in .python-version or a newer one.
set -eu
oldest=$(cat "$(dirname "$0")/../.python-version")

# print_path COMMAND: print the interpreter that it starts, if that is new enough.
print_path() {
	"$1" -c "import sys; assert sys.version_info >= (${oldest%.*}, ${oldest#*.}); print(sys.executable)" 2>/dev/null
}

if [ -n "${PYTHON-}" ]; then
	set -- "$PYTHON"
	problem="PYTHON=$PYTHON is older or cannot be started"
else
	set -- "python$oldest" python3 python3.15 "$(uv python find --system ">=$oldest" 2>/dev/null || true)"
	problem="none was found on the PATH"
fi
for candidate; do
	# In this directory, pyenv's shims start only the version in .python-version, which may not be installed.
	if print_path "$candidate" || (cd / && print_path "$candidate"); then
		exit 0
	fi
done
echo "error: this needs Python $oldest or later, but $problem" >&2
echo "   -> install uv (https://docs.astral.sh/uv/), and run: uv python install $oldest" >&2
echo "      or name an interpreter: make ... PYTHON=/path/to/python3" >&2
exit 1
