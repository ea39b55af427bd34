. "$ROOT/test/manual/testdata/fixtures.sh"
export EXONODE_ML_DSA=true
production
exonode trust export --out trust.txt
run rotate-secret
says 'has the new secret'
run rotate-node-key
says rotated
run rotate-log-key
refund after
final
eventually exonode trust follow --trust trust.txt --out new-trust.txt
if cmp -s trust.txt new-trust.txt; then die "the keys are the same"; fi
mv new-trust.txt trust.txt
eventually exonode verify --trust trust.txt --full-coverage

grep -q ml-dsa-44 trust.txt
run trust-ed25519.txt
if grep ml-dsa-44 trust-ed25519.txt; then die "a key remains"; fi
exonode verify --trust trust-ed25519.txt --full-coverage
