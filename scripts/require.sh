#!/bin/sh
# Fails with a hint if one of the given programs is missing, so that no check is skipped unnoticed.
for program in "$@"; do
	command -v "$program" >/dev/null || {
		echo "$program is not installed. On Debian, run: .ci/install $*" >&2
		exit 1
	}
done
