# The deb and rpm packages. scripts/release adds the binary, the documents and the man pages.
name: exonode
version: ${VERSION}
arch: ${ARCH}
section: admin
maintainer: The Exonode authors
license: Apache-2.0
description: Tamper-evident audit ledger
contents:
  - src: deploy/package/exonode.service
    dst: /usr/lib/systemd/system/exonode.service
    file_info: {mode: 0644}
  - dst: /etc/exonode
    type: dir
    file_info: {mode: 0755}
  - src: deploy/package/config.yaml
    dst: /etc/exonode/config.yaml
    type: config|noreplace
    file_info: {mode: 0644}
  - src: deploy/package/exonode-backup.service
    dst: /usr/lib/systemd/system/exonode-backup.service
    file_info: {mode: 0644}
  - src: deploy/package/backup.env
    dst: /etc/exonode/backup.env
    type: config|noreplace
    file_info: {mode: 0600}
scripts:
  postinstall: deploy/package/postinstall.sh
  preremove: deploy/package/preremove.sh
overrides:
  deb:
    depends: [passwd, procps] # for useradd and kill
  rpm:
    depends: [shadow-utils, /usr/bin/kill]
rpm:
  buildhost: reproducible
