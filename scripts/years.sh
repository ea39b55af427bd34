#!/usr/bin/env bash
# Tells the ten-year story: years.sh SEEDS "STORY..." [FLAG...]
#
# SEEDS is one number, or a range such as 1-3. Each story and seed gets a process of its own, since the story measures
# its heap. The removals run only with the first seed.
set -euo pipefail
cd "$(dirname "$0")/.."
first=${1%-*}
last=${1#*-}
read -ra stories <<<"$2"
shift 2

dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
trap 'exit 130' INT TERM HUP
"${GO:-go}" test -vet=off -ldflags='-s -w' -c -o "$dir/years.test" ./cmd/exonode/internal/years

# tell runs one story with one seed, and prints its diary: tell STORY SEED [FLAG...]
tell() {
	local log=$dir/$1-$2.log status=0
	TMPDIR=$dir "$dir/years.test" -test.v -test.timeout 1h -test.run "^Test$1" -seed "$2" "${@:3}" >"$log" 2>&1 || status=1
	grep -q '^--- PASS' "$log" || status=1 # a name may match no test
	if [ $status != 0 ]; then
		echo "To repeat it: make years SEEDS=$2 STORIES=$1" >>"$log"
	fi
	cat "$log"
	return $status
}
export dir
export -f tell

# A story waits for its nodes about half of the time, so four run together.
for story in "${stories[@]}"; do
	for ((seed = first; seed <= last; seed++)); do
		if [[ $story != Removals* || $seed = "$first" ]]; then
			echo "$story $seed $*"
		fi
	done
done | sed 's/ $//' | xargs -P 4 -L 1 bash -c 'tell "$@"' tell
