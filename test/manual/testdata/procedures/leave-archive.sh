# Guides: run/archive.md
. "$ROOT/test/manual/testdata/fixtures.sh"
archiving
replace 90d 1s
at host1 run 'local-window: '
exonode ready --addr host1:7482 --wait
outgrow many
eventually evicted host1

at host1 run 'archive: "off"'
eventually grep -q 'replace this node' "$BLOCKS/host1.service.log"
tail -s 0.1 -f --pid "$(</run/host1.pid)" /dev/null
find "$TMPDIR/host1" -mindepth 1 -delete
sed -i /^bootstrap-expect/d /etc/netns/host1/exonode/config.yaml
at host1 systemctl start exonode
exonode ready --addr host1:7482 --wait
eventually voters 3

for host in host2 host3; do
	at $host run 'archive: "off"'
	exonode ready --addr $host:7482 --wait
done
healthy
if grep -q '^archive ' "$OUT"; then die "a node still has the archive"; fi
rm -r /mnt/share/archive
for host in host1 host2 host3; do
	exonode verify --addr $host:7482
done
