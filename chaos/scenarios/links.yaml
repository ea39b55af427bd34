title: Single links go bad, one after the other
about: |
  The link between the leader and one follower is slow, lossy, narrow or deaf, while all
  others are well.
nodes: 5
length: 1m
steps:
- {at: 2s, every: 30s, do: slow leader follower 150ms 50ms, for: 5s, expect: writes}
- {at: 8s, every: 30s, do: drop leader follower 30%, for: 5s, expect: writes}
- {at: 14s, every: 30s, do: throttle leader follower 20000, for: 5s, expect: writes}
- {at: 20s, every: 30s, do: oneway leader follower, for: 5s, expect: [writes, no writes on follower]}
- {at: 26s, every: 30s, do: reorder n1 n2 50%, for: 3s, expect: writes}
