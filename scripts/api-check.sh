#!/usr/bin/env bash
# Fails if a package that the manual offers has changed incompatibly since the last release. CONTRIBUTING.md
# states the promise, and has the table of packages. apidiff and the release's API are built once into the
# user's cache directory (override it with EXONODE_TOOLS). apidiff doesn't appear in go.mod.
set -euo pipefail
cd "$(dirname "$0")/.."

BASELINE=$(scripts/releases.sh | tail -n 1)
APIDIFF=v0.0.0-20261211212107-2c960c75c82f

module=$(go list -m)
tools=${EXONODE_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/exonode-tools}/apidiff-$APIDIFF
baseline=$tools/$BASELINE-$(go env GOVERSION GOOS GOARCH | paste -sd- -)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if ! git cat-file -e "$BASELINE^{commit}" 2>/dev/null; then
	echo "The API check needs commit $BASELINE, which this checkout lacks. In a shallow clone, run: git fetch --unshallow" >&2
	exit 1
fi
[ -x "$tools/apidiff" ] || GOBIN=$tools GOFLAGS="${GOFLAGS-} -mod=mod" CGO_ENABLED=0 go install "golang.org/x/exp/cmd/apidiff@$APIDIFF"

# shellcheck disable=SC2016 # the backquotes are Markdown's
offered=$(sed -n '/^## The Go API/,/^## /s/^| \(`[^|]*\) |.*/\1/p' CONTRIBUTING.md | tr -d '`,')
mkdir -p "$baseline"
for package in $offered; do
	git cat-file -e "$BASELINE:$package" 2>/dev/null || continue # a new package has promised nothing yet
	released=$baseline/${package//\//-}.api
	if [ ! -f "$released" ]; then
		[ -d "$work/old" ] || git archive --prefix=old/ "$BASELINE" | tar -xC "$work"
		(cd "$work/old" && "$tools/apidiff" -w "$released.$$" "$module/$package")
		mv "$released.$$" "$released"
	fi
	# apidiff exits with 0 even if it finds changes. It prints each as "- NAME: WHAT".
	"$tools/apidiff" -incompatible "$released" "$module/$package" | sed "s|^- |$package |"
done >"$work/changes"

sed -E '/^(#|$)/d; s/$/:/' scripts/api-changes.txt >"$work/allowed"
if grep -vFf "$work/allowed" "$work/changes" >"$work/broken"; then
	printf 'Incompatible changes to the Go API since %s (see CONTRIBUTING.md):\n' "$BASELINE" >&2
	cat "$work/broken" >&2
	exit 1
fi
echo "The Go API of $(wc -w <<<"$offered") packages is compatible with $BASELINE."
