title: Damaged files, with each remedy once
about: |
  Running nodes find damage and repair it. One fetches an entry from a peer, one gets the
  log's key again, one rebuilds its indexes, and one rejoins under a new ID.
nodes: 3
length: 40s
workload: {pause: 10ms}
steps:
- {at: 1s, do: corrupt n1 ledger/entries/*.data flip}
- {at: 6s, do: corrupt n2 keys/log-*.key flip}
- {at: 14s, do: corrupt n3 ledger/db/MANIFEST-* remove}
- {at: 24s, do: corrupt n1 raft/raft.db remove}
limits:
  replicas: 3
