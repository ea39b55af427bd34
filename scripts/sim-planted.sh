#!/usr/bin/env bash
# Checks that the simulation finds each of the planted bugs: sim-planted.sh BUG...
# It needs the overlay that make overlay writes.
set -euo pipefail
cd "$(dirname "$0")/.."
overlay=$PWD/bin/planted/overlay.json
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

cd test/sim
"${GO:-go}" test -vet=off -ldflags='-s -w' -c -overlay "$overlay" -o "$dir/sim.test" .
for bug in "$@"; do
	EXONODE_PLANTED=$bug "$dir/sim.test" -test.run 'TestPlanted$' -test.v | grep 'is found by' || {
		echo "the simulation did not find the bug $bug" >&2
		exit 1
	}
done
