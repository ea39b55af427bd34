#!/usr/bin/env bash
# Draws the pictures in docs/img again: the named ones, or all. A picture stays as it is if its test fails.
#
#   test/console/pictures.sh BINARY [FILE...]
set -euo pipefail

binary=$(realpath "$1")
shift
cd "$(dirname "$0")/../../docs/img"
[ $# -gt 0 ] || set -- *
for program in pngquant fc-list npm; do
	../../scripts/require.sh "$program"
done
if ! fc-list --quiet Inter; then
	echo "install the font Inter first (on Debian: fonts-inter)" >&2
	exit 1
fi

shots=$(mktemp -d)
trap 'rm -rf "$shots"' EXIT

# draw FILE TEST SHOT runs a test, and keeps one of its pictures. A palette makes a screenshot much smaller.
draw() {
	"${GO:-go}" test -C ../../test/console -vet=off -ldflags='-s -w' -count=1 -run "^$2\$" . -args -binary="$binary" -shots="$shots" -pictures
	case $1 in
	*.png) pngquant --force --nofs --strip --output "$1" "$shots/$3" ;;
	*) cp "$shots/$3" "$1" ;;
	esac
	wc -c "$1"
}

for file; do
	case $file in
	application-log.png) draw "$file" TestExampleApplication example-guide-light.png ;;
	chaos-report.png) draw "$file" TestPictureOfReport report-light.png ;;
	console-events.png) draw "$file" TestImportedMonth explorer-entry-wide-light.png ;;
	console-lab.png) draw "$file" TestLab lab-split-wide-light.png ;;
	peers.svg) draw "$file" TestPictureOfPeers peers.svg ;;
	*)
		echo "no test draws $file: add one to $0" >&2
		exit 1
		;;
	esac
done
