# Guides: repair/recover.md
. "$ROOT/test/manual/testdata/fixtures.sh"
production
refund common
final
at host3 systemctl stop exonode
fork=$(refund saved)
final
at host1 systemctl stop exonode
at host2 systemctl stop exonode

# host3 continues without the last event, so host1 has another history.
on host3 run 'site B'
at host3 systemctl start exonode
eventually has common
if has saved; then die "the chosen history has the other one's event"; fi

on host1 exonode export --data-dir /var/lib/exonode --from "$fork" --out saved.jsonl
exonode submit --file saved.jsonl >"$OUT"
says '1 sealed, 0 duplicates, 0 refused'
has saved
exonode submit --file saved.jsonl >"$OUT"
says '0 sealed, 1 duplicate, 0 refused'
