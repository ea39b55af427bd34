#!/usr/bin/env bash
# Prints the packages that a target of the Makefile tests.
set -euo pipefail
cd "$(dirname "$0")/.."

# containing prints the packages in which git grep finds its arguments.
containing() { git grep -lE "$@" | xargs -n1 dirname | sort -u | sed 's|^|./|'; }

case ${1-} in
test)
	# The slowest packages start first. Those that are left out have targets of their own.
	printf '%s\n' ./cmd/exonode ./test/sim ./node
	"${GO:-go}" list ./... | grep -vE '/(test/(bridges|damage|e2e|gaps|web)|audit/source)$'
	;;
race)
	# Packages that start goroutines, except other modules, the commands, and tests of separate processes.
	# make race-long has audit/source.
	processes='bridges|console|crash|damage|e2e|gaps|integrations|interop|kills|netns|planted|python|sqlbox|web'
	containing 'go func|[.]Go\(|[.]Parallel\(|RunParallel|^[[:space:]]+go [a-z]' -- '*.go' ':!*/testdata/*' |
		grep -vE "^./(audit/source|bench/peers|cmd|internal/cli|scripts|examples|test/($processes))(/|\$)"
	;;
properties)
	containing 'property[.]Check\(' -- '*_test.go'
	;;
benchmarks)
	containing '^func Benchmark' -- ':!test/interop' ':!test/console'
	;;
*)
	echo 'usage: scripts/packages.sh test|race|properties|benchmarks' >&2
	exit 2
	;;
esac
