#!/bin/sh
# Installs the Debian packages that these tests need, if any are missing. That needs root.
set -eu

missing=
for package in curl openssl rsyslog rsyslog-openssl sqlite3; do
	dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'ok installed' || missing="$missing $package"
done
if [ -n "$missing" ]; then
	apt-get update -qq
	apt-get install -y -qq --no-install-recommends $missing >/dev/null
fi
