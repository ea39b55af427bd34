#!/usr/bin/env bash
# The functions with which the scripts in testdata follow a page. TEXT selects the first block that contains it and hasn't
# been used, or else the last one that has. The script ends at the first command that fails.
set -eEuo pipefail
trap 'echo "${BASH_SOURCE[0]##*/}:$LINENO: failed: $BASH_COMMAND" >&2' ERR
shopt -s inherit_errexit

# These directories are empty or disposable copies, so that a page can write to them.
ip link set lo up
for dir in /run /var/lib /var/backups; do
	mount -t tmpfs none $dir
done
mkdir /run/etc /run/etc.work /var/lib/exonode
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc.work none /etc
mkdir -p /etc/exonode

OUT=$BLOCKS/output # has the output of the last block that ran
declare -A replaced=() started=()

die() {
	echo "$*" >&2
	exit 1
}

# replace WORD VALUE makes later blocks use a value that a reader would fill in, such as the number of a request.
replace() { replaced[$1]=$2; }

# pick TEXT sets block to a block's file name, and text to its contents.
pick() {
	local file word
	block=
	for file in $(grep -lF -- "$1" "$BLOCKS"/*.block || true); do
		block=${file%.block}
		[ -e "$block.used" ] || break
	done
	[ -n "$block" ] || die "no block contains: $1"
	touch "$block.used"
	text=$(<"$block.block")
	for word in "${!replaced[@]}"; do
		text=${text//"$word"/"${replaced[$word]}"}
	done
}

# shown BLOCK checks that the output is what the page shows after a block, if it shows any.
shown() { [ ! -e "$1.shows" ] || "$COMPARE" compare "$1.shows" <"$OUT"; }

# save TEXT FILE writes a block to a file.
save() {
	pick "$1"
	echo "$text" >"$2"
}

# run TEXT runs a block in this shell, so its variables remain.
run() {
	pick "$1"
	echo "\$ $text"
	exec 8>&1
	trap 'cat "$OUT" >&8' EXIT
	eval "$text" >"$OUT" 2>&1
	trap - EXIT
	cat "$OUT"
	shown "$block"
}

# fails STATUS TEXT runs a block, whose last command must exit with a status other than 0.
fails() {
	local status=0
	pick "$2"
	echo "\$ $text"
	bash -ec "$text" >"$OUT" 2>&1 || status=$?
	cat "$OUT"
	[ "$status" = "$1" ] || die "the status is $status, want $1"
	shown "$block"
}

# answer TEXT ANSWER... runs a block on a terminal, and types a line for each question.
answer() {
	pick "$1"
	shift
	echo "\$ $text"
	printf '%s\n' "$@" | SHELL=/bin/bash script -qec "set -e; $text" /dev/null | tr -d '\r' | tee "$OUT"
}

# eventually COMMAND... repeats a command until it succeeds, as a reader would while a cluster settles.
eventually() {
	local end=$((SECONDS + 60))
	while true; do
		(set -e && "$@") >"$BLOCKS/eventually.log" 2>&1 & # in a condition, set -e would have no effect
		wait $! && return
		[ $SECONDS -lt $end ] || die "never succeeded: $*"
		sleep 0.2
	done
}

# healthy waits until status reports no alarm, and fails with the last report otherwise.
healthy() {
	local end=$((SECONDS + 90)) # a node may need a minute to notice a change of the archive
	until exonode status >"$OUT" 2>&1; do
		[ $SECONDS -lt $end ] || die "the cluster isn't healthy: $(<"$OUT")"
		sleep 0.5
	done
}

# conclude runs after each script. A cluster that still runs must be healthy.
conclude() {
	if pgrep -f '(^|/)exonode serve' >/dev/null; then
		healthy
	fi
}

# says PATTERN checks the last output against an extended regular expression.
says() { grep -qE -- "$1" "$OUT" || die "the output lacks: $1"; }

# found PATTERN prints the first match of a Perl regular expression in the last output.
found() { grep -m1 -oP -- "$1" "$OUT"; }

# spawn NAME COMMANDS runs commands in the background, as in another terminal. If NAME is a host, they run there.
spawn() {
	local on=()
	[ ! -e "/run/netns/$1" ] || on=(on "$1")
	echo "$1\$ $2"
	: >"$BLOCKS/$1.log"
	set -m # gives the job its own process group, which can be interrupted
	"${on[@]}" bash -ec "$2" >"$BLOCKS/$1.log" 2>&1 </dev/null &
	set +m
	started[$1]=$!
}

# start NAME TEXT is like spawn, for a block.
start() {
	pick "$2"
	spawn "$1" "$text"
	echo "$block" >"$BLOCKS/$1.started"
}

# await NAME PATTERN waits until a background job prints a matching line. Its output becomes the last output.
await() {
	grep -qE -- "$2" < <(tail -n +1 -s 0.1 -f --pid "${started[$1]}" "$BLOCKS/$1.log") || die "$1 ended without printing: $2"
	cp "$BLOCKS/$1.log" "$OUT"
}

# finish NAME [STATUS] waits for the end of a block that start began, and checks its status and output.
finish() {
	local status=0
	wait "${started[$1]}" || status=$?
	cp "$BLOCKS/$1.log" "$OUT"
	[ $status = "${2-0}" ] || die "$1 ended with status $status"
	shown "$(<"$BLOCKS/$1.started")"
}

# stop NAME [SIGNAL] ends a background job, by default like Ctrl-C, and waits until all of its processes are gone.
stop() {
	local pids pid
	pids=$(pgrep -g "${started[$1]}")
	kill -s "${2-INT}" -- "-${started[$1]}"
	for pid in $pids; do
		tail -s 0.1 -f --pid "$pid" /dev/null
	done
}

# dev FLAG... starts a local cluster in the directory cluster, and waits until it is ready.
dev() {
	spawn dev "exonode dev --data-dir cluster $*"
	await dev Ctrl-C
}

# demo_policy writes the policy of the guide "Require approval" to policy.yaml.
# shellcheck disable=SC2016 # the backquotes are Markdown
demo_policy() { sed -n '/^```yaml$/,/^```$/{/^```/!p}' "$ROOT/docs/govern/require-approval.md" >policy.yaml; }

# demo starts that guide's cluster, and enters the directory with its tokens and keys.
demo() {
	demo_policy
	dev --policy policy.yaml
	cd cluster/credentials
}

# hosts N creates host1 to hostN on one link, on which this shell is too. Each has its own /var/lib/exonode.
hosts() {
	local i
	ip link add link0 type bridge mcast_snooping 0
	ip addr add 10.0.0.254/24 dev link0
	ip link set link0 up
	for i in $(seq "$1"); do
		ip netns add "host$i"
		ip link add "to$i" master link0 up type veth peer name eth0 netns "host$i"
		ip -n "host$i" addr add "10.0.0.$i/24" dev eth0
		ip -n "host$i" link set eth0 up
		ip -n "host$i" link set lo up
		echo "10.0.0.$i host$i" >>/etc/hosts
		mkdir "$TMPDIR/host$i"
	done
}

# on HOST COMMAND... runs a command on a host. The command may be run or fails, but its variables are lost.
on() {
	# shellcheck disable=SC2016 # the inner shell expands them
	ip netns exec "$1" unshare --uts bash -euc "$(declare -f; declare -p OUT replaced)"'
		hostname "$1" && mount --bind "$TMPDIR/$1" /var/lib/exonode && shift && "$@"' - "$@"
}

# covered TEXT SCRIPT is for a block that another script in testdata runs. It checks that the script has the text.
covered() {
	pick "$1"
	grep -qF -- "$1" "$ROOT/test/manual/testdata/$2" || die "$2 doesn't run: $1"
}

# elsewhere TEXT FILE is for a block that can't run here. It checks that a file of the repository has each of its commands.
elsewhere() {
	local line
	pick "$1"
	while read -r line; do
		grep -qF -- "$line" "$ROOT/$2" || die "$2 doesn't run: $line"
	done < <(sed -E 's/ +#.*//' "$block.block")
}

# import_authority FILE makes Chromium trust an authority, as a person's import does.
import_authority() {
	mkdir -p "$HOME/.pki/nssdb"
	certutil -d "sql:$HOME/.pki/nssdb" -N --empty-password
	certutil -d "sql:$HOME/.pki/nssdb" -A -t C,, -n authority -i "$1"
}

# browse URL prints a page as Chromium has it. A refused certificate gives an error page.
browse() {
	chromium --headless --no-sandbox --disable-gpu --disable-background-networking --disable-component-update \
		--user-data-dir="$(mktemp -d)" --timeout=20000 --dump-dom "$1" 2>/dev/null >"$BLOCKS/page.html" || true
	cat "$BLOCKS/page.html"
}
