#!/usr/bin/env bash
# Says what this machine lacks for make demo and make test, before they spend minutes on compiling.
# Run it in the repository's root, with the git repository that the command reads, and further
# directories for its temporary files: ready.sh REPOSITORY [DIRECTORY...]
set -uo pipefail
repository=$1
shift
go=${GO:-go}
needed=$(sed -n 's/^go //p' go.mod)

lacks() {
	echo "$*" >&2
	exit 1
}

# room fails unless a directory, or its closest parent that exists, has some space: room DIRECTORY GB REMEDY
room() {
	local dir=$1
	while [ ! -d "$dir" ]; do dir=$(dirname "$dir"); done
	df -Pk "$dir" | awk -v gb="$2" 'NR == 2 && $2 > 0 && $4 < gb * 1e6 {exit 1}' || lacks "$1 needs $2 GB of free space. $3"
}

command -v "$go" >/dev/null || lacks "Go is not installed, or not in PATH. Get Go $needed or later from https://go.dev/dl/."
# If it may, go downloads the version that go.mod asks for.
version=$("$go" env GOVERSION)
[[ $version = go* && $(printf '%s\n' "$needed" "${version#go}" | sort -t. -k1,1n -k2,2n -k3,3n | head -n 1) = "$needed" || $version = devel* ]] ||
	lacks "Exonode needs Go $needed or later${version:+, and this is $version}. Get it from https://go.dev/dl/."
command -v git >/dev/null || lacks 'git is not installed, or not in PATH.'
problem=$(git -C "$repository" rev-parse --verify HEAD 2>&1) ||
	lacks "$problem"$'\n'"This command needs a git repository with a commit in \"$repository\". Use git clone, not a downloaded archive."

room "$("$go" env GOCACHE)" 1 "Free some, or move Go's build cache with GOCACHE=DIRECTORY."
for dir in "${TMPDIR:-/tmp}" "$@"; do
	room "$dir" 1 'Free some, or choose another directory with TMPDIR=DIRECTORY.'
	probe=$(mktemp "$dir/exonode.XXXXXX") || lacks "$dir is not writable. Choose another directory with TMPDIR=DIRECTORY."
	echo '#!/bin/sh' >"$probe" && chmod +x "$probe" && "$probe" 2>/dev/null
	runs=$?
	rm -f "$probe"
	[ $runs = 0 ] || lacks "Programs can't run from $dir. Choose another directory with TMPDIR=DIRECTORY."
done

files=$(ulimit -Hn)
[[ $files = unlimited || $files -ge 1024 ]] || lacks "Clusters need 1024 open files, and the limit is $files. Raise it (ulimit -Hn)."
# Nothing is sent: connecting a UDP socket only looks up the route.
[[ $( { : >/dev/udp/127.0.0.1/9; } 2>&1) != *unreachable* ]] || lacks 'Clusters need the loopback interface, which is down. Run: ip link set lo up'
