demo
approve() { exonode request approve "$(found 'request \K\d+' | head -1)" --token-file approver.token --key-file approver.key; }
fails 6 'token issue shop'
replace 'approve 31' "approve $(found 'request \K\d+')"
run 'approve 31'
exonode principal show --token-file shop.token >"$OUT"
says submitter

fails 6 'token issue dan'
replace 'approve 35' "approve $(found 'request \K\d+')"
run 'approve 35'
run 'principal show'
says dan
run 'key new dan.key'
fails 6 'grant add'
approve
exonode principal show >"$OUT"
says submitter
exonode grant add dan judge --token-file operator.token >"$OUT" 2>&1 || true
says 'revoke that token first'

exonode key new stolen.key
exonode key register stolen.key >"$OUT" 2>&1 || true
says 'must vouch'
run 'key new second.key'
run 'key new third.key'
replace PUBLIC "$(found 'public +\K\w+')"
run 'key vouch'
run 'cat dan.voucher'
key=$(found '^key \K\w+')
exonode principal show >"$OUT"
says "$key"

openssl req -x509 -newkey ed25519 -nodes -subj /CN=ci -keyout ci.key -out ci.pem
fails 6 'token register'
approve
run 'token list'
says '^ci +cert'
