. "$ROOT/test/manual/testdata/fixtures.sh"
exonode init --people ann,bob,cho --kinds refund.issue --hosts host1,host2,host3 >/dev/null
hosts 3
distribute() {
	for host in host1 host2 host3; do
		[ "$host" = "${2-}" ] || install -D -m 600 "$1" "/etc/netns/$host/exonode/cluster.json"
	done
}
distribute cluster.json
serve='exonode serve --cluster /etc/exonode/cluster.json --data-dir /var/lib/exonode --bootstrap-expect 3 --mdns --api-listen :7482'
for host in host1 host2 host3; do
	spawn $host "$serve"
done
run 'authority --cluster cluster.json'
cmp ca.crt credentials/ca.crt
cp credentials/*.token .
export EXONODE_ADDR=host1:7482,host2:7482,host3:7482 EXONODE_TLS_CA=credentials/ca.crt EXONODE_TOKEN_FILE=ann.token
eventually voters 3

# A thief of the cluster file can pose as a node, but not as another site.
jq -r .authority.key cluster.json >stolen.key
echo '127.0.0.1 bank.example shop.host1' >>/etc/hosts
import_authority ca.crt
for name in shop.host1 bank.example; do
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=forged -CA ca.crt -CAkey stolen.key -days 30 \
		-keyout forged.key -out forged.crt -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth -addext subjectAltName=DNS:$name 2>/dev/null
	spawn thief 'openssl s_server -accept 127.0.0.1:8443 -cert forged.crt -key forged.key -www'
	await thief ACCEPT
	accepted=
	if curl -fsS --cacert ca.crt https://$name:8443 >/dev/null; then accepted+=curl; fi
	if browse https://$name:8443 | grep s_server >/dev/null; then accepted+=chromium; fi
	stop thief TERM
	echo "$name:$accepted" >>accepted
done
[ "$(xargs <accepted)" = 'shop.host1:curlchromium bank.example:' ] || die "forged certificates: $(<accepted)"

# The replacement cuts no client off.
echo '10.0.0.2 ledger.example.com' >>/etc/hosts
spawn client 'while true; do for host in host1 host2 10.0.0.3; do curl -fsS --cacert credentials/ca.crt https://$host:7482/livez; done; done'
run rotate-authority
distribute cluster-new.json host3
names_host3() { exonode status | grep 'Copy the cluster file of host[12] to host3'; }
eventually names_host3
distribute cluster-new.json
run 'authority --cluster cluster-new.json'
for host in host1 host3 ledger.example.com; do
	eventually curl -fsS --cacert ca.crt https://$host:7482/livez
done
browse https://host1:7482/ui/ | grep '<title>.*Exonode' >/dev/null || die 'Chromium refuses the cross-signed certificate'
kill -0 "${started[client]}" || die "a client of the old authority was cut off: $(tail -1 "$BLOCKS/client.log")"
stop client TERM
export EXONODE_TLS_CA=ca.crt
exonode list --workspace system --kind boot.config -o json | grep 'added authority.*ledger.example.com' >/dev/null

# A stale file is refused: by a rotation of the secret, by a running node, and at a start.
if exonode cluster rotate-secret --cluster cluster.json --out sibling.json 2>"$OUT"; then die "the authority has forked"; fi
says 'cluster.json is out of date'
install -m 600 cluster.json /etc/netns/host3/exonode/cluster.json
await host3 "doesn't follow the one in use"
curl -fsS --cacert ca.crt https://host3:7482/livez
stop host3 TERM
spawn host3 "$serve"
await host3 'clients would be locked out'
distribute cluster-new.json

# Host 3 changes to a certificate that has only names. Commands still reach it.
mv ca.crt cluster-ca.crt
certificate tls
cp tls.crt tls.key /etc/netns/host3/exonode
cat cluster-ca.crt >>ca.crt
start host3 --tls-cert
export EXONODE_ADDR=host1:7482
reached() { exonode status --details >"$OUT" && says 'host3:7482' && ! grep api_unreachable "$OUT"; }
eventually reached
