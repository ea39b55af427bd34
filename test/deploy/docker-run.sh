#!/bin/bash
# Stands in for `docker run` on a host of a test's network. The container has the image's files and user, its own
# processes, and its own network behind NAT. It stays in the foreground, and has no limit on memory.
#
# IMAGE is a directory with the image's layer. ENGINE is a directory for this host's containers and volumes.
set -eu

if [ "$1" = run ]; then
	exec 9</proc/self/ns/net
	exec unshare --net --mount --pid --fork --kill-child --mount-proc "$0" inside "${@:2}"
fi
[ "$1" = inside ] || { echo "unknown command $1" >&2; exit 125; }
shift

host() { nsenter --net=/proc/self/fd/9 "$@"; }

number=1
until mkdir "$ENGINE/$number" 2>/dev/null; do number=$((number + 1)); done
root=$ENGINE/$number subnet=172.17.$number
cp -a "$IMAGE/." "$root"
mkdir "$root/proc" "$root/dev"
touch "$root/.dockerenv" "$root/dev/null"
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --bind /dev/null "$root/dev/null"

ip link add eth0 type veth peer name "veth$number" netns /proc/self/fd/9
ip addr add "$subnet.2/24" dev eth0
ip link set lo up
ip link set eth0 up
ip route add default via "$subnet.1"
host ip addr add "$subnet.1/24" dev "veth$number"
host ip link set "veth$number" up
host sh -c 'cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 1 >conf/all/route_localnet'
host iptables -w -t nat -A POSTROUTING -s "$subnet.2" -j MASQUERADE
host iptables -w -t nat -A POSTROUTING -s 127.0.0.1 -d "$subnet.2" -j MASQUERADE

# publish takes [ADDRESS:]PORTS:PORTS[/PROTOCOL].
publish() {
	local protocol=tcp address outer inner port chain
	[[ $1 != */* ]] || protocol=${1#*/}
	[[ $1 == *:*:* ]] || set -- "$(host ip -4 -o addr show eth0 | grep -Po 'inet \K[0-9.]+'):$1"
	IFS=: read -r address outer inner <<<"${1%/*}"
	for port in $(seq "${outer%-*}" "${outer#*-}"); do
		for chain in PREROUTING OUTPUT; do
			host iptables -w -t nat -A $chain -p "$protocol" -d "$address" --dport "$port" \
				-j DNAT --to "$subnet.2:$((port - ${outer%-*} + ${inner%-*}))"
		done
	done
}

# volume takes SOURCE:PATH[:ro]. A new named volume begins as a copy of the image's directory.
volume() {
	local source path mode
	IFS=: read -r source path mode <<<"$1"
	if [[ $source != /* ]]; then
		source=$ENGINE/$source
		[ -d "$source" ] || cp -a "$root$path" "$source"
	fi
	if [ -f "$source" ]; then touch "$root$path"; else mkdir -p "$root$path"; fi
	mount --bind -o "${mode:-rw}" "$source" "$root$path"
}

access=rw
while [ "$1" != "$IMAGE" ]; do
	case $1 in
	--rm | --detach) ;;
	--name | --restart | --stop-timeout | --memory | --cap-drop) shift ;;
	--read-only) access=ro ;;
	--publish) publish "$2" && shift ;;
	--volume) volume "$2" && shift ;;
	*) echo "unknown flag $1" >&2 && exit 125 ;;
	esac
	shift
done
mount -o "remount,bind,$access" "$root"
exec env -i PATH=/usr/bin unshare --root="$root" --wd=/etc/exonode --setuid 65532 --setgid 65532 exonode "${@:2}" 9<&-
