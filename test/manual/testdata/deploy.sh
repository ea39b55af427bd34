. "$ROOT/test/manual/testdata/fixtures.sh"
run 'exonode init'
equip 4

# The status is 4 for warnings, such as one about this machine's clock.
pick 'exonode check'
on host1 bash -c "$text" >"$OUT" 2>&1 || [ $? = 4 ] || die "$(<"$OUT")"
for host in host1 host2 host3; do
	start $host 'serve --cluster /etc/exonode/cluster.json --data-dir /var/lib/exonode --bootstrap-expect 3'
done
eventually run 'export EXONODE_ADDR'
run 'export EXONODE_ADDR'
run 'curl'
says '"sequence":'

start host4 '--seeds host1'
eventually voters 4

# This shell is the host without a node, and a directory stands in for the bucket.
# From here on, systemctl runs the command of a unit with only the settings in backup.env.
systemctl() {
	local settings command
	mapfile -t settings </etc/exonode/backup.env
	command=$(sed -n 's|^ExecStart=/usr/bin/||p' "$ROOT/deploy/package/$3.service")
	spawn writer "$(printf '%q ' env -i "PATH=$PATH" "${settings[@]}" sh -c "exec $command")"
}
echo exonode-backup:x:64000: >>/etc/group
cp ann.token backup.token
age-keygen -o backup.key
replace age1... "$(age-keygen -y backup.key)"
replace s3://acme-backups/exonode /var/backups/exonode
save LOCATION= /etc/exonode/backup.env
grep -qx LOCATION=/var/backups/exonode /etc/exonode/backup.env
run 'systemctl enable'
await writer 'up to date'
exonode backup verify /var/backups/exonode --identity backup.key
