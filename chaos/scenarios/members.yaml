title: Nodes come and go while leaders die
about: |
  Another node joins, and once it votes one of the older ones leaves or is removed, one
  change at a time, so that there are five voters. Meanwhile leaders are killed and cut
  off.
nodes: 5
length: 1m
args: ["--snapshot-logs", "500"]
steps:
- {at: 1s, do: replace follower}
- {at: 31s, do: replace leader}
- {at: 4s, every: 26s, do: kill leader, for: 3s}
- {at: 26s, every: 26s, do: isolate leader, for: 3s, expect: no writes on leader}
limits:
  least: {append: 100, head: 1, lookup: 1, get: 1, member: 1}
