. "$ROOT/test/manual/testdata/fixtures.sh"
production
refund first
refund may --workspace acme
run 'trust export'
run 'acme --out may.jsonl'
run 'jq -c'
says note-may
says 'The log of acme is genuine and complete up to'
if grep -q note-first may.jsonl; then die "the extract has another workspace's event"; fi
refund june --workspace acme
run '--out june.jsonl'
says 'has only grown'
run curl
exonode verify --file july.jsonl --previous june.jsonl

run 'export --out chain.jsonl'
grep -q note-first chain.jsonl

final
run 'exonode checkpoint'
refund second
run 'export --to'
run --full-coverage
sed -i '$d' chain.jsonl
fails 1 --full-coverage

run monday.jsonl
refund third
run tuesday.jsonl
grep -q note-third tuesday.jsonl
if grep -q note-second tuesday.jsonl; then die "both exports have an event"; fi
