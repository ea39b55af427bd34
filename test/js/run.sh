#!/usr/bin/env bash
# Installs the packed JavaScript package outside the checkout, and tests it there: run.sh EXONODE PART...
# A part is lab, guide, or NAME for NAME.test.js. Needs Node.js 20, npm, openssl, PostgreSQL and Chromium.
set -euo pipefail
unset "${!EXONODE_@}"
EXONODE_BINARY=$(realpath "$1")
export EXONODE_BINARY npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=test/js/postgres.sh
. "$here/postgres.sh"

work=$(mktemp -d)
trap 'stop_postgres; rm -rf "$work"' EXIT
[[ ! ${*:2} =~ outbox|database|resend|customers|lab|guide ]] || start_postgres
cd "$work"
cp "$here"/*.js "$here"/package*.json .
npm install --omit=dev "./$(npm pack --silent "$here/../../js")"

for part in "${@:2}"; do
	echo "--- $part"
	case $part in
	lab) "$EXONODE_BINARY" chaos test --seed 1 --unique --tls --principals -- node lab.js ;;
	guide) node guide.js "$here/../.." ;;
	*) timeout --foreground 300 node --test-reporter=spec "$part.test.js" ;;
	esac
done
