apiVersion: v2
name: exonode
description: A replicated, tamper-evident audit ledger
type: application
version: 0.6.0-dev
appVersion: 0.6.0-dev
