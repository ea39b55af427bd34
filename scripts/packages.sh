#!/usr/bin/env bash
# Prints the packages that a target of the Makefile tests.
set -euo pipefail
cd "$(dirname "$0")/.."

# containing prints the packages of this module in which git grep finds a pattern: containing PATTERN -- PATH...
containing() {
	local others
	others=$(git ls-files '*/go.mod' | sed 's|^|:!|; s|go[.]mod$||')
	xargs git grep -lE "$@" <<<"$others" | xargs -n1 dirname | sort -u | sed 's|^|./|'
}

case ${1-} in
test)
	# Compiling and linking a package's tests takes up to five seconds, far longer than most take to run. So this
	# leaves out three sorts of package. A new package is included until someone adds it here.
	#
	# The scripts of cmd/exonode, and the tests of node, cover the features of these.
	skip='cmd/exonode/internal/(cli|cli/(audit|cluster|events|nodes|submit)|onboarding/.*|livechain|preflight)|cmd/exonode/audit/(auditreport|period)'
	skip+='|client/(anchor|clienttest|monitor|tiledir)|gates/(about|celexpr|explain|facts|policyfile)|api/(health/lastcopy|intake|logtime)|fsm/verifier'
	skip+='|node/(access|access/tokenuse|calls|checkpoints/signing|cluster/.*|embedded|forward/webhook|journal|raftstore|reads|server/describe)'
	skip+='|node/erasure/(erasurereport|forecast|purge|spelling)|node/ledger/(erasuretracker|index|losses)'
	# Helpers without a feature of their own run in the tests of their callers.
	skip+='|internal/((crypto|host)/.*|files/(atomicfile|outfile|reread|smallfile)|logging|network/(certfile|conns|outbound)|ordered|statecodec)'
	skip+='|internal/(text/(plural|textfile|wording|yamldoc)|timing/(backoff|latency|wait))'
	skip+='|api/framed|chain/seqlist|chaos/(history|lab)|cmd/internal/provenance|gates/fields|node/ledger/segments|node/sharedfile'
	# These are our own tools, need other programs, or tell rare stories.
	skip+='|scripts/.*|chaos/(bench/limits|corrupt)|catalog/internal/gen|node/ledger/ledgertest|transport/transporttest'
	skip+='|test/(crash|kit/(property|replay)|manual|mcp|nightly|planted|python|s3|stories)'
	scripts/packages.sh test-full | grep -vE "^./($skip)\$"
	;;
test-full)
	# The slowest packages start first. Those that are left out have targets of their own.
	{
		printf '%s\n' ./cmd/exonode ./node ./node/ledger ./test/sim ./node/server ./fsm ./node/checkpoints ./test/arch
		"${GO:-go}" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | sed 's|^github.com/exonode/exonode|.|'
	} | awk '!seen[$0]++' | grep -vE '^./(test/(bridges|damage|e2e|gaps|web)|cmd/exonode/audit/gocode|cmd/exonode/internal/years)$'
	;;
test-rest)
	# A package has a short form if its code or its scripts ask for that, or if it imports a helper that does.
	helpers=$(containing 'testing[.]Short\(' -- '*.go' ':!*_test.go' | cut -c2- | paste -sd '|' -)
	shortened=$(containing "testing[.]Short[(]|(/testscript|$helpers)\"" -- '*.go')
	complete=$(scripts/packages.sh test | grep -vxF "$shortened")
	scripts/packages.sh test-full | grep -vxF "$complete"
	;;
race)
	# The race detector makes tests six times slower. So this leaves out the tools, the simulator, and packages
	# that mainly compute.
	scripts/packages.sh race-long |
		grep -vE '^./(catalog|chain|chaos|client/(clienttest|monitor|tiledir)|cmd/exonode/internal/preflight|internal/text/textfile|node/embedded|test)(/|$)'
	echo ./test/client
	;;
race-long)
	# Packages that start goroutines, except the commands, and tests of separate processes.
	# The Makefile adds cmd/exonode/audit/gocode.
	processes='bridges|crash|damage|e2e|gaps|kills|netns|nightly|planted|python|takeover|web'
	containing 'go func|[.]Go\(|wait[.]Spawn\(|[.]Parallel\(|RunParallel|^[[:space:]]+go [a-z]' -- '*.go' ':!*/testdata/*' |
		grep -vE "^./(cmd/exonode/audit/gocode|cmd/exonode\$|cmd/exonode/internal/(cli|years)|cmd/exoguard\$|scripts|examples|test/(kit/)?($processes))(/|\$)"
	printf '%s\n' ./node/access ./node/reads # their callers start the goroutines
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
