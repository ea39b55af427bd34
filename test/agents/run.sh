#!/usr/bin/env bash
# Installs the agent programs of both package.json in bin/agents, and runs them with bin/exoguard against a scripted
# model, in a network namespace that has only loopback. The tests are in test/console, since they approve in
# Chromium. Needs root, Node.js (20 for Gemini CLI), npm and iproute2. Arguments go to the tests.
set -euo pipefail
cd "$(dirname "$0")/../.."
dir=$PWD/bin/agents
for set in . old; do
	mkdir -p "$dir/$set"
	if ! cmp -s "test/agents/$set/package.json" "$dir/$set/installed.json"; then
		cp "test/agents/$set/package.json" "$dir/$set"
		npm install --prefix "$dir/$set" --no-audit --no-fund --no-package-lock
		cp "test/agents/$set/package.json" "$dir/$set/installed.json"
	fi
done
"${GO:-go}" test -C test/console -vet=off -ldflags='-s -w' -c -o "$dir/tests" .
cd test/console
# shellcheck disable=SC2016 # the namespace's shell expands it
unshare --net sh -c 'ip link set lo up && exec "$@"' - \
	"$dir/tests" -test.v -test.timeout 30m -test.run '^TestGuard' -agents "$dir/node_modules/.bin" "$@"
