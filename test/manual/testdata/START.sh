elsewhere 'make build' README.md
run 'mkdir ~/shop'
answer 'exonode init' 'ann bob cho' '' 'refund.issue if amount > 1000' 1 yes ''
run 'exonode serve'
run 'export EXONODE_ADDR'
eventually run 'exonode status'

fails 6 'catalog register'
replace 'approve 36' "approve $(found 'request \K\d+')"
answer 'approve 36' y
run 'id order-1041'

fails 6 'id refund-1041'
replace 'approve 40' "approve $(found 'request \K\d+')"
answer 'approve 40' y y
run 'exonode list'
replace 'receipt 43' "receipt $(found '^\d+')"
run 'trust export'
run 'receipt verify'
says '"amount": ?2500'

run 'backup --series'
healthy
run 'kill -9'
run 'n2.pid n3.pid'
wait "$(<n2.pid)" "$(<n3.pid)"
