#!/usr/bin/env bash
# Installs the programs and the three clients of the last commit as the manual says, and records an event with each
# client. A local clone stands in for the public repository. Needs curl, npm, and Python with venv.
set -euo pipefail
cd "$(dirname "$0")/../.."
unset "${!EXONODE_@}"
module=github.com/exonode/exonode
commit=$(git rev-parse HEAD)
work=$(mktemp -d)
node=
trap '[ -z "$node" ] || kill "$node" || true; wait; rm -rf "$work"' EXIT

git clone --quiet --no-checkout . "$work/source"
cd "$work"
git -C source checkout --quiet -B release "$commit"
mkdir home app web
export GOPRIVATE=$module GOBIN=$work/bin
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=url.file://$work/source.insteadOf GIT_CONFIG_VALUE_0=https://$module

# alone goes before a command, and hides your own settings from it.
alone=(env "HOME=$work/home" "XDG_CONFIG_HOME=$work/home" "XDG_STATE_HOME=$work/home" "XDG_RUNTIME_DIR=$work/home")
recorded() { "${alone[@]}" "$GOBIN/exonode" list --subject "$1" | grep refund.issue; }

echo '--- the programs, from a git URL'
go install "$module/cmd/...@$commit"
version=$(bin/exonode version | awk 'NR == 1 {print $2}')
bin/exoguard version | grep -F "exoguard $version ("

port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
"${alone[@]}" bin/exonode dev --nodes 1 --port "$port" --data-dir data >node.log 2>&1 &
node=$!
export EXONODE_ADDR=127.0.0.1:$port
if ! curl -fs --retry 60 --retry-delay 1 --retry-all-errors -o /dev/null "http://$EXONODE_ADDR/readyz"; then
	cat node.log
	exit 1
fi

echo '--- the Go client, from a git URL, with the first program of docs/apps/CLIENT.md'
awk '/^```go/ {on = 1; next} on && /^```/ {exit} on' source/docs/apps/CLIENT.md | sed "s/127.0.0.1:7482/$EXONODE_ADDR/" >app/main.go
grep -qF "$EXONODE_ADDR" app/main.go
go -C app mod init app
go -C app get "$module@$commit"
go -C app mod tidy
go -C app build -o app .
mkdir cloned # as the page installs it
cp app/*.go cloned
go -C cloned mod init app
go -C cloned mod edit -require="$module@v0.0.0" -replace="$module=$work/source"
go -C cloned mod tidy
go -C cloned build -o app .
"${alone[@]}" app/app
recorded order-17

echo '--- the Python client, from a git URL'
python3 -m venv venv
venv/bin/pip install --quiet --disable-pip-version-check "git+file://$work/source@$commit#subdirectory=python"
venv/bin/pip show exonode | grep -Fx "Version: ${version/%-dev/.dev0}" # as PEP 440 spells it
"${alone[@]}" venv/bin/python -c 'import exonode; exonode.Client().submit("refund.issue", {"cents": 1}, subject="python")'
recorded python

echo '--- the JavaScript client, from a packed file'
cd web
echo '{}' >package.json
npm pack --silent ../source/js
npm install --offline --no-audit --no-fund "./exonode-$version.tgz"
"${alone[@]}" node --input-type=module -e 'import { Client } from "exonode";
	await new Client({ source: "web" }).submit("refund.issue", { cents: 1 }, { subject: "js" });'
recorded js

"${alone[@]}" "$GOBIN/exonode" verify
