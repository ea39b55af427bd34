#!/usr/bin/env bash
# Prints the released commits, oldest first.
set -euo pipefail
awk 'NF && !/^#/ {print $1}' "$(dirname "$0")/../test/kit/releases/list.txt"
