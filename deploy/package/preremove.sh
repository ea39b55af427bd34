#!/bin/sh
# Stops the node on removal (dpkg passes "remove", rpm 0), but not on an upgrade. The data stays.
set -e
case $1 in
remove | 0) [ ! -d /run/systemd/system ] || systemctl disable --now exonode.service exonode-backup.service ;;
esac
