#!/usr/bin/env bash
# Installs the Python client outside the checkout, and tests its outbox there: outbox.sh EXONODE PART...
# A part is trials, or NAME for python/tests/test_NAME.py. Needs PostgreSQL. The part javascript also needs npm.
set -euo pipefail
unset "${!EXONODE_@}" PYTHONPATH
EXONODE_BINARY=$(realpath "$1")
CHECKOUT=$(cd "$(dirname "$0")/../.." && pwd)
export EXONODE_BINARY CHECKOUT PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_QUIET=1
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false
# shellcheck source=test/js/postgres.sh
. "$CHECKOUT/test/js/postgres.sh"

work=$(mktemp -d)
trap 'stop_postgres; rm -rf "$work"' EXIT
start_postgres
cd "$work"
cp "$CHECKOUT"/python/tests/*.py .
python3 -m venv venv
venv/bin/pip install --requirement "$CHECKOUT/test/python/outbox-requirements.txt" "$CHECKOUT/python"

for part in "${@:2}"; do
	echo "--- $part"
	case $part in
	trials)
		"$CHECKOUT/scripts/tests.sh" python-outbox -v -binary="$EXONODE_BINARY" -client="$work/venv/bin/python" -trials="${TRIALS:-10}"
		;;
	javascript)
		cp "$CHECKOUT"/test/js/package*.json .
		npm install --omit=dev "./$(npm pack --silent "$CHECKOUT/js")"
		venv/bin/python -m unittest --verbose test_javascript
		;;
	*) venv/bin/python -m unittest --verbose "test_$part" ;;
	esac
done
