#!/usr/bin/env bash
# Compares two nodes with the OpenAPI file that they serve, using schemathesis. The first is that of `exonode dev`. The
# second has principals, a policy, a hook and data, and is the first one's witness. Every route must succeed on one of them.
#
# usage: test/openapi/run.sh BINARY [SEED [FLAG...]], with further flags for schemathesis
set -euo pipefail
exonode=$(realpath "$1") seed=${2:-1} flags=("${@:3}")
here=$(cd "$(dirname "$0")" && pwd)
venv=${VENV:-$here/../../bin/schemathesis}
[ -d "$venv" ] || python3 -m venv "$venv"
"$venv/bin/pip" install --quiet --disable-pip-version-check --requirement "$here/requirements.txt"

dir=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
cd "$dir"

address() { python3 -c 'import socket; print("%s:%d" % socket.create_server(("127.0.0.1", 0)).getsockname())'; }

# await gets a path as soon as the node serves it.
await() { curl -fs --retry 60 --retry-delay 1 --retry-all-errors -o "$1" "http://$EXONODE_ADDR/$1" || { cat log && false; }; }

# post sends a body with a content type, and fails unless the response has a status.
post() {
	[ "$(curl -sS -o answer -w '%{http_code}' -H "Authorization: $SUBMITTER" -H "Content-Type: $2" "http://$EXONODE_ADDR$1" -d "$3")" = "$4" ] ||
		{ cat answer && false; }
}

event() { post /v1/events application/cloudevents+json '{"specversion": "1.0", "source": "/shop", '"$1}" "$2"; }

failed=0
compare() {
	PYTHONDONTWRITEBYTECODE=1 SCHEMATHESIS_HOOKS=$here/fixture.py "$venv/bin/schemathesis" --config-file "$here/schemathesis.toml" \
		run "http://$EXONODE_ADDR/openapi.json" --checks all --seed "$seed" "${flags[@]}" || failed=1
}

# An empty Authorization header is the same as none.
export EXONODE_ADDR AUDITOR='' OPERATOR='' SUBMITTER=''
EXONODE_ADDR=$(address)
"$exonode" dev --nodes 1 --port "${EXONODE_ADDR#*:}" --data-dir dev >log 2>&1 &
await readyz
await checkpoint
"$exonode" trust export >dev.policy
post /v1/lab/actions application/json '{"action": "clock n1 1ms"}' 200
compare
kill $!
wait

cat >policy.yaml <<'END'
environment: development
kinds:
  payment.send: {facts: [amount]}
protect:
  - {what: payment.send, if: amount > 1000, by: finance}
teams:
  finance: [eve, joe]
END
echo 'orders: {kind: order.noted}' >hooks.yaml
"$exonode" init --name shop --principals --policy policy.yaml --out cluster.json >/dev/null
AUDITOR="Bearer $(<credentials/auditor.token)"
OPERATOR="Bearer $(<credentials/operator.token)"
SUBMITTER="Bearer $(<credentials/submitter.token)"
EXONODE_ADDR=$(address)
"$exonode" serve --cluster cluster.json --data-dir node --bootstrap-expect 1 --timing loopback --hooks hooks.yaml --witness-logs dev.policy \
	--advertise 127.0.0.1 --api-listen "$EXONODE_ADDR" --peer-listen "$(address)" --gossip-listen "$(address)" >log 2>&1 &
await readyz
event '"type": "payment.send", "id": "small", "data": {"amount": 5}' 201
event '"type": "payment.send", "id": "large", "data": {"amount": 1500}' 409
post /v1/permits application/json '{"source": "billing", "kind": "payment.send", "arguments": {"amount": 1500}, "session": "run-1"}' 409
post /v1/permits application/json '{"source": "billing", "kind": "payment.send", "arguments": {"amount": 5}}' 200
cp answer permit.json
event '"type": "order.scanned", "id": "scan", "datacontenttype": "image/png", "data_base64": "/w==", "shop": 7' 201
event '"type": "order.noted", "id": "erased", "subject": "customer/7", "data": {}' 201
compare

echo "$(sort -u succeeded | wc -l) of $(sort -u tried | wc -l) routes succeeded at least once"
if sort -u tried | grep -vxFf succeeded; then
	failed=1
fi
exit $failed
