#!/bin/bash
# Records the chain that the tests report on, with a cluster on this machine: make.sh [DIR]
# Keys and times differ each time. Afterwards, run `go test ./cmd/exonode/audit/auditreport -update`.
set -euo pipefail
out=$(realpath "${1:-$(dirname "$0")/city}")
work=$(mktemp -d)
cd "$work"
exonode dev --environment production --data-dir city > dev.log & dev=$!
trap 'kill -INT $dev; wait $dev || true; rm -r "$work"' EXIT
until grep -q '^Ctrl-C' dev.log; do sleep 0.2; done
export EXONODE_ADDR=$(grep -o 'http://[^ ]*' dev.log | head -1)
as() { local who=city/credentials/$1; shift; EXONODE_TOKEN_FILE=$who.token EXONODE_KEY_FILE=$who.key exonode "$@"; }
# request prints the pending request, once there is one.
request() { local n; until n=$(as approver request list -o json | grep -o '"sequence": *[0-9]*' | grep -o '[0-9]*$'); do sleep 0.1; done; echo "$n"; }
refused() { ! "$@" || exit 1; }

# Changes that policy permits or refuses, or that need no decision.
as submitter submit --kind artifact.store --subject 'release notes' --data '{"hash":"ab12","size":3,"content_type":"text/plain"}'
as submitter submit --kind agent.spawn --subject planner --data '{"agent_id":"a1","pid":71,"parent_pid":1,"program":"planner"}'
as submitter exec --subject 'clean cache' -- true
refused as submitter exec --subject 'drop tables' --effect risk=0.95 -- true
refused as reader submit --kind artifact.store --data '{"hash":"cd34","size":4,"content_type":"text/plain"}'

# A deployment that someone else approves, one that is rejected, and one that is withdrawn.
as submitter exec --subject 'web 7.1' --effect risk=0.6 -- true & as approver request approve "$(request)"; wait $!
refused as submitter exec --subject '=web|7.2`' --effect risk=0.6 -- true & as approver request reject "$(request)" --reason 'not on a Friday'; wait $!
refused as submitter submit --kind agent.kill --subject planner --effect risk=0.6 --data '{"agent_id":"a1","pid":71,"signal":"TERM","reason":"idle"}'
as submitter request withdraw "$(request)"

# Two emergencies. One is reviewed.
for why in 'payments are down' 'the disk is full'; do
  as responder submit --kind agent.kill --subject "$why" --effect risk=0.6 --emergency "$why" --data '{"agent_id":"a1","pid":71,"signal":"KILL","reason":"it hangs"}'
done
as judge review close "$(as judge review list -o json | grep -o 'emergency-[0-9a-f]*' | head -1)" --verdict justified --reason 'nobody else was on call'

# Access granted and revoked, a legal hold, and a deleted payload.
refused as operator grant add tim approver --scope workspace=prod
as approver request approve "$(request)"
as operator grant revoke tim approver --scope workspace=prod
as operator hold add --workspace trials --reason 'case 7' --id case-7
as submitter submit --kind artifact.store --subject address --id address --source app --data '{"hash":"ef56","size":5,"content_type":"text/plain"}'
refused as operator redact "$(as operator lookup default app address -o json | grep -o '"sequence": *[0-9]*' | head -1 | grep -o '[0-9]*$')" --reason 'erasure request 7' --yes
as approver request approve "$(request)"

# A permit whose outcome is never reported, and a request that still waits.
as submitter exec --subject 'never reported' -- sh -c 'kill -KILL $PPID' || true
refused as submitter submit --kind agent.kill --subject archiver --effect risk=0.6 --data '{"agent_id":"a2","pid":72,"signal":"TERM","reason":"idle"}'
as submitter submit --kind artifact.store --subject '=last' --data '{"hash":"ab78","size":6,"content_type":"text/plain"}'

as auditor checkpoint --size "$(as auditor head -o json | grep -o '"size": *[0-9]*' | grep -o '[0-9]*$')" > "$out/checkpoint.txt"
as auditor trust export > "$out/policy.txt"
as auditor export --format binary --to "$(sed -n 2p "$out/checkpoint.txt")" --out "$out/chain.bin"

# alone/ is a chain of `exonode dev`, whose policy lets requesters approve their own requests. Its operator
# submitted an agent.kill with every effect at 1, and approved it.
