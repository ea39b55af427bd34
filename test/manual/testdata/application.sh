ln -s "$ROOT" ~/exonode
# ask TEXT runs a block whose commands end with a request, and so exit with 6.
ask() {
	pick "$1"
	acme=${acme-} bash -c "$text" 2>&1 | tee "$OUT" || true
}
# requests prints the numbers of the requests in the last output.
requests() { grep -oP 'request \K\d+(?= \(escalated| is approved|$)' "$OUT" | sort -un | xargs; }
# post PATH JSON calls the application, as its page does.
post() { curl -fsS -b cookies -c cookies -H 'content-type: application/json' "http://127.0.0.1:3000/api/$1" -d "$2"; }
logged() { [ "$(exonode list --workspace "$acme" -o json | wc -l)" = "$1" ]; }

dev
run 'list --kind'
says '"sequence":'
says document.share
stop dev

run 'exonode init'
run 'exonode serve'
ask 'catalog register'
replace '32 33' "$(requests)"
answer 'bob 32' y
eval "$(head -1 <<<"$text")" && export -f bob # answer has a shell of its own

run 'workspace()'
export acme
export npm_config_offline=true npm_config_audit=false npm_config_update_notifier=false
run 'npm pack'
mapped() { node --input-type=module -e 'import {workspaceOf} from "exonode"; console.log(workspaceOf(process.argv[1]))' -- "$1"; }
accepted() { exonode submit --workspace "$(workspace "$1")" --kind document.view --data '{"title": "Foreign"}'; }
for id in org_2nXaBc9 org_2nxabc9 aB a.b a.B a..b system default _ 3F2504E0-4F89-11D3-9A0C-0305E82C3301 "$(printf 'A%.0s' {1..31})"; do
	[ "$(mapped "$id")" = "$(workspace "$id")" ] || die "JavaScript and the shell disagree about $id"
	accepted "$id"
	workspace "$id" >>workspaces
done
[ -z "$(sort workspaces | uniq -d)" ] || die "two IDs share a workspace"
if mapped '' 2>/dev/null; then die 'JavaScript accepts an empty ID'; fi
for id in 'a b' 'a|b' $'\xe2\x84\xaa' "$(printf 'A%.0s' {1..32})"; do # the fourth is the Kelvin sign, whose lower case is k
	[ "$(mapped "$id")  -" = "$(printf %s "$id" | sha256sum)" ] || die "JavaScript doesn't hash $id"
	if accepted "$id"; then die "the cluster accepts $id"; fi
done

run event.json
save 'import {' record.mjs
node record.mjs
run server.js
eventually post sign-in '{"id": "usr_7Hq2Lm"}'
post create '{"title": "Notes by Maria"}'
eventually logged 4

run '--subject document/doc_42'
says 'document.assign.*usr_4Tz8Wd'
says 'document.edit.*usr_7Hq2Lm'
run --from-event-time
[ "$(grep -c usr_7Hq2Lm "$OUT")" = 3 ] && [ "$(wc -l <"$OUT")" = 4 ] || die "the list doesn't have just Maria's three events"
run /v1/entries
says 'Notes by Maria'
acme='' run /v1/entries
says 'workspace is empty'
run 'trust export'
run 'verify --file'

ask 'grant add'
replace '51 53' "$(requests)"
answer 'bob 51' y
run 'exonode ui'
exonode list --token-file acme.token -o json >"$OUT"
says 'Notes by Maria'
if grep Foreign "$OUT" log.jsonl; then die "the customer sees another's events"; fi

grep -rqaF Maria n?/
matches() { [ "$(exonode redact --workspace "$acme" "${@:2}" --dry-run -o json | grep -oP '"to_erase": ?\K\d+')" = "$1" ]; }
matches 3 --actor usr_7Hq2Lm
matches 1 --where 'data.assignee.id == "usr_7Hq2Lm"'
answer 'redact --workspace' y || says 'requires approval'
request=$(requests)
replace 'bob 61' "bob $request"
replace 'erasure 61' "erasure $request"
answer 'bob 61' y
run 'redact --erasure'
says 'payloads of 4 of 4' # her three events, and the one about her
if grep -rlaF Maria n?/; then die "her name remains"; fi
if grep -rlaF usr_7Hq2Lm n?/; then die "her ID remains"; fi
# A late retry of an erased event counts as delivered.
curl -sS http://127.0.0.1:7182/v1/events -H "Authorization: Bearer $(<credentials/ci.token)" \
	-H 'Content-Type: application/cloudevents+json' --data-binary @event.json >"$OUT"
says event_erased

run 'audit report'
says 'no payload from outside'
run 'audit verify'
healthy
run 'kill $'
for file in *.pid; do
	tail -s 0.1 -f --pid "$(<"$file")" /dev/null
done
