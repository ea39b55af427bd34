mount -t tmpfs none /mnt
replace /tmp/refunds /mnt/refunds
replace 'make build' '' # .ci/nightly manual has done that
ln -s "$ROOT/examples" .
start dev 'exonode dev'
await dev Ctrl-C

run curl
says '"sequence"'
sequence=$(found '"sequence":\D*\d+')
replace :7482 :7492
run curl
says "$sequence\b"

start exec 'exonode exec'
await exec 'waits until'
replace 38 "$(found 'request \K\d+')"
(run 'request approve')
finish exec
says '^refunded$'

stop dev
