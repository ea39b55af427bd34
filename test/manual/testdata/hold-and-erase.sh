# approves has Bob approve the request with which the last command ended.
approves() {
	request=$(grep -oP '(request approve|request show|requested by entry) \K\d+' "$OUT" | tail -1)
	replace 'bob 57' "bob $request"
	answer 'bob 57' y
}
# asks TEXT runs a block that asks for confirmation, and ends with a request.
asks() {
	local status=0
	answer "$1" y || status=$?
	[ $status = 6 ] || die "the status is $status, want 6"
}
# left IDS checks which of the imported records still have their payloads.
left() { [ "$(exonode list --kind 'clinic.*' --where 'has(data.note)' -o json | jq -r .id | sort | xargs)" = "$1" ]; }

run 'exonode init'
export -f bob # answer has a shell of its own
fails 6 'catalog register'
approves
run history.csv
left '1 2 3 4 5 6'

run answer.csv
[ "$(grep -c clinic.chart answer.csv)" = 3 ]

run 'hold add'
says case-7

asks 'redact --person'
says '1 to erase'
says '2 entries.*case-7'
approves
says 'kept for ever'
replace 'erasure 60' "erasure $request"
replace 'rest-of 60' "rest-of $request"
fails 4 'redact --erasure'
left '1 2 3 4 6'

asks 'hold release'
says 'redact --rest-of'
approves
says 'redact --rest-of'
asks 'redact --rest-of'
approves
eventually run 'redact --erasure'
left '1 4 6'
if grep -rlaF 'allergy added' n1; then die "the payload remains"; fi
if exonode list --kind 'clinic.*' -o json | grep -F '"patient/1"'; then die "her ID remains"; fi

asks 'policy amend'
says 'redact --kind clinic.login'
approves
says '3 payloads would be erased later'
asks 'redact --kind'
approves
eventually left '4 6'

asks 'export --workspace'
grep -q vaccination south.jsonl
exonode trust export --out trust.txt
exonode verify --file south.jsonl --trust trust.txt --expect-workspace south --expect-complete
approves
eventually left 4

run 'principal lock-out'
if exonode list --token-file credentials/cho.token; then die "Cho can still read"; fi
run 'exonode verify'
