. "$ROOT/test/manual/testdata/fixtures.sh"
export EXONODE_SEGMENT_AGE=2s
production
mkdir -p /mnt
mount -t tmpfs share /mnt
mkdir -p /mnt/share/archive
first=$(refund first)
for host in host1 host2 host3; do
	at $host run 'archive: /mnt/share'
	exonode ready --wait
done
eventually archived first
exonode status >"$OUT" || true
says /mnt/share/archive

replace 90d 1s
at host1 run 'local-window: '
exonode ready --wait
outgrow many
eventually evicted host1
EXONODE_ADDR=host1:7482 exonode get "$first" >"$OUT"
says note-first

mkdir -p /var/backups
mount -t tmpfs backups /var/backups
exonode backup --series /var/backups/exonode >/dev/null
rm /mnt/share/archive/*/segments/0000000000000000-*.payloads
exonode cluster scrub >/dev/null || true
run 'refill-archive --from'
says 'no missing or damaged object'

run take-archive
says 'already belongs'

covered old-history.jsonl fixtures.sh
covered 'mv /mnt' fixtures.sh
covered 'mc rm --versions' ../../s3/archive_test.go
covered "sed -i '/^local-window" procedures/move-archive.sh
covered 'cp -a' procedures/move-archive.sh
covered 'archive: /mnt/new' procedures/move-archive.sh
covered refill-archive procedures/move-archive.sh
covered 'archive: "off"' procedures/leave-archive.sh
