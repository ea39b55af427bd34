title: Cuts between nodes
about: |
  A minority is cut off, the leader is cut off, links carry in one direction only. The
  larger side goes on, the smaller one acknowledges nothing, and what it was asked
  meanwhile is answered once it is back, or never was.
nodes: 5
length: 1m
steps:
- {at: 3s, every: 20s, do: partition minority majority, for: 6s, expect: [writes, no writes on minority]}
- {at: 11s, every: 20s, do: isolate leader, for: 5s, expect: [new leader, writes, no writes on leader]}
- {at: 18s, every: 20s, do: oneway leader follower, for: 4s, expect: [writes, no writes on follower]}
