elsewhere 'make demo' .ci/run
dev --nodes 3 # like the demo's, a development cluster on the usual ports
fails 1 'exonode export'
run 'chaos up'
says 'reach another cluster, at 127.0.0.1:7482'
says 'sealed as entry|a duplicate of entry'
[ "$(exonode list --kind refund.issue -o json | wc -l)" = 1 ] || die "the write during the partition has reached the demo"
stop dev

printf '%s\n' 'ann bob cho' '' '' '' | script -qec 'exonode init' /dev/null
hosts 3
for host in host1 host2 host3; do
	start $host 'exonode serve'
done
await host1 'new leader'
on host2 exonode submit --kind app.deploy --token-file credentials/ann.token >"$OUT" 2>&1 || true
says 'requires approval: request'
conclude() { EXONODE_TOKEN_FILE=credentials/ann.token on host2 healthy; } # the API listens on each host's loopback
