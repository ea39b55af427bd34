title: A leader's answers to what was forwarded are lost
about: |
  The follower sends the event again with its id: it stands in the chain once.
nodes: 3
length: 20s
steps:
- {at: 2s, every: 6s, do: oneway leader follower, for: 3s, expect: [writes, no writes on follower]}
limits:
  overall: {silence: 12s}
  least: {append: 100, head: 10}
