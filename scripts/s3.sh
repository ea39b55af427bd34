#!/usr/bin/env bash
# Prints a directory with MinIO, its client mc, SeaweedFS and DuckDB, for .ci/nightly s3. Debian lacks the servers, so micromamba
# installs all from conda-forge, once. DuckDB only loads extensions that its makers have signed, so httpfs comes from PyPI.
set -euo pipefail
cd "$(dirname "$0")/.."

duckdb=1.5.1
prefix=$PWD/bin/s3
if [ ! -e "$prefix/bin/httpfs.duckdb_extension" ] || [ ! -e "$prefix/bin/weed" ] || [ ! -e "$prefix/bin/mc" ]; then
	command -v micromamba >/dev/null || { echo 'micromamba is not installed' >&2; exit 1; }
	rm -rf "$prefix"
	micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge minio-server=2025.01.20.14.49.07 seaweedfs=4.18 \
		minio-client=2025.08.13.08.35.41 duckdb-cli=$duckdb >&2
	python3 -m venv "$prefix/venv"
	"$prefix/venv/bin/pip" install --quiet --no-deps --only-binary :all: --target "$prefix/httpfs" duckdb-extension-httpfs==$duckdb >&2
	mv "$prefix"/httpfs/*/extensions/v$duckdb/httpfs.duckdb_extension "$prefix/bin/"
fi
echo "$prefix/bin"
