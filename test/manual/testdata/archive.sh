. "$ROOT/test/manual/testdata/fixtures.sh"
export EXONODE_SEGMENT_AGE=2s
production
mkdir -p /mnt
mount -t tmpfs share /mnt
mkdir -p /mnt/share/archive
first=$(refund first)
for host in host1 host2 host3; do
	at $host run 'archive: /mnt'
	exonode ready --wait
done
archived() { grep -q . <(find /mnt/share/archive -name '*.payloads'); }
eventually archived
exonode status >"$OUT" || true
says /mnt/share/archive

replace 90d 1s
at host1 run local-window
exonode ready --wait
seq 5000 | jq -c '{kind: "refund.issue", id: "many-\(.)", data: {amount: 1}}' | exonode submit --token-file ci.token --file - >/dev/null
evicted() { ! grep -q . <(find "$TMPDIR/host1" -name '0000000000000000-*.payloads'); }
eventually evicted
EXONODE_ADDR=host1:7482 exonode get "$first" >"$OUT"
says note-first

mkdir -p /var/backups
mount -t tmpfs backups /var/backups
exonode backup --series /var/backups/exonode >/dev/null
rm /mnt/share/archive/*/segments/0000000000000000-*.payloads
exonode cluster scrub >/dev/null || true
run refill-archive
says 'no missing or damaged object'

run take-archive
says 'already belongs'
