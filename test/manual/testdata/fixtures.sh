# Set-up that the guides for operators share: three hosts with the package, and the files of the people who run them.

# certificate NAME writes NAME.crt and NAME.key for all hosts, from a private authority.
certificate() {
	local key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
	[ -e ca.crt ] || openssl req -x509 "${key[@]}" -subj /CN=authority -keyout ca.key -out ca.crt 2>/dev/null
	openssl req -x509 "${key[@]}" -subj "/CN=$1" -CA ca.crt -CAkey ca.key -keyout "$1.key" -out "$1.crt" \
		-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost,DNS:host1,DNS:host2,DNS:host3,DNS:host4 2>/dev/null
}

# equip N creates N hosts after `exonode init`. Each has its own /etc/exonode, with the cluster file and a certificate.
equip() {
	local i
	hosts "$1"
	cp credentials/*.{token,key} .
	certificate tls
	for i in $(seq "$1"); do
		mkdir -p "/etc/netns/host$i/exonode" # ip netns exec mounts it on /etc/exonode
		cp cluster.json tls.crt tls.key "$ROOT"/deploy/package/config.yaml "/etc/netns/host$i/exonode"
		touch "/etc/netns/host$i/exonode/hooks.yaml"
	done
}

# systemctl VERB exonode stands in for systemd on a host. It runs the command of the package's unit.
systemctl() {
	local pid=/run/$HOSTNAME.pid command
	if [ "$1" != start ]; then
		kill "$(<"$pid")"
		tail -s 0.1 -f --pid "$(<"$pid")" /dev/null
	fi
	if [ "$1" != stop ]; then
		read -ra command < <(sed -n 's|^ExecStart=/usr/bin/||p' "$ROOT/deploy/package/exonode.service")
		"${command[@]}" >>"$BLOCKS/$HOSTNAME.service.log" 2>&1 </dev/null &
		echo $! >"$pid"
	fi
}

# at HOST COMMAND... is like on, but also corrects the shell's idea of the host's name.
at() { on "$1" eval "HOSTNAME=$1; $(printf '%q ' "${@:2}")"; }

# production [SETTING...] starts a cluster as deploy.md leaves it, and makes Ann the caller. HOSTS=4 adds a spare host.
production() {
	local host
	printf '%s\n' 'ann bob cho' '' 'refund.issue if amount > 1000' 1 yes 'host1 host2 host3 host4' | script -qec 'exonode init' /dev/null >/dev/null
	equip "${HOSTS:-3}"
	export EXONODE_API_LISTEN=0.0.0.0:7482 EXONODE_TLS_CERT=/etc/exonode/tls.crt EXONODE_TLS_KEY=/etc/exonode/tls.key
	export EXONODE_ADDR=host1:7482,host2:7482,host3:7482 EXONODE_TLS_CA=$PWD/ca.crt EXONODE_TOKEN_FILE=$PWD/ann.token
	for host in host1 host2 host3; do
		printf '%s\n' 'seeds: [host1, host2, host3]' 'bootstrap-expect: 3' "$@" >>/etc/netns/$host/exonode/config.yaml
		at $host systemctl start exonode
	done
	exonode ready --wait
	final
}

# final waits until every entry so far is final.
final() { exonode checkpoint --size "$(exonode head -o json | jq .size)" >/dev/null; }

# refund ID [FLAG...] records an event that needs no approval, and prints its sequence.
refund() {
	exonode submit --token-file ci.token --kind refund.issue --id "$1" --data "{\"amount\": 1, \"note\": \"note-$1\"}" "${@:2}" |
		grep -oP 'sealed as entry \K\d+'
}

# has ID checks that the chain has a refund.
has() { exonode list --kind refund.issue -o json | grep -F "\"$1\"" >/dev/null; }

# voters N checks that the cluster has that many members, all of which vote.
voters() {
	exonode status --details >"$OUT" || [ $? = 4 ]
	[ "$(grep -cE '^host[0-9] ' "$OUT")" = "$1" ] && [ "$(grep -cE '^host[0-9] +\w+ +(leader|voter) +alive' "$OUT")" = "$1" ]
}

# lose HOST kills a host's service, and empties its disk.
lose() {
	kill -9 "$(<"/run/$1.pid")"
	tail -s 0.1 -f --pid "$(<"/run/$1.pid")" /dev/null
	find "$TMPDIR/$1" -mindepth 1 -delete
}

# approve has Bob approve the request that the last output names, with the page's command.
approve() {
	replace 'approve 57' "approve $(found 'request \K\d+')"
	answer 'approve 57' y
}

# archiving [SETTING...] starts a production cluster with an archive in /mnt/share/archive, which has the refund "first".
archiving() {
	export EXONODE_SEGMENT_AGE=2s
	mkdir -p /mnt
	mount -t tmpfs share /mnt
	mkdir -p /mnt/share/archive
	production 'archive: /mnt/share/archive' "$@"
	refund first
	eventually archived first
}

# archived ID checks that the archive in /mnt/share/archive has a refund.
archived() {
	exonode export --archive /mnt/share/archive --out "$TMPDIR/archived.jsonl" && grep -qF "note-$1" "$TMPDIR/archived.jsonl"
}

# evicted HOST checks that a host has deleted its first segment.
evicted() {
	local entries=$TMPDIR/$1/ledger/entries
	compgen -G "$entries/0000000000000000-*.archived" && ! compgen -G "$entries/0000000000000000-*.payloads"
}

# outgrow NAME appends enough events for nodes to delete the segments that they have closed.
outgrow() {
	seq 5000 | jq -c --arg name "$1" '{kind: "refund.issue", id: "\($name)-\(.)", data: {amount: 1}}' |
		exonode submit --token-file ci.token --file - >/dev/null
}

# hand_over follows "After a restore or a recovery" in archive.md. The archive must have the refund "missed", which the
# new cluster lacks.
hand_over() {
	run old-history.jsonl
	grep -qF note-missed old-history.jsonl
	answer take-archive y
	says 'now belongs'
	eventually move_named_objects
	grep -q . <(find /var/backups/old-history -name '*.headers')
	if archived missed; then die "the archive still has the old history"; fi
	refund later
	eventually archived later
	exonode verify
}

# move_named_objects moves the objects that status names out of the archive. It fails until status reports no alarm.
move_named_objects() {
	local object
	exonode status >"$BLOCKS/status" && return
	for object in $(grep -oP '\w+/segments/[\w-]+(?=\.payloads)' "$BLOCKS/status"); do
		if [ -e "/mnt/share/archive/$object.payloads" ]; then
			replace CHAIN/segments/NAME "$object"
			run 'mv /mnt'
		fi
	done
	cat "$BLOCKS/status"
	return 1
}
