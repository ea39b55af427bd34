elsewhere 'make demo' .ci/run
dev --nodes 3 # like the demo's, a development cluster on the usual ports
fails 1 'exonode export'
run 'chaos up'
says 'reach another cluster, at 127.0.0.1:7482'
says 'sealed as entry|a duplicate of entry'
[ "$(exonode list --kind refund.issue -o json | wc -l)" = 1 ] || die "the write during the partition has reached the demo"
stop dev

# The deployment needs no other program for its certificates.
mkdir tools
printf '#!/bin/sh\nexit 1\n' >tools/openssl
chmod +x tools/openssl
PATH=$PWD/tools:$PATH
run 'exonode init'
hosts 3
for host in host1 host2 host3; do
	start $host 'exonode serve'
done
eventually run 'exonode status'
says 'It keeps working if a node fails'
says '"sequence":'
run 'exonode backup'
says verified
if curl -fsS https://host2:7482/livez; then die "curl needs no authority"; fi

# Each client accepts the nodes' certificates, by name and by address. The command has the Go client.
export EXONODE_TLS_CA=$PWD/credentials/ca.crt EXONODE_TOKEN_FILE=$PWD/credentials/ci.token
import_authority credentials/ca.crt
for host in host1 10.0.0.3; do
	export EXONODE_ADDR=$host:7482
	exonode submit --kind order.go --data '{}'
	PYTHONPATH=$ROOT/python PYTHONDONTWRITEBYTECODE=1 python3 -c 'import exonode; exonode.Client(source="py").submit("order.python", {})'
	node --input-type=module -e 'const { Client } = await import(process.env.ROOT + "/js/src/index.js");
		await new Client({ source: "js" }).submit("order.js", {}); process.exit(0)'
	browse https://$host:7482/ui/ | grep '<title>.*Exonode' >/dev/null || die "Chromium refuses $host"
done
export EXONODE_TOKEN_FILE=$PWD/credentials/ann.token
[ "$(exonode list --kind 'order.*' -o json | wc -l)" = 7 ] || die "an event is missing"
