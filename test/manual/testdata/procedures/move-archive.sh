# Guides: run/archive.md
. "$ROOT/test/manual/testdata/fixtures.sh"
archiving 'local-window: 1s'
outgrow many
eventually evicted host1

for host in host1 host2 host3; do
	at $host run "sed -i '/^local-window"
	exonode ready --addr $host:7482 --wait
done
mkdir -p /mnt/new/archive
run 'cp -a'
# The old location gets segments that the copy lacks.
refund second
eventually archived second
for host in host1 host2 host3; do
	at $host run 'archive: /mnt/new'
	exonode ready --addr $host:7482 --wait
	refund "after-$host"
done
run refill-archive
healthy
rm -r /mnt/share/archive
exonode cluster scrub
exonode verify
