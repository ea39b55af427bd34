#!/usr/bin/env bash
# Starts Keycloak on loopback, and tests exonode login with it. Needs Maven, Node.js, Python and Java 17 or newer.
# Maven keeps the download in its local repository. The arguments go to the test, such as -binary=PATH.
set -euo pipefail
cd "$(dirname "$0")"

VERSION=26.7.3
SHA256=77657f30b7e90d70f727712ce1c967f430fd6a5e9f458d32d8c6df0635345f47

work=$(mktemp -d)
keycloak=
trap '[ -z "$keycloak" ] || kill "$keycloak" || true; wait; rm -rf "$work"' EXIT

mvn --quiet --batch-mode dependency:copy "-Dartifact=org.keycloak:keycloak-quarkus-dist:$VERSION:tar.gz" "-DoutputDirectory=$work"
archive=$work/keycloak-quarkus-dist-$VERSION.tar.gz
sha256sum --check --quiet <<<"$SHA256  $archive"
tar -xzf "$archive" -C "$work"

port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
echo "starting Keycloak $VERSION on port $port"
KC_BOOTSTRAP_ADMIN_USERNAME=admin KC_BOOTSTRAP_ADMIN_PASSWORD=admin JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1 \
	"$work/keycloak-$VERSION/bin/kc.sh" start-dev --http-host=127.0.0.1 "--http-port=$port" >"$work/log" 2>&1 &
keycloak=$!
until grep -qs 'Listening on' "$work/log"; do
	if ! kill -0 "$keycloak" 2>/dev/null || [ $SECONDS -gt 900 ]; then
		echo "Keycloak did not start:" >&2
		cat "$work/log" >&2
		exit 1
	fi
	sleep 1
done

../../scripts/tests.sh keycloak -v "-keycloak=http://127.0.0.1:$port" "$@" || {
	tail -n 50 "$work/log" >&2
	exit 1
}
