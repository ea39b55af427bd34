#!/bin/bash
# Records a chain in which every kind of act changes someone's access: teams.sh [DIR]
# It needs curl, openssl and python3, and the release that wrote the first format as exonode. Keys and
# times differ each time. Afterwards, run `go test ./cmd/exonode/audit/auditreport -update`.
set -euo pipefail
out=$(realpath "${1:-$(dirname "$0")/teams}")
work=$(mktemp -d)
cd "$work"
export HOME=$work
trap 'kill $(jobs -p); wait; rm -r "$work"' EXIT
port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }
export EXONODE_ADDR=127.0.0.1:$(port)
issuer=http://127.0.0.1:$(port)
as() { local who=credentials/$1; shift; EXONODE_TOKEN_FILE=$who.token EXONODE_KEY_FILE=$who.key exonode "$@"; }
request() { as auditor request list -o json | grep -o '"sequence": *[0-9]*' | grep -o '[0-9]*$' | tail -1; }
refused() { ! "$@" || exit 1; }
# approved runs a command that asks for approval, as one person, and has others approve it.
approved() { local others=$1 n; shift; as "$@" || true; n=$(request); for who in $others; do as "$who" request approve "$n" --yes; done; sleep 1; }
serve() {
  exonode serve --cluster c.json --data-dir d --bootstrap-expect 1 --timing loopback --advertise 127.0.0.1 \
    --api-listen "$EXONODE_ADDR" --peer-listen "127.0.0.1:$(port)" --gossip-listen "127.0.0.1:$(port)" 2>> log & node=$!
  until curl -sf "http://$EXONODE_ADDR/readyz"; do sleep 0.2; done
}
policy() {
  cat <<END
environment: production
protect: [{what: bonus.pay, if: amount > 1000, by: payroll}, {what: prod/app.deploy}]
teams: {payroll: [$1]}
approvals:
  - {count: 1, ttl: 24h, roles: [approver]}
  - {gate: governance.amend, count: 1, ttl: 24h, roles: [legislator]}
  - {gate: governance.veto, count: 1, ttl: 24h, roles: [judge]}
  - {kind: governance.supersede, count: 3, ttl: 24h, roles: [approver, judge, legislator, operator], branches: [executive, judicial, legislative]}
sign_in: [{issuer: '$issuer', audience: exonode, domain: example.com, teams: {pay-office: payroll}, ttl: 8s}]
END
}

# A sign-in provider with one user.
b64() { openssl base64 -A | tr '+/' '-_' | tr -d =; }
mkdir -p www/.well-known
openssl genrsa -out provider.pem 2048
n=$(openssl rsa -in provider.pem -noout -modulus | cut -d= -f2 | python3 -c 'import sys; sys.stdout.buffer.write(bytes.fromhex(input()))' | b64)
echo "{\"issuer\":\"$issuer\",\"jwks_uri\":\"$issuer/keys.json\"}" > www/.well-known/openid-configuration
echo "{\"keys\":[{\"kty\":\"RSA\",\"kid\":\"1\",\"alg\":\"RS256\",\"e\":\"AQAB\",\"n\":\"$n\"}]}" > www/keys.json
python3 -m http.server "${issuer##*:}" --bind 127.0.0.1 --directory www 2> provider.log &
login() {
  local now m
  now=$(date +%s)
  m=$(printf '{"alg":"RS256","kid":"1"}' | b64).$(printf '{"iss":"%s","aud":"exonode","sub":"7","iat":%d,"exp":%d,"email":"tess@example.com","email_verified":true,"groups":["pay-office"]}' "$issuer" "$now" $((now + 300)) | b64)
  echo "$m.$(printf %s "$m" | openssl dgst -sha256 -sign provider.pem | b64)" > id.jwt
  exonode login --id-token-file id.jwt --out credentials/tess.token
}

policy 'pia, quinn, rosa' > policy.yaml
exonode init --name teams --out c.json --policy policy.yaml --member-files --principal={host=submitter,dan=reader,responder=emergency\,submitter} \
  --principal={submitter=submitter,reader=reader,auditor=auditor,operator=operator,approver=approver} \
  --principal={legislator,legislator2}=legislator --principal={judge,judge2}=judge
serve

# Text that isn't harmless everywhere, in each field that users write.
text=$' =HYPERLINK("x");@y \\|[link](x) <b>``` \u200fgnp\u200b\U000e0041'
more=$'\t'$text$'\r\n# heading\n\e[2J\u009b\u202e'
pay() { local who=$1; shift; as "$who" submit --kind bonus.pay --source $'=hr\u200f' --subject "$text" "$@"; }
pay submitter --data '{"amount":5}' --id "+1"
refused pay submitter --data $'{"amount":2000,"memo":"\u202e\x7f````"}'
as quinn request approve "$(request)" --yes
refused pay submitter --data '{"amount":3000}'
as pia request reject "$(request)" --reason "$more"
pay responder --data '{"amount":4000}' --emergency "$more"
as judge review close "$(as judge review list -o json | grep -o 'emergency-[0-9a-f]*' | head -1)" --verdict justified --reason "$more"
refused pay submitter --data '{"amount":5000}' --effect risk=0.99

# An agent's event waits, and someone who signed in approves it.
EXONODE_TOKEN_FILE=credentials/host.token exonode relay --data-dir queue --listen unix:agent.sock --wait 20s 2> agent.log &
until [ -S agent.sock ]; do sleep 0.1; done
curl -s --unix-socket agent.sock http://agent/v1/events -H 'Content-Type: application/cloudevents+json' \
  -d '{"specversion":"1.0","type":"bonus.pay","source":"hr","id":"b-17","data":{"amount":2500}}'
login
exonode key new credentials/tess.key
as tess key register credentials/tess.key
as tess request approve "$(request)" --yes
kill -INT $! && wait $!

# Roles, tokens, keys and suspensions, of which some end by themselves.
approved pia operator grant add dan payroll --for 6s
approved approver operator grant add tim approver --scope workspace=prod
approved approver operator token issue dan --name "$text" --out laptop.token
approved approver operator token issue dan --name short --ttl 3s --out short.token
as judge principal suspend host
as judge principal suspend pia --for 3s
as judge principal suspend quinn --scope workspace=staff
sleep 12
refused pay submitter --data '{"amount":6000}'
as submitter request withdraw "$(request)"
as judge principal restore quinn --scope workspace=staff
refused as reader token revoke "$(cut -d_ -f2 laptop.token)"
as operator token revoke "$(cut -d_ -f2 laptop.token)"
EXONODE_TOKEN_FILE=laptop.token refused exonode head
as operator grant revoke tim approver --scope workspace=prod
as judge key revoke "$(as auditor key list | awk '/ dan / || /^dan /' | grep -o '[0-9a-f]\{16\}')" --reason "$more"
approved approver operator redact "$(as auditor lookup default $'=hr\u200f' +1 -o json | grep -o '"sequence": *[0-9]*' | head -1 | grep -o '[0-9]*$')" --reason "$more" --yes

# New policies change the team.
policy 'pia, quinn' > policy.yaml
approved legislator2 legislator policy amend policy.yaml --reason "$more" --yes
policy 'pia, rosa' > policy.yaml
approved 'approver judge legislator2' legislator policy amend policy.yaml --supersede --reason 'a new team' --yes

# A recovery gives someone new credentials.
kill -INT $node
wait $node || true
exonode cluster recover --data-dir d --grant approver=approver,submitter --reason "$text" --yes
serve

as auditor audit report --from 2026-01-01 --to 2028-01-01 --payloads all --sample 1000 --word Lisbon --out report
cp report/verify/{chain.bin,checkpoint.txt} "$out"
(cd report && find . -type f ! -name chain.bin | LC_ALL=C sort | xargs cat | sha256sum | cut -d' ' -f1) > "$out/first-format.sha256"
