. "$ROOT/test/manual/testdata/fixtures.sh"
HOSTS=4 production
refund first
exonode export --format binary --out shorter.bin
refund last

# The new cluster is on host4.
mkdir new
(cd new && exonode init --people ann,bob,cho)
cp new/cluster.json /etc/netns/host4/exonode
echo 'bootstrap-expect: 1' >>/etc/netns/host4/exonode/config.yaml
at host4 systemctl start exonode

run 'mkdir -p retired'
grep -qaF note-last retired/chain.bin
run 'list --from'
if grep -qF '{' "$OUT"; then die 'the check lists an event'; fi

# The guide's check notices a writer that was overlooked, and the step can be repeated.
refund overlooked
run 'list --from'
says overlooked
run 'mkdir -p retired'
grep -qaF note-overlooked retired/chain.bin
run 'list --from'
if grep -qF '{' "$OUT"; then die 'the check lists an event'; fi
refund unanchored
exonode export --format binary --out longer.bin

export EXONODE_ADDR=host4:7482 EXONODE_TOKEN_FILE=$PWD/new/credentials/ann.token
exonode ready --wait
run 'anchor tiles'
run 'backup verify'
run 'list --kind'
says "$(head -1 tiles/checkpoint | cut -c1-20)"
exonode export --format binary --out another.bin
healthy

# The auditor needs no cluster.
for host in host1 host2 host3 host4; do
	lose $host
done
rm -r tiles
run 'receipt verify'
says "$(sed -n 2p anchored.txt) entries"
[ "$(jq -r .principal receipt.json)" = ann ]

cp retired/chain.bin right.bin
LC_ALL=C sed s/note-last/note-lost/ right.bin >changed.bin
for wrong in shorter longer changed another; do
	cp $wrong.bin retired/chain.bin
	fails 1 'receipt verify'
done

# Another ledger fails even with its own trust file, and the receipt must come from the new ledger.
cp retired/trust.txt old-trust.txt
cp new-trust.txt retired/trust.txt
fails 1 'receipt verify'
cp right.bin retired/chain.bin
cp old-trust.txt retired/trust.txt
cp old-trust.txt new-trust.txt
fails 1 'receipt verify'
