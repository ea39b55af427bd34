title: The leader's store fails
about: |
  A node that can't write must not go on to win elections: the first failure ends it, and
  it is started again once its disk is well.
nodes: 3
length: 25s
steps:
- {at: 2s, every: 8s, do: disk leader eio raft-log, for: 6s, expect: new leader}
limits:
  overall: {silence: 15s}
  least: {append: 100, head: 10}
