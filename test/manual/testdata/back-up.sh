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
# The status now reports the damaged series, until there is a new backup.
exonode status && die 'the status hides a failed verification'
exonode backup --out mended.backup
exonode backup verify mended.backup

# A full disk gives a clear error, and the writer deletes nothing to make room.
small=/var/backups/small
mkdir $small
mount -t tmpfs -o size=2m small $small
spawn roomy "exonode backup follow $small/store"
await roomy 'up to date'
stop roomy
sha256sum $small/store/series-* $small/store/*/{data,index}/*/* >small.sums
head -c 3M /dev/zero >$small/filler && die 'the disk is not full'
spawn full "exonode backup follow $small/store --every 1s --keep 4s"
await full 'is full: free some space'
refund unsaved
await full 'will try again.*is full: free some space'
stop full
sha256sum --check --quiet small.sums
exonode backup verify $small/store --trust trust.txt
exonode backup unfollow $small/store
