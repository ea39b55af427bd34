apiVersion: v2
name: exonode
description: A replicated, tamper-evident audit ledger
type: application
version: 0.5.0
appVersion: 0.5.0
