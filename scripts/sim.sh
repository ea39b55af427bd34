#!/usr/bin/env bash
# Builds the simulation with its overlays, and runs one of its tests: sim.sh TEST [FLAG...]
#
# Seeds replay, unless REPLAY is "no". With the flag -bug or -bugs, the build has the bugs of test/planted.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}
test=$1
shift

overlays=()
case ${REPLAY:-yes} in
yes) overlays+=(-replay) ;;
no) overlays+=(-replay=false) ;;
*)
	echo 'REPLAY must be yes or no' >&2
	exit 2
	;;
esac
for flag in "$@"; do
	case $flag in -bug=?* | -bugs=?*) overlays+=(-planted) ;; esac
done

dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
"$go" run ./test/kit/simoverlay "${overlays[@]}" "$dir"
"$go" test -vet=off -ldflags='-s -w' -overlay "$dir/overlay.json" -c -o "$dir/sim.test" ./test/sim

if [ -z "$("$dir/sim.test" -test.list "^$test\$")" ]; then
	echo "test/sim has no $test" >&2
	exit 2
fi
mkdir -p bin/sim
TMPDIR=$dir "$dir/sim.test" -test.run "^$test\$" -timelines "$PWD/bin/sim" "$@"
