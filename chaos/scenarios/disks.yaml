title: Disks that are slow, hang or fail
about: |
  A node whose disk hangs or fails ends rather than go on with what it does not know to
  be on disk. It is started again once the disk is well.
nodes: 3
length: 1m
args: ["--snapshot-logs", "300", "--write-timeout", "2s"]
steps:
- {at: 2s, every: 30s, do: disk leader slow 30ms raft-log, for: 4s, expect: writes}
- {at: 8s, every: 30s, do: disk leader hang raft-log, for: 5s}
- {at: 15s, every: 30s, do: disk follower eio ledger, for: 3s, expect: writes}
- {at: 20s, every: 30s, do: disk leader enospc raft-log, for: 3s}
- {at: 25s, every: 30s, do: disk follower hang raft-vote, for: 3s}
# A node only stores a vote in an election.
- {at: 26s, every: 30s, do: transfer follower}
- {at: 29s, every: 30s, do: disk follower emfile, for: 2s}
