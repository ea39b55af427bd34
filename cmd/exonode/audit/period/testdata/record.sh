#!/bin/bash
# Records a chain in which much depends on earlier entries: record.sh [DIR]. It needs curl and python3, and takes three minutes.
# Each payload of an application contains the word "private".
set -euo pipefail
out=$(realpath "${1:-$(dirname "$0")}")
work=$(mktemp -d)
cd "$work"
export HOME=$work
trap 'kill $(jobs -p); wait; rm -r "$work"' EXIT
port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }
EXONODE_ADDR=127.0.0.1:$(port)
export EXONODE_ADDR
as() { local who=credentials/$1; shift; EXONODE_TOKEN_FILE=$who.token EXONODE_KEY_FILE=$who.key exonode "$@"; }
number() { grep -o "\"$1\": *[0-9]*" | grep -o '[0-9]*$' | tail -1; }
request() { as auditor request list -o json | number sequence; }
approve() { as "${1:-approver}" request approve "$(request)" --yes; sleep 1; }
refused() { ! "$@" || exit 1; }
send() { local who=$1 kind=$2; shift 2; as "$who" submit --kind "$kind" --data '{"note":"private","amount":5}' "$@"; }
post() { curl -s -H "Authorization: Bearer $(cat credentials/app.token)" -H 'Content-Type: application/json' "http://$EXONODE_ADDR/v1/permits$1" -d "$2"; }
call() { post '' '{"source":"s","kind":"tool.run","id":"'"$1"'","attempt":"'"$1$2"'","ttl_seconds":'"$3"',"arguments":{"note":"private","amount":'"$4"'}}'; }
policy() {
  cat <<END
environment: production
kinds: {'shop.*': {risk: low}, 'log.*': {risk: low}}
protect: [{what: shop.refund}, {what: tool.run, if: amount > 100}, {what: shop.order, if: amount > 100}]
retain: [{what: 'log.*', for: $1}, {what: tool.run, for: 1m}]
rules:
  - {id: shop.busy, branch: executive, severity: warning, when: "kind == 'shop.order' && (rate(1) >= 2 || rate_all(60) >= 9 || first_time)"}
  - {id: shop.stop, branch: executive, severity: critical, when: "subject == 'forbidden'"}
approvals:
  - {count: 1, ttl: 24h, roles: [approver]}
  - {gate: governance.amend, count: 1, ttl: 24h, roles: [legislator]}
  - {gate: governance.veto, count: 1, ttl: 24h, roles: [judge]}
END
}
# live lets time pass, with events that will expire.
live() { for _ in $(seq "$1"); do send app log.line; send app shop.order; sleep 8; done; }

policy 1m > policy.yaml
exonode init --name shop --out c.json --policy policy.yaml --principal={app,rogue}=submitter --principal=responder=emergency,submitter \
  --principal={auditor=auditor,operator=operator\,reader,approver=approver,approver2=approver} --principal={judge,judge2}=judge --principal={legislator,legislator2}=legislator
exonode serve --cluster c.json --data-dir d --bootstrap-expect 1 --timing loopback --advertise 127.0.0.1 \
  --api-listen "$EXONODE_ADDR" --peer-listen "127.0.0.1:$(port)" --gossip-listen "127.0.0.1:$(port)" 2> log &
until curl -sf "http://$EXONODE_ADDR/readyz"; do sleep 0.2; done
as auditor trust export > "$out/trust.txt"

for _ in 1 2 3; do send app shop.order --subject user/7; done
refused send app shop.refund --subject user/7
approve
send responder shop.refund --emergency 'the shop is down'
as judge principal suspend approver --scope workspace=other --for 20s

# Permits: used at once, used late, never used, given up, and approved with their data.
post "/$(call a 1 600 5 | number permit)/outcome" '{"outcome":"succeeded","result":{"output":"private"}}'
late=$(call b 1 5 5 | number permit)
call c 1 30 5
post "/$(call d 1 600 5 | number permit)/outcome" '{"outcome":"not-run"}'
call e 1 600 500
approve
as app exec --subject deploy --effect risk=0.6 -- sh -c 'sleep 5 # private' & sleep 2
approve
wait $!
refused send app shop.refund
live 3
post "/$late/outcome" '{"outcome":"failed"}'
post "/$(call e 2 600 500 | number permit)/outcome" '{"outcome":"succeeded"}'
approve
live 11

# New keys, fewer rights, an erasure, a request that its redaction ends, and another retention period.
as operator cluster rotate-log-key || approve
sleep 3
as operator cluster rotate-node-key --all
as judge review close "$(as judge review list -o json | grep -o 'emergency-[0-9a-f]*' | head -1)" --verdict justified --reason 'it was'
refused send rogue shop.order --subject forbidden
as operator grant revoke rogue submitter
as operator hold add --workspace trials --reason 'case 7' --id case-7
as operator redact --subject user/7 --reason 'erasure request 7' --yes || approve
sleep 3
refused send app shop.refund
as operator redact "$(request)" --reason 'sent by mistake' --yes || approve
policy 70s > policy.yaml
as legislator policy amend policy.yaml --reason longer --yes || [ $? = 6 ]
approve legislator2
live 4
refused send app shop.refund

as auditor audit report --from 2026-01-01 --to 2200-01-01 --payloads all --out report
cp report/verify/checkpoint.txt "$out"
gzip -9n < report/verify/chain.bin > "$out/chain.bin.gz"
