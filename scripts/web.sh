#!/bin/sh
# Builds the verifier for browsers and Node.js in a directory, which it creates: verify.wasm, the
# files of client/web, and Go's wasm_exec.js, which must be from the same Go version as the .wasm
# file.
set -eu
dir=$1
cd "$(dirname "$0")/.."
go=${GO:-go}
mkdir -p "$dir"
# The result is committed, so it must not depend on the GOFLAGS of the Makefile or the user.
GOFLAGS=-trimpath GOOS=js GOARCH=wasm CGO_ENABLED=0 "$go" build -buildvcs=false -ldflags='-s -w -buildid=' -o "$dir/verify.wasm" ./client/web/wasm
cp client/web/*.js client/web/index.html client/web/package.json "$dir/"
root=$("$go" env GOROOT)
cp "$root/lib/wasm/wasm_exec.js" "$dir/"
cp "$root/LICENSE" "$dir/wasm_exec.LICENSE"
