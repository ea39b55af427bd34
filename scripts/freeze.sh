#!/usr/bin/env bash
# Runs a command, and freezes its process half of the time: freeze.sh COMMAND...
#
# Each pause lasts two seconds, which is longer than a cluster waits for its leader.
set -euo pipefail

"$@" &
pid=$!
trap 'kill -KILL $pid; exit 130' INT TERM HUP
while sleep 2 && kill -STOP $pid 2>/dev/null; do
	sleep 2
	kill -CONT $pid 2>/dev/null || break
done
wait $pid
