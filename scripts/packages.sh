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
	skip='cmd/exonode/internal/(cli|cli/(audit|cluster|events|nodes|submit)|credential|founders|livechain|period|preflight)|audit/evidence|server/describe'
	skip+='|client/(anchor|clienttest|monitor|tiledir)|gates/(explain|facts|policyfile|rules)'
	skip+='|internal/(intake|intake/logtime|plaintext|proofs/verifier)|node/(clocks|raftstore|rotation|signing|single|tokenuse|webhook)'
	skip+='|internal/(cluster/(copies|handover|members|rafthost|rejoin|runs)|records/(about|calls|erasurereport|forecast)|search/(index|spelling))'
	skip+='|internal/storage/(erasuretracker|lastcopy|losses)|node/internal/(access|backedup|journal|purge|reads)'
	# Helpers without a feature of their own run in the tests of their callers.
	skip+='|internal/([a-z]+/)?(backoff|codec|conns|durable|eddsa|framed|lanes|latency|logtail|outfile|pagecache|plural|raftlog)'
	skip+='|internal/([a-z]+/)?(reread|smallfile|wait|wording|yamldoc)|chaos/(history|lab)|gates/fields|ledger/segments|node/shared'
	skip+='|internal/([a-z]+/)?(certfile|diskspace|hostinfo|httpanswer|ordered|outbound|provenance|seqlist)'
	# These are our own tools, need other programs, or tell rare stories.
	skip+='|scripts/.*|bench/limits|catalog/internal/gen|internal/testkit/(corrupt|property)|ledger/ledgertest|transport/transporttest'
	skip+='|test/(crash|manual|mcp|nightly|planted|python|replay|s3|stories)'
	scripts/packages.sh test-full | grep -vE "^./($skip)\$"
	;;
test-full)
	# The slowest packages start first. Those that are left out have targets of their own.
	{
		printf '%s\n' ./cmd/exonode ./node ./ledger ./test/sim ./server ./fsm ./node/checkpoints ./test/arch
		"${GO:-go}" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | sed 's|^github.com/exonode/exonode|.|'
	} | awk '!seen[$0]++' | grep -vE '^./(test/(bridges|damage|e2e|gaps|web)|audit/source|cmd/exonode/internal/years)$'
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
		grep -vE '^./(bench|catalog|chain|chaos|client/(clienttest|monitor|tiledir)|cmd/exonode/internal/preflight|internal/plaintext|node/single|test)(/|$)'
	echo ./test/client
	;;
race-long)
	# Packages that start goroutines, except the commands, and tests of separate processes.
	# The Makefile adds audit/source.
	processes='bridges|crash|damage|e2e|gaps|kills|netns|nightly|planted|python|takeover|web'
	containing 'go func|[.]Go\(|wait[.]Spawn\(|[.]Parallel\(|RunParallel|^[[:space:]]+go [a-z]' -- '*.go' ':!*/testdata/*' |
		grep -vE "^./(audit/source|cmd/exonode\$|cmd/exonode/internal/(cli|years)|cmd/exoguard\$|scripts|examples|test/($processes))(/|\$)"
	printf '%s\n' ./node/internal/access ./node/internal/reads # their callers start the goroutines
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
