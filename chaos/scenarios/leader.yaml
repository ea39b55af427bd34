title: No leader lives long
about: |
  The leader is killed, stopped, cut off and asked to hand over, again and again.
nodes: 3
length: 1m
steps:
- {at: 2s, every: 16s, do: kill leader, for: 3s}
- {at: 7s, every: 16s, do: pause leader, for: 3s}
- {at: 12s, every: 16s, do: transfer follower}
- {at: 14s, every: 16s, do: isolate leader, for: 2s, expect: no writes on leader}
