#!/bin/sh
# Doesn't start or restart the node: a cluster must be upgraded one node at a time.
set -e
getent passwd exonode >/dev/null ||
	useradd --system --user-group --home-dir /var/lib/exonode --no-create-home --shell /usr/sbin/nologin exonode
getent passwd exonode-backup >/dev/null ||
	useradd --system --user-group --home-dir /nonexistent --no-create-home --shell /usr/sbin/nologin exonode-backup
[ -d /var/lib/exonode ] || install -d -o exonode -g exonode -m 700 /var/lib/exonode
[ -e /etc/exonode/hooks.yaml ] || install -g exonode -m 640 /dev/null /etc/exonode/hooks.yaml
[ ! -d /run/systemd/system ] || systemctl daemon-reload
