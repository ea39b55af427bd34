#!/usr/bin/env bash
# Prints a directory with Traefik, for .ci/nightly proxy. Debian has none, so micromamba installs it from conda-forge, once.
# Passive health checks need version 3.6.
set -euo pipefail
cd "$(dirname "$0")/.."

prefix=$PWD/bin/traefik
echo "$prefix/bin"
if command -v traefik >/dev/null || [ -x "$prefix/bin/traefik" ]; then
	exit 0
fi
command -v micromamba >/dev/null || { echo 'micromamba is not installed' >&2; exit 1; }
micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge 'traefik>=3.6' >&2
