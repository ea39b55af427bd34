#!/usr/bin/env bash
# Runs every property test with random inputs: properties.sh CHECKS SEED. A seed of 0 picks one.
set -euo pipefail
cd "$(dirname "$0")/.."
checks=$1 seed=$2

[ "$seed" != 0 ] || seed=$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')
echo "SEED=$seed"
tests=$(git grep -hp 'property[.]Check(' -- '*_test.go' | sed -nE 's/^func (Test\w+)\(.*/\1/p' | sort -u | paste -sd '|')
export RAPID_SEED=$seed RAPID_CHECKS=$checks
scripts/packages.sh properties | xargs "${GO:-go}" test -vet=off -ldflags='-s -w' -count=1 -timeout 60m -run "^($tests)\$"
