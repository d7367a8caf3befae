#!/bin/sh
# krew-install.sh MANIFEST ARCHIVE: install the plugin with the user's krew, replacing any earlier installation.
set -eu
root=${KREW_ROOT:-$HOME/.krew}
set -- install --manifest="$1" --archive="$2"

# krew skips a plugin that is already installed, and upgrades only plugins from an index.
if [ -e "$root/receipts/upgrade-cp.yaml" ]; then
	scratch=$(mktemp -d)
	trap 'rm -rf "$scratch"' EXIT
	if ! output=$(KREW_ROOT=$scratch PATH=$PATH:$scratch/bin kubectl krew "$@" 2>&1); then
		printf '%s\n' "$output" "error: krew rejects the new build, so the installed plugin was kept" >&2
		exit 1
	fi
	kubectl krew uninstall upgrade-cp
fi
kubectl krew "$@"

if found=$(command -v kubectl-upgrade_cp) && ! cmp -s "$found" "$root/bin/kubectl-upgrade_cp"; then
	echo "warning: kubectl still runs $found, which comes first on your PATH" >&2
	echo "   -> remove it; if pipx installed it: pipx uninstall kubectl-upgrade-cp" >&2
fi
