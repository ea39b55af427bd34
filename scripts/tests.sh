#!/usr/bin/env bash
# Runs the tests that state a level, in all modules: tests.sh LEVEL [FLAG...]
#
# LEVEL is smoke, or a part of .ci/nightly. Package test/kit/level says how a test states it. The flags go to go test.
set -euo pipefail
cd "$(dirname "$0")/.."
level=$1
shift

call="level.Nightly(t, \"$level\")"
[ "$level" != smoke ] || call='level.Smoke(t)'
statement=$'^\t'$call'$'

if ! files=$(git grep --untracked -lG "$statement" -- '*_test.go'); then
	echo "no test calls $call" >&2
	exit 2
fi
status=0
for package in $(xargs -n1 dirname <<<"$files" | sort -u); do
	names=$(git grep --untracked -hpG "$statement" -- ":(glob)$package/*_test.go" | sed -nE 's/^func (Test[[:alnum:]_]+)\(.*/\1/p' | paste -sd '|' -)
	"${GO:-go}" test -C "$package" . -vet=off -ldflags='-s -w' -tags deploy,netns,proxy -count=1 -timeout 60m -run "^($names)\$" "$@" || status=1
done
exit $status
