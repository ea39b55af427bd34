#!/usr/bin/env bash
# Measures the disk, memory and network that three nodes use for a million events. Needs Linux, with
# unshare and ip. Usage: scripts/sizing.sh BINARY [EVENTS]
set -euo pipefail
# In a network namespace, the ports are free, and loopback carries only this cluster's traffic.
[ -n "${SIZING_ISOLATED:-}" ] || SIZING_ISOLATED=1 exec unshare --map-root-user --net "$0" "$@"
ip link set lo up
exonode=$(realpath "$1") events=${2:-1000000}
unset "${!EXONODE_@}"
dir=$(mktemp -d) pids=()
trap 'kill "${pids[@]}"; wait; rm -rf "$dir"' EXIT
cd "$dir"

"$exonode" init --name sizing --environment development --principals=false --out cluster.json >/dev/null
for n in 1 2 3; do
	"$exonode" serve --name n$n --data n$n --bootstrap-expect 3 --seeds 127.0.0.1:7480 \
		--peer-listen 127.0.0.$n:7480 --gossip-listen 127.0.0.$n:7481 --api-listen 127.0.0.$n:7482 2>n$n.log &
	pids+=($!)
done
until "$exonode" status >/dev/null 2>&1; do
	[ $SECONDS -lt 60 ] || { tail n?.log; exit 1; }
	sleep 1
done

traffic() { awk '$1 == "lo:" {print $2}' /proc/net/dev; }
report() {
	echo "$1, in MB:"
	for n in 1 2 3; do
		du -sB1 n$n/raft n$n/ledger | cat - <(du -sB1 n$n) "/proc/${pids[n - 1]}/status" | awk -v n=n$n '
			$2 ~ /^n[0-9]/ {disk[$2] = $1 / 1e6}
			$3 == "kB" {memory[$1] = $2 * 1024 / 1e6}
			END {
				printf "  %s: disk %.0f (raft %.0f, ledger %.0f), memory %.0f (program file %.0f), peak %.0f\n",
					n, disk[n], disk[n "/raft"], disk[n "/ledger"], memory["VmRSS:"], memory["RssFile:"], memory["VmHWM:"]
			}'
	done
}

before=$(traffic)
sleep 10
echo "idle network: $((($(traffic) - before) / 10000)) kB per second"
report 'empty'

leader=$(grep -l msg=leading n?.log | head -n 1)

# Each payload has 256 bytes, 207 of them random, so that compression gains little.
before=$(traffic)
head -c $((events * 207 * 3 / 4 + 3)) /dev/urandom | base64 -w 207 | awk -v n="$events" 'NR <= n {
	printf "{\"kind\":\"artifact.store\",\"source\":\"urn:sizing\",\"id\":\"%d\",", NR
	printf "\"data\":{\"hash\":\"%s\",\"size\":10,\"content_type\":\"text/plain\"}}\n", $0
}' | "$exonode" submit --file - --addr "127.0.0.${leader:1:1}:7482"
sleep 10 # for the followers and compactions
echo "network, from the client and between the nodes: $((($(traffic) - before) / 1000000)) MB"
report "after $events events"
