#!/bin/sh
# Fails if the main module calls code with a known vulnerability. It needs https://vuln.go.dev, or a
# copy of that database: scripts/govulncheck.sh -db file:///PATH ./...
# govulncheck is built once into the user's cache directory and doesn't appear in go.mod.
set -eu
cd "$(dirname "$0")/.."
GOVULNCHECK=v1.11.0
tools=${EXONODE_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/exonode-tools}/govulncheck-$GOVULNCHECK
[ -x "$tools/govulncheck" ] || GOBIN=$tools GOFLAGS="${GOFLAGS-} -mod=mod" CGO_ENABLED=0 go install "golang.org/x/vuln/cmd/govulncheck@$GOVULNCHECK"
[ $# -gt 0 ] || set -- ./...
CGO_ENABLED=0 exec "$tools/govulncheck" "$@"
