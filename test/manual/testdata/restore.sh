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
for host in host2 host3; do
	cp /etc/netns/host1/exonode/cluster.json /etc/netns/$host/exonode
	start $host --seeds
done
eventually voters 3
has saved
if has lost; then die "the backup has a later event"; fi
final
run 'trust export'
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
