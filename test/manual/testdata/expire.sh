dev --nodes 1
exonode submit --kind app.order --source shop --data '{"customer":"ann"}'
run 'policy show'
save 'retain:' retain.yaml
cat retain.yaml >>policy.yaml
run 'policy try'
says 'app\.\* +400d +0'
answer 'policy amend' y
says 'retain\[app\.\*\]'
exonode policy show >"$OUT"
says 'app.contract, for: forever'
run 'chain.expire'
fails 1 'expiry resume'
says 'not paused'
