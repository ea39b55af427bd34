#!/usr/bin/env bash
# Runs docs/apps/java.md with the real openapi-generator. Then it runs RoundTrip.java with the guide's client, and with those that
# the generator's default settings give. Needs Maven and a JDK.
#
# usage: test/openapi/java.sh BINARY
set -euo pipefail
exonode=$(realpath "$1")
here=$(cd "$(dirname "$0")" && pwd)
dir=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
cd "$dir"

port() { python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'; }
url=http://127.0.0.1:$(port)
"$exonode" dev --nodes 1 --port "${url##*:}" --data-dir dev >log 2>&1 &
curl -fs --retry 60 --retry-delay 1 --retry-all-errors -o ready "$url/readyz"

# blocks prints the guide's blocks in a language.
blocks() { sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/p" "$here/../../docs/apps/java.md" | sed "/^\`\`\`/d; s|http://127.0.0.1:7482|$url|"; }

# run runs a program with the client in a directory.
run() { java -cp "$1/target/classes:$1/target/dependency/*" "${@:2}"; }

blocks java >AuditLog.java
bash -ec "$(blocks sh)" | tee output
grep -qF "$(blocks text)" output

echo "the guide's program passes a dead node, repeats its event, and lists three pages of one customer"
for workspace in acme other; do
	events=$(seq -s , -f '{"specversion": "1.0", "type": "document.read", "source": "test", "id": "%g"}' 250)
	curl -fsS -o answer -H 'Content-Type: application/cloudevents-batch+json' "$url/v1/events?workspace=$workspace" -d "[$events]"
done
run client AuditLog.java "http://127.0.0.1:$(port)" "$url" >output
[ "$(wc -l <output)" = 251 ]
run client "$here/RoundTrip.java" native "$url"

for library in okhttp-gson native; do
	echo "default settings for $library"
	java -jar openapi-generator-cli-*.jar generate -i "$url/openapi.json" -o $library -g java --library $library >generator.log
	mvn -q -f $library compile dependency:copy-dependencies -DincludeScope=runtime
	run $library "$here/RoundTrip.java" $library "$url"
done
echo ok
