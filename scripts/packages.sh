#!/usr/bin/env bash
# Prints the packages that a kind of run tests. Each package states its own level; test/kit/level says how.
set -euo pipefail
cd "$(dirname "$0")/.."

# containing prints the packages of this module in which git grep finds a pattern: containing PATTERN -- PATH...
containing() {
	local others
	others=$(git ls-files '*/go.mod' | sed 's|^|:!|; s|go[.]mod$||')
	xargs git grep --untracked -lE "$@" <<<"$others" | xargs -n1 dirname | sort -u | sed 's|^|./|'
}

# stating prints the packages that have a line such as //level:full in a test file.
stating() { containing "^//$1( |\$)" -- '*_test.go'; }

case ${1-} in
test)
	scripts/packages.sh test-full | grep -vxF "$(stating level:full)"
	;;
test-full)
	# The slowest packages start first.
	{
		printf '%s\n' ./cmd/exonode ./node ./node/ledger ./test/sim ./node/server ./fsm ./node/checkpoints ./test/arch
		"${GO:-go}" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | sed 's|^github.com/exonode/exonode|.|'
	} | awk '!seen[$0]++' | grep -vxF "$(stating level:nightly)"
	;;
test-rest)
	# A package has a short form if its code or its scripts ask for that, or if it imports a helper that does.
	helpers=$(containing 'testing[.]Short\(' -- '*.go' ':!*_test.go' ':!test/kit/level' | cut -c2- | paste -sd '|' -)
	shortened=$(containing "testing[.]Short[(]|(/testscript|$helpers)\"" -- '*.go')
	complete=$(scripts/packages.sh test | grep -vxF "$shortened")
	scripts/packages.sh test-full | grep -vxF "$complete"
	;;
race)
	scripts/packages.sh race-long | grep -vxF "$(stating race:nightly)"
	;;
race-long)
	concurrent=$(containing 'go func|[.]Go\(|wait[.]Spawn\(|[.]Parallel\(|RunParallel|^[[:space:]]+go [a-z]|^//race:gate' -- '*.go' ':!*/testdata/*')
	scripts/packages.sh test-full | grep -xF "$concurrent" | grep -vxF "$(stating race:never)"
	;;
properties)
	containing 'property[.]Check\(' -- '*_test.go'
	;;
benchmarks)
	containing '^func Benchmark' -- '*_test.go'
	;;
*)
	echo 'usage: scripts/packages.sh test|test-full|test-rest|race|race-long|properties|benchmarks' >&2
	exit 2
	;;
esac
