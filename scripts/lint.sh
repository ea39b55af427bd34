#!/usr/bin/env bash
# Lints the main module and the shell scripts. With --modules, it lints the nested modules instead.
# Tests are included, and so is code behind the build tags below.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD
tags=deploy,netns,proxy

# lint runs vet and staticcheck in a directory: lint DIR PACKAGES
lint() {
	echo "vet and staticcheck: $1/${2#./}${GOOS:+ ($GOOS)}"
	(cd "$1" && "${GO:-go}" vet -tags "$tags" "$2" && "$root/scripts/staticcheck.sh" -tags "$tags" "$2")
}

case ${1-} in
"")
	unformatted=$(git ls-files -z '*.go' | xargs -0 gofmt -l)
	if [ -n "$unformatted" ]; then
		printf 'gofmt would change:\n%s\n' "$unformatted" >&2
		exit 1
	fi
	scripts/require.sh shellcheck
	git ls-files -z '*.sh' .ci/functions .ci/install .ci/nightly .ci/run ':!*/testdata/*' | xargs -0 shellcheck --severity=warning
	lint . ./...
	GOOS=js GOARCH=wasm lint . ./client/web/...
	;;
--modules)
	# The Collector's dependencies take minutes to compile, so only .ci/nightly integrations builds it.
	for file in $(git ls-files '*/go.mod' ':!*/testdata/*' ':!test/integrations/otelcol/*'); do
		module=$(dirname "$file")
		# A module without code only pins the versions of other programs.
		[ -n "$(git ls-files "$module/*.go")" ] || continue
		lint "$module" ./...
		# Vet doesn't load a module's tools, so it misses a library that only they need.
		if grep -q '^tool ' "$file"; then
			"${GO:-go}" list -C "$module" -deps tool >/dev/null
		fi
	done
	;;
*)
	echo 'usage: scripts/lint.sh [--modules]' >&2
	exit 2
	;;
esac
