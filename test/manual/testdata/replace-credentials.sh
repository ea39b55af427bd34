. "$ROOT/test/manual/testdata/fixtures.sh"
production
cp ci.token old.token
spawn reader 'exonode tail --kind refund.issue -o json --token-file ci.token'
refund before
await reader '"before"'

run 'token list'
replace 3k5ma7qwzx "$(found '^ci +\K\w+')"
fails 6 'token replace'
approve
# The test doesn't wait for five minutes.
exonode token replace "$(cut -d_ -f2 old.token)" --out ci.token --idle 3s --wait
refund after
await reader '"after"'
if exonode head --token-file old.token; then die "the old token works"; fi

certificate renewed
on host1 run renewed.key
renewed() { openssl s_client -connect host1:7482 </dev/null | grep 'subject=.*renewed'; }
eventually renewed
