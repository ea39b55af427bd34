# Guides: repair/restore.md
. "$ROOT/test/manual/testdata/fixtures.sh"
production

# consent has Bob approve the request that the last output names.
consent() { exonode request approve "$(found 'request \K\d+')" --yes --token-file bob.token --key-file bob.key; }

# erase SEQUENCE redacts an entry.
erase() {
	exonode redact --from "$1" --to $(($1 + 1)) --reason asked --yes >"$OUT" 2>&1 || says 'requires approval'
	consent
	exonode redact --erasure "$(found 'request \K\d+')" >/dev/null
}

# readable ID checks that the chain has a refund's payload.
readable() { exonode list --kind refund.issue -o json | grep -F "note-$1" >/dev/null; }

mistake=$(refund mistake)
older=$(refund older)
final
spawn writer 'exonode backup follow /var/backups/exonode --every 1s --keep 30d'
await writer 'up to date'
before=$(date -u +%FT%T.%NZ)
erase "$mistake"
erasure=$(exonode list --kind chain.erase --reverse -o json | jq .sequence)
refund later
newer=$(refund newer)
erase "$older"
erase "$newer"

stop writer
spawn writer 'exonode backup follow /var/backups/exonode --every 1s'
await writer 'up to date'
replace 2027-03-01T09:00:00Z "$before"
run --until
# The numbers are filled in by their surroundings, since a time may contain them too.
first=$(found 'all entries from \K\d+')
replace 'from 1200' "from $first"
replace '< 1200' "< $first"
replace '!= 1234' "!= $erasure"
run 'export --from'
run 'kind chain.redact'
[ "$(<erase-again.txt)" = "$older" ]

stop writer
for host in host1 host2 host3; do
	lose $host
done
replace 'restore /var/backups/exonode' "restore /var/backups/exonode --until $before"
on host1 run 'exonode restore'
start host1 'exonode serve'
for host in host2 host3; do
	start $host --seeds
done
eventually voters 3
readable older
fails 123 xargs
consent
run --preview
says chain.erase
run 'submit --file'
says '1 sealed, 0 duplicates, 0 refused'
readable mistake
readable later
if readable older || readable newer; then die "another erasure was undone"; fi

final
old=$(basename /var/backups/exonode/[0-9]*Z-*/)
spawn writer 'exonode backup follow /var/backups/exonode --every 1s --keep 30d'
await writer 'up to date'
rm -r "/var/backups/exonode/$old" "/var/backups/exonode/series-$old.backup"
exonode backup verify /var/backups/exonode >"$OUT"
says 'redacted +1'
