. "$ROOT/test/manual/testdata/fixtures.sh"
production
refund saved
exonode backup --series /var/backups/exonode
refund lost

# The rehearsal runs beside the real cluster, on this host.
cp tls.crt tls.key /etc/exonode
run 'exonode restore /var/backups/exonode --data-dir /var/lib/exonode/rehearsal'
start rehearsal --rehearsal
run 'ready --addr localhost'
refund passed --addr "localhost:7482,$EXONODE_ADDR"
has passed
stop rehearsal

for host in host1 host2 host3; do
	lose $host
done
rm /etc/netns/host1/exonode/cluster.json

on host1 run 'exonode restore'
start host1 'exonode serve'
# The founder is healthy, but its trust file is too weak.
eventually exonode trust export --addr host1:7482 --out early-trust.txt
grep -q 'warning: the trust file requires only 1 signature, but the cluster needed 2' "$BLOCKS/eventually.log"
for host in host2 host3; do
	cp /etc/netns/host1/exonode/cluster.json /etc/netns/$host/exonode
	start $host --seeds
done
# A reader who doesn't wait for the voters gets their keys all the same, or a warning.
exonode trust export --out early-trust.txt >"$OUT" 2>&1
grep -qE 'signatures of 2 of 3 voters$|^warning: ' "$OUT"
eventually voters 3
has saved
if has lost; then die "the backup has a later event"; fi
final
run 'trust export'
says 'requires the signatures of 2 of 3 voters'
if grep -q warning "$OUT"; then die "the complete trust file has a warning"; fi
exonode verify --trust new-trust.txt

exonode checkpoint >newest.txt
for host in host1 host2 host3; do
	stop $host KILL
done
on host1 run 'rm -r'
on host1 run 'cluster recover'
spawn host1 'exonode serve --cluster /etc/exonode/cluster.json --data-dir /var/lib/exonode'
export EXONODE_ADDR=host1:7482
eventually has saved
final
epoch() { sed -n '1s|.*/||p'; }
[ "$(exonode checkpoint | epoch)" -gt "$(epoch <newest.txt)" ]

covered 'mc cp --recursive' ../../s3/hidden_test.go
covered 'verify /var/backups/recovered' ../../s3/hidden_test.go
for step in --until 'export --from' 'kind chain.redact' xargs --preview 'submit --file'; do
	covered "$step" procedures/undo-erasure.sh
done
