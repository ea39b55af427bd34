title: Clocks that are wrong
about: |
  The leader's clock jumps ahead and back. The chain's time goes on increasing, and no
  entry is lost.
nodes: 3
length: 40s
steps:
- {at: 2s, every: 12s, do: clock leader 1h, for: 3s, expect: writes}
- {at: 6s, every: 12s, do: transfer follower}
- {at: 8s, every: 12s, do: clock leader -1h, for: 3s}
