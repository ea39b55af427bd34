#!/bin/sh
# Checks the workflows in .github with actionlint, in the version below. It is built once into the
# user's cache directory and doesn't appear in go.mod.
set -eu
cd "$(dirname "$0")/.."
ACTIONLINT=v1.7.12
scripts/require.sh shellcheck # without it, actionlint silently skips the workflows' scripts
tools=${EXONODE_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/exonode-tools}/actionlint-$ACTIONLINT
[ -x "$tools/actionlint" ] || GOBIN=$tools GOFLAGS="${GOFLAGS-} -mod=mod" CGO_ENABLED=0 go install "github.com/rhysd/actionlint/cmd/actionlint@$ACTIONLINT"
exec "$tools/actionlint" "$@"
