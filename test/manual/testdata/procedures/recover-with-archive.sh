# Guides: repair/recover.md run/archive.md
. "$ROOT/test/manual/testdata/fixtures.sh"
archiving 'local-window: 1s'
outgrow many
eventually evicted host1
at host1 run 'systemctl stop'
refund missed
eventually archived missed
lose host2
lose host3

on host1 run 'site B'
at host1 run 'systemctl start'
export EXONODE_ARCHIVE=/mnt/share/archive EXONODE_LOCAL_WINDOW=1s # the usual flags
for host in host2 host3; do
	start $host 'exonode serve'
done
unset EXONODE_ARCHIVE EXONODE_LOCAL_WINDOW
eventually voters 3
hand_over
