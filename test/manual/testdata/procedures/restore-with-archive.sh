# Guides: repair/restore.md run/archive.md
. "$ROOT/test/manual/testdata/fixtures.sh"
archiving 'local-window: 1s'
outgrow many
eventually evicted host1
exonode backup --series /var/backups/exonode
refund missed
eventually archived missed
for host in host1 host2 host3; do
	lose $host
done

on host1 run 'exonode restore'
export EXONODE_ARCHIVE=/mnt/share/archive EXONODE_LOCAL_WINDOW=1s # the usual flags
start host1 'exonode serve'
for host in host2 host3; do
	start $host --seeds
done
unset EXONODE_ARCHIVE EXONODE_LOCAL_WINDOW
eventually voters 3
hand_over
outgrow more
eventually evicted host1
