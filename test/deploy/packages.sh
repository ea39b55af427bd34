#!/usr/bin/env bash
# Checks the release for this machine in the directory $1: it must be reproducible from the last
# commit, and its packages must install. Needs root, mmdebstrap, npm and rpm.
set -euo pipefail
cd "$(dirname "$0")/../.."
dist=$1
arch=$(go env GOARCH)
tmp=$(mktemp -d)
trap 'rm -rf --one-file-system "$tmp"' EXIT

echo '--- archives and bills of materials have the right contents'
go test -C scripts/release -count=1 .

echo '--- another checkout, umask and time zone give the same files'
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
(
	umask 077
	git clone --quiet . "$tmp/source"
	TZ=Asia/Tokyo make -s -C "$tmp/source" release PLATFORMS="linux/$arch" DIST="$tmp/again" >/dev/null
)
(cd "$dist" && sha256sum --check "$tmp/again/SHA256SUMS")

echo '--- the JavaScript package has the files that npm packs, and installs'
mkdir -p "$tmp/js/node_modules"
(
	cd "$tmp/js"
	tar -xzf "$(npm pack --silent "$tmp/source/js")"
	npm install --offline --no-audit --no-fund "$dist"/exonode-*.tgz
	diff -r -x package.json package node_modules/exonode
	node --input-type=module -e 'import "exonode"; import { loadVerifier } from "exonode/verify"; await loadVerifier()'
)

echo '--- the image has root certificates and a directory for temporary files'
mkdir "$tmp/image"
tar -xzOf "$dist"/exonode_*_linux_"$arch".image.tar.gz layer.tar | tar -x -C "$tmp/image"
[ "$(grep -c 'BEGIN CERTIFICATE' "$tmp/image/etc/ssl/certs/ca-certificates.crt")" -gt 50 ]
[ "$(stat -c %a "$tmp/image/tmp")" = 1777 ]

echo '--- the deb package installs in a clean root'
root=$tmp/root
mmdebstrap --quiet --variant=essential --include=systemd,passwd,procps bookworm "$root" </dev/null
cp -a "$root" "$tmp/rpm-root"
cp "$dist"/exonode_*_linux_"$arch".deb "$root/exonode.deb"
chroot "$root" dpkg --install /exonode.deb
chroot --userspec=exonode "$root" exonode version | grep -F "$(git rev-parse HEAD)"
chroot "$root" exoguard version | grep -F "$(git rev-parse HEAD)"
[ "$(chroot "$root" stat -c '%U %a' /var/lib/exonode)" = 'exonode 700' ]
[ -s "$root/usr/share/man/man1/exonode-serve.1.gz" ]
git ls-files docs deploy | while read -r file; do [ -s "$root/usr/share/doc/exonode/$file" ]; done

echo '--- its units are valid and hardened'
warnings=$(chroot "$root" systemd-analyze verify --man=no exonode.service exonode-backup.service 2>&1) && [ -z "$warnings" ] || { echo "$warnings"; exit 1; }
chroot "$root" systemd-analyze security --offline=yes --threshold=15 exonode.service | tail -n 1
chroot "$root" systemd-analyze security --offline=yes --threshold=15 exonode-backup.service | tail -n 1
chroot "$root" id exonode-backup
[ "$(stat -c %a "$root/etc/exonode/backup.env")" = 600 ]

echo '--- removing it keeps the data'
touch "$root/var/lib/exonode/data"
chroot "$root" dpkg --purge exonode
[ ! -e "$root/usr/bin/exonode" ]
[ ! -e "$root/usr/bin/exoguard" ]
[ ! -e "$root/usr/share/doc/exonode" ]
[ -e "$root/var/lib/exonode/data" ]

echo '--- the rpm package installs in a clean root, too'
root=$tmp/rpm-root
rpm --root "$root" --install --nodeps "$dist"/exonode_*_linux_"$arch".rpm # rpm doesn't know Debian's packages
chroot --userspec=exonode "$root" exonode version
chroot "$root" exoguard version
[ -s "$root/usr/share/doc/exonode/deploy/compose.yaml" ]
