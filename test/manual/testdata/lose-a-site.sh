. "$ROOT/test/manual/testdata/fixtures.sh"
HOSTS=4 production
replace /var/tmp/rehearsal "$TMPDIR/rehearsal"
refund kept
start host4 'serve --standby'
exonode ready --addr host4:7482 --wait
eventually run 'exonode status'

stop host4
on host4 run 'cp -a'
echo 'seeds: [host1, host2, host3]' >>/etc/netns/host4/exonode/config.yaml
at host4 systemctl start exonode
on host4 fails 2 'serve --rehearsal'
says 'cluster recover'
on host4 run 'reason rehearsal'
for _ in first second; do
	start host4 'serve --rehearsal'
	on host4 run 'ready --addr localhost:7492'
	healthy
	stop host4
done
replace 'serve --rehearsal' serve
on host4 fails 2 'serve --rehearsal'
says 'needs --rehearsal'
if grep -E 'two histories|was recovered|copy' "$BLOCKS"/host[123].service.log; then die "production has noticed the rehearsal"; fi

# The first site is only cut off, and acknowledges one more event.
ip link set to4 down
refund missed
at host4 run 'systemctl stop'
on host4 run 'first site lost'
at host4 run 'systemctl start'
on host4 exonode ready --addr localhost:7482 --wait
ip link set to4 up
EXONODE_ADDR=host4:7482
has kept
refund after
if has missed; then die "the link wasn't cut"; fi
warned() { grep 'two histories' <(exonode status); }
eventually warned

for host in host1 host2 host3; do
	at $host systemctl stop exonode
done
on host1 exonode cluster recover --data-dir /var/lib/exonode
on host1 run 'exonode export'
run 'submit --file'
has missed

# The old machines return, one of them by way of a standby.
find "$TMPDIR"/host[123] -mindepth 1 -delete
serve='exonode serve --cluster /etc/exonode/cluster.json --data-dir /var/lib/exonode --seeds host4'
spawn host1 "$serve --standby"
spawn host2 "$serve"
exonode ready --addr host1:7482 --wait
replace 'promote host4' 'promote host1'
run 'cluster promote'
# The status also lists the old site's nodes, which gossip remembers.
three_voters() { exonode cluster members -o json | jq -e 'map(.suffrage | select(. != "none")) == ["voter", "voter", "voter"]'; }
eventually three_voters
