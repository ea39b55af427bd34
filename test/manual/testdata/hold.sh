. "$ROOT/test/manual/testdata/fixtures.sh"
production
held=$(refund held --workspace trials)
run 'hold add'
says 'added hold case-7'
run 'hold list'
says case-7
exonode redact "$held" --reason test --yes >"$OUT" 2>&1 || true
says case-7
