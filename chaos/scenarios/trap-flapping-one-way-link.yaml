title: What the leader sends to one follower comes and goes
about: |
  The follower calls an election each time, and by pre-vote is refused: the leader stays.
nodes: 5
length: 25s
steps:
# With n1 as the leader's name, n4 and n5 are followers.
- {at: 1s, every: 4s, do: oneway leader n5, for: 3s, leader: n1, expect: [same leader, writes]}
- {at: 3s, every: 4s, do: oneway leader n4, for: 2s, expect: [same leader, no writes on n4]}
limits:
  overall: {silence: 10s}
  least: {append: 100, head: 10}
