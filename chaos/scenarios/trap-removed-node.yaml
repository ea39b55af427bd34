title: A node is removed while it does not hear of it, and comes back
about: |
  It is refused by everybody, and ends by itself: it calls no election that would take
  the leader away.
nodes: 5
length: 25s
steps:
- {at: 1s, do: isolate n5, for: 9s, expect: [writes, no writes on n5]}
- {at: 4s, do: remove n5}
limits:
  overall: {silence: 12s}
  least: {append: 100, head: 10, member: 1}
