#!/usr/bin/env bash
# Prints a directory with MinIO and DuckDB, for make s3-test. Debian has neither, so micromamba installs them from
# conda-forge, once.
set -euo pipefail
cd "$(dirname "$0")/.."

prefix=$PWD/bin/s3
if [ ! -x "$prefix/bin/minio" ]; then
	command -v micromamba >/dev/null || { echo 'micromamba is not installed' >&2; exit 1; }
	micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge \
		minio-server=2025.01.20.14.49.07 duckdb-cli=1.5.1 duckdb-extension-httpfs=1.5.1 >&2
fi
echo "$prefix/bin"
