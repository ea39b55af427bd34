. "$ROOT/test/manual/testdata/fixtures.sh"
production
refund before
at host2 run --to-stop
at host2 run 'systemctl restart'
at host2 run 'localhost:7482 --wait'

lose host3
start host3 'exonode serve'
run 'host3:7482 --wait'
eventually voters 3
EXONODE_ADDR=host3:7482 has before

answer 'cluster leave' y || says 'requires approval'
approve
finish host3
eventually voters 2

# Two voters are an alarm, so the host returns as a new node.
find "$TMPDIR/host3" -mindepth 1 -delete
start host3 'exonode serve'
eventually voters 3
