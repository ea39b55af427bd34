. "$ROOT/test/manual/testdata/fixtures.sh"
production
refund secret --subject customer/7
grep -rqaF note-secret "$TMPDIR"/host?
answer 'redact --subject' y || says 'requires approval'
replace 'erasure 57' "erasure $(found 'request \K\d+(?= \()')"
approve
run 'redact --erasure'
if grep -rlaF note-secret "$TMPDIR"/host?; then die "the payload remains"; fi
exonode verify
