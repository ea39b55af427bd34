demo
run 'policy show'
sed -i 's/amount > 1000/amount > 500/' policy.yaml
run 'policy check'
run 'policy try'
says 'would differ'
answer 'policy amend' y || [ $? = 6 ]
says 'amount > 500'
amendment=$(found 'requested by entry \K\d+')
replace 'approve 36' "approve $amendment"
run 'approve 36'
exonode request show "$amendment" >"$OUT"
says 'legislator2'
exonode policy show >"$OUT"
says 'amount > 1000' # for another day

export EXONODE_TOKEN_FILE=operator.token
exonode token issue dan --out dan.token >"$OUT" 2>&1 || [ $? = 6 ]
exonode request approve "$(found 'request \K\d+')" --token-file approver.token --key-file approver.key
exonode key new dan.key
eventually exonode key register dan.key --token-file dan.token
fails 6 'grant add'
replace 'approve 41' "approve $(found 'request \K\d+' | head -1)"
run 'approve 41'
exonode grant list dan >"$OUT"
says sre

replace 'judge.key' 'judge.key --yes'
fails 4 'lock-out dan --token-file judge.token'
says "dan is suspended and can't act"
exonode principal show --token-file dan.token >"$OUT" 2>&1 || true
says 'unknown or revoked'
answer 'lock-out dan --token-file operator.token' y
says 'dan is locked out'
exonode grant list >"$OUT"
! grep dan "$OUT" || die 'dan is still in the team'
