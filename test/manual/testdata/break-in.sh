demo
exonode exec --token-file ann.token -- true
run 'token list'
replace zct2xttgye "$(found '^ann +\K\w+')"
run 'token revoke'
exonode principal show --token-file ann.token >"$OUT" 2>&1 || true
says 'unknown or revoked'
run 'principal ann'
says shell.exec

exonode token list operator >"$OUT"
exonode token revoke "$(found '^operator +\K\w+')" --token-file judge.token >"$OUT" 2>&1 || true
says 'last operator'
fails 6 'token issue'
replace 'approve 40' "approve $(found 'request \K\d+')"
run 'approve 40'
exonode principal show --token-file new-operator.token
exonode principal show --token-file operator.token >"$OUT" 2>&1 || true
says 'unknown or revoked'

run 'exonode verify'
