#!/usr/bin/env bash
# Fails if an importable package has changed incompatibly since the last release. CONTRIBUTING.md
# states the promise. apidiff and the commit's API are built once into the user's cache directory
# (override it with EXONODE_TOOLS). apidiff doesn't appear in go.mod.
set -euo pipefail
cd "$(dirname "$0")/.."

BASELINE=$(scripts/releases.sh | tail -n 1)
APIDIFF=v0.0.0-20261211212107-2c960c75c82f

module=$(go list -m)
tools=${EXONODE_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/exonode-tools}/apidiff-$APIDIFF
baseline=$tools/$BASELINE-$(go env GOVERSION GOOS GOARCH | paste -sd- -).api
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if ! git cat-file -e "$BASELINE^{commit}" 2>/dev/null; then
	echo "The API check needs commit $BASELINE, which this checkout lacks. In a shallow clone, run: git fetch --unshallow" >&2
	exit 1
fi
[ -x "$tools/apidiff" ] || GOBIN=$tools GOFLAGS="${GOFLAGS-} -mod=mod" CGO_ENABLED=0 go install "golang.org/x/exp/cmd/apidiff@$APIDIFF"

if [ ! -f "$baseline" ] || [ ! -f "$baseline.server" ]; then
	mkdir "$work/old"
	git archive "$BASELINE" | tar -xC "$work/old"
	(
		cd "$work/old"
		# Remove what isn't promised. apidiff itself ignores internal packages.
		rm -r scripts test
		go list -f '{{if eq .Name "main"}}{{.Dir}}{{end}}' ./... | while read -r dir; do rm "$dir"/*.go; done
		"$tools/apidiff" -m -w "$baseline.$$" "$module"
		"$tools/apidiff" -allow-internal -w "$baseline.server.$$" "$module/internal/nodeapi"
	)
	mv "$baseline.server.$$" "$baseline.server"
	mv "$baseline.$$" "$baseline"
fi

# changes prints the incompatible changes. apidiff exits with 0 even if it finds some.
changes() {
	"$tools/apidiff" -incompatible "$@" 2>"$work/errors" || {
		grep -v '^Ignoring internal package' "$work/errors" >&2
		exit 1
	}
}
changes -m "$baseline" "$module" >"$work/module"
changes -allow-internal "$baseline.server" "$module/internal/nodeapi" >"$work/moved"

broken=$(
	# A new RPC adds a method to the generated interfaces of its service, and a new rules version raises
	# gates.NewestRules. No user's program imports the lab's inner packages, or the interface for their faults.
	sed -E \
		-e '\#^- \./(faults|chaos(/(check|history|lab|report))?)\.#d' -e '\#^- \./membership\.Links\.#d' \
		-e '\#^- \./api/exonode/v1/exonodev1connect\.[[:alnum:]]+\.[[:alnum:]]+: added$#d' \
		-e '\#^- \./gates\.NewestRules: value changed #d' "$work/module"
	# Some types of package server are aliases of those in node/nodeapi, and apidiff doesn't follow an
	# alias into another package. So the second comparison checks their fields and methods. A name may
	# leave that package; the first comparison notices if server loses it.
	sed -E -e '/^- [[:alnum:]_]+: removed$/d' -e 's#^- #- ./server.#' "$work/moved"
)
if [ -n "$broken" ]; then
	printf 'Incompatible changes to the Go API since %s (see CONTRIBUTING.md):\n%s\n' "$BASELINE" "$broken" >&2
	exit 1
fi
echo "The Go API is compatible with $BASELINE."
