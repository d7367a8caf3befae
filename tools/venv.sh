#!/bin/sh
# Create or update .venv with the product and its dependencies. $1 adds a dependency group of pyproject.toml.
set -eu
cd "$(dirname "$0")/.."
group=${1:-}
made=.venv/made-${group:-product}

version_of() {
	"$1" -c 'import sys; print("%d.%d" % sys.version_info[:2])' 2>/dev/null
}

# A .venv is kept if its Python is new enough, unless $PYTHON names another version.
is_usable() {
	PYTHON=$PWD/.venv/bin/python tools/find-python.sh >/dev/null 2>&1 &&
		[ "$(version_of .venv/bin/python)" = "$(version_of "${python:-.venv/bin/python}")" ]
}

pip() {
	.venv/bin/python -m pip --disable-pip-version-check --quiet "$@"
}

install_pip() {
	pip --version >/dev/null 2>&1 || .venv/bin/python -m ensurepip >/dev/null 2>&1 || {
		echo "error: this Python comes without pip" >&2
		echo "   -> on Debian and Ubuntu: sudo apt install python3-venv; or put uv on the PATH" >&2
		exit 1
	}
}

# uv takes a tenth of pip's time. It is not installed if pip has its own package index, as uv would not use that.
install_with_uv() {
	if ! command -v uv >/dev/null; then
		install_pip
		! .venv/bin/python -m pip config list | grep -q index-url || return 1
		pip install --only-binary :all: uv || return 1
		PATH=$PWD/.venv/bin:$PATH
	fi
	# Trust the system's certificates, as a company's proxy may have its own CA.
	UV_SYSTEM_CERTS=true uv pip install --quiet --python .venv/bin/python --editable . "$@"
}

install_with_pip() {
	echo "installing with pip, which takes a minute or two ..." >&2
	install_pip
	pip install --editable . "$@"
}

python=
[ -z "${PYTHON-}" ] || python=$(tools/find-python.sh)
if ! is_usable; then
	python=$(tools/find-python.sh)
	echo "creating .venv with $("$python" --version) ..." >&2
	"$python" -m venv --clear --without-pip .venv
fi
if [ "$group" = fuzz ] && [ "$(version_of .venv/bin/python)" != "$(cat .python-version)" ]; then
	echo "error: atheris cannot be installed for Python $(version_of .venv/bin/python)" >&2
	echo "   -> make fuzz PYTHON=python$(cat .python-version)" >&2
	exit 1
fi
# find prints something if pyproject.toml is newer than $made, or if $made does not exist yet.
if [ -n "$(find pyproject.toml -newer "$made" 2>&1)" ]; then
	echo "installing the ${group:+"$group" }dependencies ..." >&2
	[ -z "$group" ] || set -- --group "$group"
	install_with_uv "$@" || install_with_pip "$@"
	touch "$made"
fi
