title: What the leader sends to one follower comes and goes
about: |
  The follower calls an election each time, and by pre-vote is refused: the leader stays.
nodes: 5
length: 25s
steps:
- {at: 1s, every: 4s, do: oneway leader n5, for: 3s, expect: [same leader, writes]}
- {at: 3s, every: 4s, do: oneway leader n4, for: 2s, expect: [same leader, no writes on n4]}
limits:
  overall: {silence: 10s}
  least: {append: 100, head: 10}
