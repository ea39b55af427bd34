. "$ROOT/test/manual/testdata/fixtures.sh"
production
run age-keygen
run 'trust export'
start writer 'backup follow'
await writer 'up to date'
stop writer
run 'backup verify'
run 'age -d'
exonode backup verify first.backup
run 'backup unfollow'
run 'backup --out'
run 'backup --series'
refund later
run 'backup --series'
[ "$(find /var/backups/daily -name '*.backup' | wc -l)" = 2 ]
exonode backup verify /var/backups/daily --trust trust.txt
exonode backup verify full.backup --trust trust.txt

rm /var/backups/daily/000000000000.backup
exonode backup verify /var/backups/daily && die 'a series without its first file passes'
rm /var/backups/exonode/*/data/000000/000000000-*
fails 1 'backup verify'
