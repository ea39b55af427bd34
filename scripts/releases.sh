#!/usr/bin/env bash
# Prints the released commits, oldest first.
set -euo pipefail
awk 'NF && !/^#/ {print $1}' "$(dirname "$0")/../internal/testkit/releases/list.txt"
